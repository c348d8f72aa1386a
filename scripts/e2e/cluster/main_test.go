// Package cluster tests what operators rely on in the built binary: start-up, membership, backups, upgrades, error
// messages, and behaviour under bad input and resource limits. Start reading at start_test.go.
package cluster

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/lab"
)

func TestMain(m *testing.M) {
	lab.ServeWire()
	harness.Main(m)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantExit checks a command's exit code, and that its stderr contains all the given texts.
func wantExit(t *testing.T, o floetest.Output, exit int, texts ...string) {
	t.Helper()
	if o.Exit != exit {
		t.Errorf("exit %d, want %d: %v", o.Exit, exit, o)
		return
	}
	for _, text := range texts {
		if !strings.Contains(o.Stderr, text) {
			t.Errorf("stderr lacks %q: %v", text, o)
		}
	}
}

// topicNames returns the topics that `floe topics` lists.
func topicNames(t *testing.T, n *floetest.Node, flags ...string) []string {
	t.Helper()
	return strings.Fields(n.Must(append([]string{"topics"}, flags...)...))
}

func waitUntil(t *testing.T, what string, ok func() bool) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if !ok() {
			return fmt.Errorf("no %s", what)
		}
		return nil
	})
}
