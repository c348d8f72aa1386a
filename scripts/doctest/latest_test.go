package doctest_test

import (
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// Package e2e/web runs the page's dashboard, because it has the browser.
func TestLatestExamplesGetTheValuesOfAnEarlierPublisher(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	python := peers.PythonWithIce(t)
	r := newPageShell(t, "docs/use/latest.md")
	commands := shellBlocks(t, readPage(t, "latest.md"))
	r.write("Robot.ice", blockIn(t, "latest.md", "slice"))
	r.runLines(strings.Join(commands[0].lines, "\n"))

	r.write("main.py", blockIn(t, "latest.md", "python"))
	want := strings.TrimSpace(blockIn(t, "latest.md", "text"))
	if out, err := r.try(python + " main.py"); err != nil || strings.TrimSpace(out) != want {
		t.Fatalf("the Ice program printed %q, want %q: %v\n%s", out, want, err, r.logs())
	}

	out, err := r.try(commands[1].lines[0])
	if err != nil || !strings.Contains(out, "floe.key=r1") || !strings.Contains(out, "charging") {
		t.Errorf("floe sub printed %q, want the last mode of r1: %v", out, err)
	}
}
