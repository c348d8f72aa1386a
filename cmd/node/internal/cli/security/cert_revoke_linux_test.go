package security

import (
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestTerminalIsAskedBeforeTheNameOfAnIdleClientIsRevoked(t *testing.T) {
	dir := clitest.MakeCerts(t, "n1")
	_, address := clitest.StartNode(t, clitest.TLSFlags(dir, "n1")...)
	code, _, errs := clitest.RunCancelled(t, map[string]string{"FLOE_DIR": dir}, "cert", "client", "--name", "app")
	if code != 0 {
		t.Fatal(errs)
	}
	as := func(name string, args ...string) []string {
		return append(args, "--tls-ca", dir+"/ca.crt", "--tls-cert", dir+"/"+name+".crt", "--tls-key", dir+"/"+name+".key")
	}
	clitest.MustRun(t, address, as("app", "topics")...)

	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m"}
	s := clitest.StartOnPTY(t, env, "floe-bin", as("n1", "cert", "revoke", "cert:app")...)
	s.Expect(`(?s)not installed yet.*NotBefore.*continue\?`)
	s.Send("n\r")
	s.Expect("not confirmed")
	clitest.MustRun(t, address, as("app", "topics")...)
}
