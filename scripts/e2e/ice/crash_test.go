package ice

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// waitListed waits until the manifest in a spool's parent directory lists that many backlogs whose logs hold at least
// the given number of events.
func waitListed(t *testing.T, parent string, backlogs, atLeast int) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		manifest, err := os.ReadFile(filepath.Join(parent, "spool-n1", "manifest"))
		var state struct {
			Backlogs map[int]struct {
				Parts []struct{ Main struct{ Log int } }
			}
			Ends map[int]struct{ To struct{ Events int } }
		}
		for line := range bytes.Lines(manifest) {
			_, change, _ := bytes.Cut(line, []byte(":"))
			_ = json.Unmarshal(change, &state) // the header and a partial line change nothing
		}
		found := 0
		for _, b := range state.Backlogs {
			if len(b.Parts) > 0 && state.Ends[b.Parts[0].Main.Log].To.Events >= atLeast {
				found++
			}
		}
		if err == nil && found < backlogs {
			err = fmt.Errorf("the manifest lists %d of %d backlogs: %s", found, backlogs, manifest)
		}
		return err
	})
}

func TestBacklogsOfPausedSubscribersSurviveAKill(t *testing.T) {
	t.Parallel()
	const events = 5000
	dir := t.TempDir()
	n := floetest.StartNode(t, "n1", "--spool-dir", dir)
	n.Must("create", "A")
	var subs []*peers.Subscriber
	for _, mode := range []string{"oneway", "batch", "ordered"} {
		sub := subscribeCounting(t, harness.Service(n), "A", mode, events+1)
		sub.Signal(syscall.SIGSTOP) // before the first connection, so that no event is in flight
		subs = append(subs, sub)
	}
	publishKiB(t, n, 0, events)
	waitListed(t, dir, len(subs), events)
	n.Kill()
	n.Start()
	n.WaitReady()
	publishKiB(t, n, events, events+1)
	for _, sub := range subs {
		sub.Signal(syscall.SIGCONT)
	}
	for _, sub := range subs {
		checkComplete(t, sub, "A", events+1)
	}
	harness.WaitMetricEqual(t, n, 0, "floe_spool_bytes")
}

func TestBacklogOfALinkSurvivesAKill(t *testing.T) {
	t.Parallel()
	const events = 5000
	dir := t.TempDir()
	west, east := startOneNode(t, "--spool-dir", dir), startOneNode(t)
	linkClusters(t, west, east)
	w, e := west.Nodes[0], east.Nodes[0]
	sub := subscribeCounting(t, harness.Service(e), "B", "oneway", events)
	e.Stop()
	publishKiB(t, w, 0, events)
	waitListed(t, dir, 1, events)
	w.Kill()
	w.Start()
	e.Start()
	checkComplete(t, sub, "B", events)
}
