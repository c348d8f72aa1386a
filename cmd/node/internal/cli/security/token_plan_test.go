package security

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestTokenPlanShowsThatTheExpiredTokensGrantIsDropped(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe, root := clitest.Runner(t, address, t.TempDir()), t.TempDir()+"/root"
	floe(0, "", "token", "add", "root", "--role", "cluster", "--out", root)
	add := func(line string) (stderr string) {
		_, stderr = floe(0, "", append(strings.Fields("token add "+line), "--token-file", root)...)
		return stderr
	}
	add("limited --publish a --ttl 1us")
	add("unlimited --role publish --ttl 1us")
	for line, want := range map[string]bool{
		"limited --role publish": true, "limited --role publish --json": true,
		"limited --publish a": false, "unlimited --role publish": false, "new --role publish": false,
	} {
		got := add(line + " --diff")
		if strings.Contains(got, "grant of the expired token is dropped") != want || strings.Contains(got, "on all topics") != want {
			t.Errorf("%s: got %q, want a warning: %t", line, got, want)
		}
	}
}
