package graph

import (
	"regexp"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestApplyOfOneRouteFileListsItsChangesAndAnUndoOnStderr(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()) // for the undo of the undo
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	table := func(mtype string) string { return "newrt|start\nmse|" + mtype + "|-1|h:1\nnewrt|end\n" }
	loaded := regexp.MustCompile(`^loaded: 1 route, 0 MEIDs, version \d+\n$`)
	if out, note := floe(0, table("1000"), "apply", "-"); !loaded.MatchString(out) || note != "+ mse|1000|-1|h:1\n" {
		t.Errorf("stdout %q, stderr %q", out, note)
	}
	diff, _ := floe(0, table("2000"), "apply", "--diff", "-")
	out, note := floe(0, table("2000"), "apply", "-")
	if !loaded.MatchString(out) || !strings.HasPrefix(note, diff+"to undo: ") {
		t.Errorf("stdout %q, stderr %q, after the diff %q", out, note, diff)
	}
	clitest.RunPrinted(t, note)
	floe(0, table("1000"), "apply", "--diff", "--exit-code", "-")
	if out, _ := floe(0, table("7"), "apply", "--json", "-"); !strings.Contains(out, `"routes": 1`) || !strings.Contains(out, "reserved") {
		t.Errorf("stdout: %s", out)
	}
}
