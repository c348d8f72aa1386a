package graph

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestDiffChangesNothing(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	const script = "create A B; link A B; link B A; policy set B --max-age 1h"
	floe(0, script, "apply", "-")
	for command, want := range map[string]string{
		"destroy A": "- A to B\n- B to A\n- topic A\n", "unlink A B": "- A to B\n",
		"policy remove B": "- policy B --max-age 1h\n", "policy set A --durable": "+ policy A --durable\n",
	} {
		args := strings.Fields(command + " --diff")
		if out, _ := floe(0, "", args...); out != want {
			t.Errorf("%s: %q", command, out)
		}
	}
	floe(0, "unlink A B --diff\nunlink B A --diff\n", "admin")
	drift := strings.Fields("apply --prune --diff --detailed-exit-code -")
	floe(0, script, drift...)
	floe(0, "", "policy", "remove", "B")
	floe(exitDrift, script, drift...)
	floe(1, "craete A", drift...)
}

func TestPruningAGrantNeedsItsOwnFlag(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	floe(0, "access grant cert:app --manage shop.>", "apply", "-")
	for flag, code := range map[string]int{"--yes": 1, "--check": 1, "--diff": 0} {
		if _, errs := floe(code, "access default allow", "apply", "--prune", "-", flag); !strings.Contains(errs, "--allow-widening") {
			t.Errorf("%s: %s", flag, errs)
		}
	}
	if _, errs := floe(0, "access default allow", "apply", "--prune", "-", "--allow-widening"); !strings.Contains(errs, "cert:app gains") {
		t.Error(errs)
	}
}

func TestPrintedUndoKeepsALaterTopic(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	floe(0, "create A B; link A B", "apply", "-")
	_, note := floe(0, "create A B", "apply", "--prune", "-")
	floe(0, "", "create", "orders")
	if out := clitest.RunPrinted(t, note); out != "+ A to B with cost 0\n" {
		t.Errorf("the undo printed %q", out)
	}
}

func TestReadmeWithTheExtensionOfAScriptIsNotApplied(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := filepath.Dir(clitest.WriteTemp(t, "graph.txt", "create A"))
	for _, name := range []string{"README.txt", "LICENSE.txt"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("You may\ncreate more topics"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, errs := clitest.Runner(t, address, t.TempDir())(0, "", "apply", "--prune", dir); out != "+ topic A\n" || errs != "" {
		t.Errorf("%q, %q", out, errs)
	}
}

func TestUndoKeepsTheGrantOfALaterToken(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := t.TempDir()
	floe, root := clitest.Runner(t, address, dir), filepath.Join(dir, "root")
	floe(0, "", "policy", "set", "A", "--durable")
	floe(0, "", "token", "add", "root", "--role", "cluster", "--out", root)
	floe(0, "", "token", "add", "early", "--token-file", root)
	_, note := floe(0, "policy none; access grant token:early; access grant token:late", "apply", "--prune", "-", "--token-file", root)
	if _, errs := floe(0, "", "token", "add", "late", "--token-file", root); !strings.Contains(errs, "role read within its grant") {
		t.Error(errs)
	}
	undo := regexp.MustCompile(`\S+\.undo`).FindString(note)
	if out, _ := floe(0, "", "apply", undo, "--allow-widening", "--token-file", root); out != "- access grant token:early\n+ policy set A --durable\n" {
		t.Errorf("the undo printed %q", out)
	}
}

func TestPreviewIsRefusedOutsideTheCallersGrant(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := t.TempDir()
	floe, root, app := clitest.Runner(t, address, dir), filepath.Join(dir, "root"), filepath.Join(dir, "app")
	floe(0, "create A B; link A B", "apply", "-")
	floe(0, "", "token", "add", "root", "--role", "cluster", "--out", root)
	floe(0, "", "token", "add", "app", "--manage", "own", "--subscribe", ">", "--out", app, "--token-file", root)
	for _, command := range []string{"destroy A", "unlink A B"} {
		out, errs := floe(1, "", append(strings.Fields(command), "--diff", "--token-file", app)...)
		if out != "" || !strings.Contains(errs, "permission denied") {
			t.Errorf("%s: %q, %q", command, out, errs)
		}
	}
}
