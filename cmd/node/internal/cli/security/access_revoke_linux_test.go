package security

import (
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestAccessRevokeWidensAfterAYesOnATerminal(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "access", "grant", "cert:app")
	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_CACHE_HOME=" + t.TempDir(), "TERM=xterm"}

	for _, step := range []struct{ answer, want string }{{"n", "not confirmed"}, {"y", "is no longer limited"}} {
		s := clitest.StartOnPTY(t, env, "floe-bin", "access", "revoke", "cert:app")
		s.Expect(`(?s)cert:app gains.*continue\?`)
		s.Send(step.answer + "\r")
		s.Expect(step.want)
	}
}
