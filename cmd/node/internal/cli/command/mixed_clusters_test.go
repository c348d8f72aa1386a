package command_test

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestReadyAndStatusReportAddressesOfDifferentClusters(t *testing.T) {
	_, first := clitest.StartNode(t)
	_, second := clitest.StartNode(t)
	const down = "127.0.0.1:1"
	for _, test := range []struct {
		command, addresses string
		code               int
		mixed              bool
	}{
		{"ready", first + "," + second, 1, true},
		{"ready", first + ",http://" + first, 0, false},
		{"status", first + "," + second, 0, true},
		{"status --check", down + "," + first + "," + second, 1, true},
		{"status --check", down + "," + first, 0, false},
	} {
		code, out, errs := clitest.RunAt(test.addresses, strings.Fields(test.command)...)
		if code != test.code || strings.Contains(out+errs, "different clusters") != test.mixed {
			t.Errorf("%+v: exit %d: %s%s", test, code, out, errs)
		}
	}
}
