package cli

import (
	"strings"
	"testing"
)

func TestVersionFlagPrintsOneLineWhateverFollows(t *testing.T) {
	for _, line := range []string{"--version", "-v", "--version status", "-v x"} {
		var out strings.Builder
		std := stdio{out: &out, err: &out, env: func(string) (string, bool) { return "", false }}
		if code := run(t.Context(), strings.Fields(line), std); code != 0 || out.String() != currentVersions().String()+"\n" {
			t.Errorf("floe %s: exit %d, %q", line, code, out.String())
		}
	}
}
