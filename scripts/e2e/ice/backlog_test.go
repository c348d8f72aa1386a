package ice

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// subscribeCounting starts a real subscriber that exits after the given number of events.
func subscribeCounting(t *testing.T, s peers.Service, topic, mode string, events int) *peers.Subscriber {
	t.Helper()
	return peers.Subscribe(t, s, peers.CPP, topic, "--mode", mode, "--identity", mode, "--print", "summary", "--expect", fmt.Sprint(events))
}

func checkComplete(t *testing.T, sub *peers.Subscriber, topic string, events int) {
	t.Helper()
	sub.WaitLine("summary")
	if got := sub.Summary(topic); got.Count != events || got.Dup+got.Gaps+got.Inversions > 0 {
		t.Errorf("want %d events, once and in order; got %+v", events, got)
	}
}

// publishKiB publishes 1 KiB events with numbers in the range [from, to), and waits until the node has them.
func publishKiB(t *testing.T, n *floetest.Node, from, to int) {
	t.Helper()
	want := harness.MustMetric(t, n, "floe_topic_published_total") + float64(to-from)
	peers.Publish(t, harness.Service(n), peers.CPP, "A", "--mode", "batch", "--size", "1024", "--seq-start", fmt.Sprint(from), "--count", fmt.Sprint(to-from))
	harness.WaitMetricEqual(t, n, want, "floe_topic_published_total")
}

func TestPausedSubscribersGetEverythingAcrossARestart(t *testing.T) {
	t.Parallel()
	const events = 10_000
	n := floetest.StartNode(t, "n1", "--queue-memory", "2MiB", "--spool-dir", t.TempDir())
	n.Must("create", "A")
	var subs []*peers.Subscriber
	for _, mode := range []string{"oneway", "batch", "ordered"} {
		subs = append(subs, subscribeCounting(t, harness.Service(n), "A", mode, events))
	}
	publishKiB(t, n, 0, 1)
	harness.WaitMetricEqual(t, n, 3, "floe_events_delivered_total")
	for _, sub := range subs {
		sub.Signal(syscall.SIGSTOP)
	}
	publishKiB(t, n, 1, events-100)

	row := regexp.MustCompile(`9898 +1[01] MiB +[\d.]+ MiB +\w+s +n1 +subscriber ordered of A`)
	for _, command := range []string{"status", "top"} {
		if out := n.Must(command); !row.MatchString(out) {
			t.Errorf("%s does not show the backlog:\n%s", command, out)
		}
	}
	if out := n.Floe("subscribers"); !strings.Contains(out.Stderr, "backlog of ordered: 9899 queued") || strings.Contains(out.Stdout, "backlog") {
		t.Errorf("subscribers: %v, want a backlog of 9899 events, reported only on stderr", out)
	}

	n.Stop()
	n.Start()
	n.WaitReady()
	publishKiB(t, n, events-100, events)
	for _, sub := range subs {
		sub.Signal(syscall.SIGCONT)
	}
	for _, sub := range subs {
		checkComplete(t, sub, "A", events)
	}
	harness.WaitMetricEqual(t, n, 0, "floe_spool_bytes")
}

// The other cluster freezes before it acknowledges a batch, and this cluster restarts meanwhile.
func TestLinkStoresAndForwardsAcrossARestart(t *testing.T) {
	t.Parallel()
	const events = 6000
	west, east := startOneNode(t, "--queue-memory", "2MiB"), startOneNode(t)
	linkClusters(t, west, east)
	w, e := west.Nodes[0], east.Nodes[0]
	sub := subscribeCounting(t, harness.Service(e), "B", "oneway", events)
	publishKiB(t, w, 0, 100)
	harness.WaitMetricEqual(t, w, 100, "floe_events_delivered_total")
	e.Signal(syscall.SIGSTOP)
	publishKiB(t, w, 100, 5000)
	w.Stop()
	if !strings.Contains(w.Log(), "after the next start: 4900") {
		t.Errorf("the stop did not save the entire backlog:\n%s", w.Tail())
	}
	w.Start()
	w.WaitReady()
	publishKiB(t, w, 5000, events)
	e.Signal(syscall.SIGCONT)
	checkComplete(t, sub, "B", events)
}

func TestStalledSubscribersStayWithinTheMemoryBudget(t *testing.T) {
	t.Parallel()
	const budget, events = 64 << 20, 200_000
	n := floetest.StartNode(t, "n1", "--queue-memory", fmt.Sprint(budget), "--disk-stall", "1m")
	n.Must("create", "A")
	for i := range 8 {
		call(t, harness.Service(n), "subscribe", "A", fmt.Sprintf("s%d -o:tcp -h %s -p 1", i, n.IP), "retryCount=-1")
	}
	idle := n.RSS()
	publishKiB(t, n, 0, events)
	if peak := n.PeakRSS(); peak > idle+budget*3/2 {
		t.Errorf("resident memory grew from %d to %d MiB", idle>>20, peak>>20)
	}
	// The eight backlogs share one log. On a busy machine some batches are written twice, but far from eight times.
	if queued, disk := harness.MustMetric(t, n, "floe_events_queued"), harness.MustMetric(t, n, "floe_spool_bytes"); queued != 8*events || disk > 3*1200*events {
		t.Errorf("%.0f events are queued, with %.0f bytes on disk", queued, disk)
	}
}

// The spool shares a small file system with the Raft log.
func TestFullSpoolLeavesDiskSpaceForRaftLog(t *testing.T) {
	needs.Root(t, "a small file system")
	t.Parallel()
	const disk, events = 32 << 20, 40_000
	dir := t.TempDir()
	if err := linux.MountTmpfs(dir, fmt.Sprintf("size=%d", disk)); err != nil {
		needs.Missing(t, "permission to mount: "+err.Error())
	}
	t.Cleanup(func() { linux.Detach(dir) })
	n := floetest.StartNode(t, "n1", "--data", dir, "--queue-memory", "8MiB")
	n.Must("create", "A")
	call(t, harness.Service(n), "subscribe", "A", "away -o:tcp -h "+n.IP+" -p 1", "retryCount=-1")
	healthy := subscribeCounting(t, harness.Service(n), "A", "oneway", events)
	for from := 0; from < events; from += 4000 {
		publishKiB(t, n, from, from+4000)
	}
	checkComplete(t, healthy, "A", events)
	if used := harness.MustMetric(t, n, "floe_spool_bytes"); used > disk/2 || used < disk/4 {
		t.Errorf("the spool takes %.0f of %d bytes", used, disk)
	}
	n.Must("create", "B")
	if out := n.Must("status"); !strings.Contains(out, `for subscriber "away" of topic "A"`) {
		t.Errorf("status does not show the loss:\n%s", out)
	}
	n.WaitLog("dropping events from a backlog")
}
