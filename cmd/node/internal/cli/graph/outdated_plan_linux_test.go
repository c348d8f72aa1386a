package graph

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestYesOnATerminalPermitsNoMoreThanThePlanShowed(t *testing.T) {
	const refused, succeeded = `(?s)no longer matches its plan.*or give --yes.*exit 1`, `exit 0`
	backup := t.TempDir() + "/backup"
	_, address := clitest.StartNode(t, "--stop-timeout", "100ms")
	env := []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=1m", "XDG_STATE_HOME=" + t.TempDir(), "TERM=xterm"}
	run := func(commands string) {
		for command := range strings.SplitSeq(commands, ";") {
			clitest.MustRun(t, address, strings.Fields(command)...)
		}
	}
	run("create orders audit other spare robot.a; policy set orders --durable; policy set robot.* --latest; group add orders billing")
	run("pub orders one; access grant 10.0.0.0/8 --publish a; access grant 10.1.0.0/16; backup " + backup)

	restore := "restore --replace " + backup + " --save " + backup + ".saved"
	for _, c := range []struct{ command, meanwhile, want string }{
		{"destroy orders", "link orders audit; link audit orders", refused},
		{"policy remove robot.*", "create robot.b", refused},
		{"policy remove robot.*", "create unrelated", succeeded},
		{"access revoke 10.1.0.0/16", "access grant 10.0.0.0/8 --publish b", refused},
		{"access revoke 10.1.0.0/16", "access grant 192.168.0.0/16", succeeded},
		{"destroy spare orders", "link other orders", `(?s)stopped at "orders": .*exit 1`},
		{"destroy audit orders", "pub orders two; link other unrelated", succeeded},
		{restore, "create late", refused},
		{restore, "pub other one", succeeded},
	} {
		args := append([]string{"-c", `floe-bin "$@"; echo exit $?`, "sh"}, strings.Fields(c.command)...)
		s := clitest.StartOnPTY(t, env, "sh", args...)
		s.Expect(`continue\?`)
		run(c.meanwhile)
		s.Send("y\r")
		s.Expect(c.want)
	}
}
