package cli

import "testing"

func TestTerminalIsAskedBeforeTheNameOfAnIdleClientIsRevoked(t *testing.T) {
	dir := makeCerts(t, "n1")
	_, address := start(t, tlsFlags(dir, "n1")...)
	code, _, errs := runFloe(t, map[string]string{"FLOE_DIR": dir}, "cert", "client", "--name", "app")
	if code != 0 {
		t.Fatal(errs)
	}
	as := func(name string, args ...string) []string {
		return append(args, "--tls-ca", dir+"/ca.crt", "--tls-cert", dir+"/"+name+".crt", "--tls-key", dir+"/"+name+".key")
	}
	mustRun(t, address, as("app", "topics")...)

	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m"}
	s := startOnPTY(t, env, "floe-bin", as("n1", "cert", "revoke", "cert:app")...)
	s.expect(`(?s)not installed yet.*NotBefore.*continue\?`)
	s.send("n\r")
	s.expect("not confirmed")
	mustRun(t, address, as("app", "topics")...)
}
