package cluster

import (
	"strings"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// "floe settings" changes a setting at run time on the addressed node only, and lists it there. Invalid values are
// refused and change nothing.
func TestSettingsApplyOnlyToAddressedNode(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--log-level", "warn", "--queue-events", "100", "--snapshot-interval", "100ms")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("create", "A")
	c.WaitSame()
	sub := peers.Subscribe(t, harness.Service(n1), peers.CPP, "A", "--mode", "ordered", "--qos", "retryCount=-1")
	harness.WaitSubscriberCount(t, c.Nodes, 1)
	sub.Signal(syscall.SIGSTOP)
	for _, n := range []*floetest.Node{n1, n2} {
		peers.Publish(t, harness.Service(n), peers.CPP, "A", "--count", "150", "--publisher-kind", "local")
		harness.WaitMetricEqual(t, n, 49, "floe_events_dropped_total", `reason="queue_full"`)
	}

	n2.Must("settings", "queue-events", "30")
	if a, b := harness.MustMetric(t, n1, "floe_events_queued", `face="ice"`), harness.MustMetric(t, n2, "floe_events_queued", `face="ice"`); a != 101 || b != 31 {
		t.Errorf("queued events = %v and %v, want 101 and 31 (including one in flight)", a, b)
	}
	n1.Must("settings", "log-level", "info")
	n1.Must("create", "B")
	n2.Must("create", "C")
	n1.WaitLog("setting=log-level") // logged at level info
	n2.WaitLog(`what="create C"`)   // audit lines are logged at every level
	if log := n2.Log(); strings.Contains(log, "setting=queue-events") {
		t.Errorf("%s, which logs at level warn, has a line of level info: %s", n2.ID, log)
	}
	n3.Must("settings", "snapshot-threshold", "4")
	for _, name := range []string{"D", "E", "F", "G"} {
		n3.Must("create", name)
	}
	harness.WaitMetric(t, n3, func(v float64) bool { return v > 0 }, "floe_raft_snapshot_index")

	for _, bad := range [][]string{{"log-level", "loud"}, {"queue-events", "0"}, {"queue-events", "many"}, {"snapshot-threshold", "-1"}, {"snapshot", "5"}} {
		if o := n2.Floe("settings", bad[0], bad[1]); o.Exit != 1 || !strings.Contains(o.Stderr, bad[0]) {
			t.Errorf("a wrong value: %v", o)
		}
	}
	for n, want := range map[*floetest.Node][]string{
		n1: {"log-level info", "queue-events 100", "snapshot-threshold 8192"},
		n2: {"log-level warn", "queue-events 30", "snapshot-threshold 8192"},
		n3: {"log-level warn", "queue-events 100", "snapshot-threshold 4"},
	} {
		out := n.Must("settings")
		for _, line := range want {
			if !strings.Contains("\n"+out, "\n"+line+"\n") {
				t.Errorf("%s has no %q: %s", n.ID, line, out)
			}
		}
	}
	for _, n := range []*floetest.Node{n1, n2} {
		if v := harness.MustMetric(t, n, "floe_raft_snapshot_index"); v != 0 {
			t.Errorf("%s has a snapshot at %v, want none", n.ID, v)
		}
	}
}
