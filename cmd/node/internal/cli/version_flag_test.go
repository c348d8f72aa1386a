package cli

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
)

func TestVersionFlagPrintsOneLineWhateverFollows(t *testing.T) {
	for _, line := range []string{"--version", "-v", "--version status", "-v x"} {
		var out strings.Builder
		std := command.Process{Out: &out, Err: &out, Env: func(string) (string, bool) { return "", false }}
		if code := clitest.Run(t.Context(), strings.Fields(line), std); code != 0 || out.String() != currentVersions().String()+"\n" {
			t.Errorf("floe %s: exit %d, %q", line, code, out.String())
		}
	}
}
