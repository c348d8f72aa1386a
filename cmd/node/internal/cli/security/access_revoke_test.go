package security

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestAccessRevokeWidensOnlyWithItsFlagAndSaysWhatApplies(t *testing.T) {
	_, address := clitest.StartNode(t)
	run, root := clitest.Runner(t, address, t.TempDir()), t.TempDir()+"/root"
	run(0, "", "token", "add", "root", "--role", "cluster", "--out", root)

	const unlimited = "is no longer limited by a grant of its own"
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{line: "token add app --publish a"},
		{"access revoke token:app --yes", 1, "--allow-widening"},
		{"access revoke token:app --allow-widening", 0, unlimited},
		{line: "access grant token:app --publish a"},
		{line: "access grant cert:unseen --publish a"},
		{line: "access default deny"},
		{"access revoke token:app", 0, "no longer has a grant, and the access default is deny"},
		{"access revoke cert:unseen --allow-widening", 0, unlimited},
	} {
		out, errs := run(step.code, "", append(strings.Fields(step.line), "--token-file", root)...)
		if !strings.Contains(out+errs, step.want) {
			t.Errorf("%s: got %q and %q, want %q", step.line, out, errs, step.want)
		}
	}
}
