package node

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

// The start summary is in colour on a terminal, plain if colour is disabled, and JSON if the log format is JSON.
func TestStartSummaryUsesColourOnTerminal(t *testing.T) {
	start := func(env map[string]string, more ...string) string {
		args := append(append([]string{"start", "--data", t.TempDir(), "--id", "n1", "--log-level", "error"}, clitest.FreePorts...), more...)
		_, screen := clitest.OnTerminal(t, env, func(screen string) bool { return strings.Contains(screen, "SIGTERM") }, args...)
		return screen
	}
	for _, want := range []string{"node \x1b[1mn1\x1b[0m", "listening for http       \x1b[36m127.0.0.1:", "\x1b[32mfloe status --addr 127.0.0.1:", "\x1b[0m  plain, this machine only\n", "stop with \x1b[1mCtrl-C or SIGTERM\x1b[0m"} {
		if got := start(nil); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
	for _, env := range []map[string]string{{"NO_COLOR": "1"}, {"TERM": "dumb"}} {
		if got := start(env); strings.Contains(got, "\x1b") || !strings.Contains(got, "stop with Ctrl-C") {
			t.Errorf("with %v: %q", env, got)
		}
	}
	if got := start(nil, "--log-format", "json"); strings.Contains(got, "\x1b") || !strings.Contains(got, `"node":"n1"`) || !strings.Contains(got, `"plain":{"http":[],"ice":[],`) || !strings.Contains(got, `{"stopped":true,"undelivered":0}`) {
		t.Errorf("as JSON: %q", got)
	}
}

func TestStartOnATerminalListsListenersOnceAndRepeatsTheWebPageAfterTheElection(t *testing.T) {
	const reminder = "started; its web page is http://127.0.0.1:"
	args := append([]string{"start", "--data", t.TempDir()}, clitest.FreePorts...)
	_, screen := clitest.OnTerminal(t, map[string]string{"NO_COLOR": "1"}, func(screen string) bool { return strings.Contains(screen, reminder) }, args...)
	before, _, found := strings.Cut(screen, reminder)
	if !found || !strings.Contains(before, "election won") || !strings.Contains(before, "listening for http") || strings.Contains(screen, "listening: ") {
		t.Errorf("got %s", screen)
	}
}
