package web

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

// prune removes whatever the script does not name, which sets the backlogs of durable receivers aside.
func prune(t *testing.T, n *floetest.Node, script string) {
	t.Helper()
	if _, err := n.Client(floetest.Patience).Apply(t.Context(), api.Apply{Script: script, Prune: true}); err != nil {
		t.Fatal(err)
	}
}

// addTokens makes a node require tokens. It returns one with the role cluster, and one made with the given flags.
func addTokens(t *testing.T, n *floetest.Node, flags string) (root, other string) {
	t.Helper()
	root = strings.TrimSpace(n.Must("token", "add", "root", "--role", "cluster"))
	args := []string{"token", "add", "other", "--token-file", harness.TempFile(t, root)}
	return root, strings.TrimSpace(n.Must(append(args, strings.Fields(flags)...)...))
}

func TestPageActsOnceOnADoubleClick(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	const topics, groups = "create orders audit; policy set orders --durable", "group add orders a; group add orders b"
	apply(t, n, topics+";"+groups)
	for range 4 {
		n.Must("pub", "orders", "x")
	}
	prune(t, n, topics+"; group add orders other")
	awaitFailed(t, n, 8)
	apply(t, n, topics+";"+groups)

	runBrowser(t, "doubleClicks", n, nil)
	awaitFailed(t, n, 4)
}

// awaitFailed waits until a node has that many failed events.
func awaitFailed(t *testing.T, n *floetest.Node, want int) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if got := strings.Count(n.Must("failed", "show"), "\n"); got != want {
			return fmt.Errorf("got %d failed events, want %d", got, want)
		}
		return nil
	})
}

func TestPageReportsDiscardedEventsAndUnknownOutcomes(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create orders; policy set orders --durable; group add orders billing")
	harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|topic:orders\nnewrt|end|1\n")
	for range 3 {
		n.Must("pub", "orders", "x")
	}
	runBrowser(t, "outcomes", n, nil)
}

func TestPageFindsAndUndoesOldChangesAndThoseOfSlice(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "orders")
	n.Must("destroy", "orders")
	calls := n.Client(floetest.Patience)
	for i := range 210 {
		if _, err := calls.SetMEIDs(t.Context(), "10.0.0.1:38000", []string{fmt.Sprint("gnb", i)}); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "pager.ice")
	for _, operations := range []string{"void say(string text);", "void say(string text); void ring();"} {
		if err := os.WriteFile(file, []byte("module Demo { interface Pager { "+operations+" } }"), 0o600); err != nil {
			t.Fatal(err)
		}
		n.Must("slice", "load", file, "--yes")
	}

	runBrowser(t, "longHistory", n, nil)
	if got := n.Must("topics"); got != "orders\n" {
		t.Errorf("got the topics %q, want orders", got)
	}
}

func TestPageCountsTheLinksThatAGrantHides(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create team.a secret.b; link team.a secret.b; link secret.b team.a")
	_, team := addTokens(t, n, "--role operate --manage team.a --publish team.a --subscribe team.a")
	runBrowser(t, "hiddenLinks", n, map[string]any{"team": team})
}

func TestPageMovesALinkWithItsCost(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n, far := floetest.StartNode(t, "n1"), floetest.StartNode(t, "f1", "--ice-instance", "far")
	far.Must("create", "R")
	at := "tcp -h " + far.IP + " -p 10000"
	n.Must("create", "A", "B")
	n.Must("link", "A", "far/R", "5", "--at", at)

	runBrowser(t, "movedLink", n, map[string]any{"at": at + " -t 30000"})
}
