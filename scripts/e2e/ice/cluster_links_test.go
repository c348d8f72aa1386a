package ice

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// linkClusters creates topic A in west and topic B in east, and links A to east/B with cost 5.
func linkClusters(t *testing.T, west, east *floetest.Cluster) {
	t.Helper()
	admin(t, harness.Service(east.Nodes...), "create B")
	w := west.Nodes[0]
	w.Must("create", "A")
	w.Must("clusters", "add", "east", east.Peers())
	w.Must("link", "A", "east/B", "5")
}

func startOneNode(t *testing.T, flags ...string) *floetest.Cluster {
	t.Helper()
	c := floetest.NewCluster(t, 1, flags...)
	c.Nodes[0].Start()
	c.WaitVoters(1)
	return c
}

// A link to another floe cluster filters events by cost and stores no addresses. The remote nodes move to new addresses
// one by one under load, and every event arrives exactly once.
func TestLinkToAnotherClusterFollowsItsNodes(t *testing.T) {
	t.Parallel()
	west, east := startOneNode(t), harness.StartThreeNodes(t)
	linkClusters(t, west, east)
	if got, want := west.Nodes[0].Must("links"), "A to east/B with cost 5\n"; got != want {
		t.Errorf("links: got %q, want %q", got, want)
	}
	costly := peers.Subscribe(t, harness.Service(east.Nodes...), peers.CPP, "B", "--mode", "oneway", "--qos", "retryCount=-1")
	harness.WaitSubscriberCount(t, east.Nodes, 1)
	peers.Publish(t, harness.Service(west.Nodes...), peers.CPP, "A", "--count", "4", "--cost", "5,6,none,-7")
	if got, want := costs(costly.WaitEvents(3)), []string{"5", "-", "-7"}; !slices.Equal(got, want) {
		t.Errorf("costs: got %v, want %v", got, want)
	}
	events := collect(t, east, "B")
	pub := peers.StartPublisher(t, harness.Service(west.Nodes...), peers.CPP, "A", "--count", "0", "--rate", "2000")
	for _, n := range east.Nodes {
		n.Stop()
		n.Move()
		n.Start("--join", east.Peers())
		east.WaitVoters(3)
		events.waitMore(t, 1000)
	}
	pub.Stop()
	checkExactlyOnce(t, west.Nodes[0], events, pub.Result())
}

// checkExactlyOnce waits until all events have arrived, and checks that none was duplicated or dropped.
func checkExactlyOnce(t *testing.T, west *floetest.Node, events *collector, p peers.Published) {
	t.Helper()
	events.waitFor(t, p.Acked)
	harness.WaitMetricEqual(t, west, 0, "floe_events_queued", `face="ice"`)
	for _, reason := range []string{"queue_full", "doubtful", "refused"} {
		if v := harness.MustMetric(t, west, "floe_events_dropped_total", `reason="`+reason+`"`); v != 0 {
			t.Errorf("%v events dropped for reason %s, want 0", v, reason)
		}
	}
	if got, duplicates := events.count(); got != p.Acked || duplicates != 0 {
		t.Errorf("of %d events, %d arrived, with %d duplicates", p.Acked, got, duplicates)
	}
}

// Events are published at full speed while the link's connections are cut repeatedly. None is lost or duplicated.
func TestLinkBetweenClustersWhileConnectionsAreCut(t *testing.T) {
	t.Parallel()
	proxy := newTCPProxy(t)
	west, east := startOneNode(t), startOneNode(t, "--ice-published", proxy.Address())
	proxy.Forward(east.Nodes[0].Ice())
	linkClusters(t, west, east)
	events := collect(t, east, "B")
	const count = 100_000
	pub := peers.StartPublisher(t, harness.Service(west.Nodes...), peers.CPP, "A", "--count", fmt.Sprint(count), "--mode", "oneway", "--size", "64")
	cuts, before := 0, 0
	floetest.Eventually(t, 2*floetest.Patience, func() error {
		got, _ := events.count()
		if got >= count {
			return nil
		}
		if got > before { // cut only after progress
			cuts, before = cuts+proxy.Cut(), got
		}
		return fmt.Errorf("%d events arrived", got)
	})
	if cuts < 10 {
		t.Errorf("only %d connections were cut", cuts)
	}
	checkExactlyOnce(t, west.Nodes[0], events, pub.Result())
}

// When a remote node is killed, the link continues through the other nodes. Events that the node acknowledged but did
// not deliver are lost. Events that it delivered but did not acknowledge are duplicated.
func TestLinkSurvivesKilledRemoteNode(t *testing.T) {
	t.Parallel()
	west, east := startOneNode(t), harness.StartThreeNodes(t)
	linkClusters(t, west, east)
	events := collect(t, east, "B")
	pub := peers.StartPublisher(t, harness.Service(west.Nodes...), peers.CPP, "A", "--count", "0", "--rate", "2000")
	events.waitMore(t, 1000)
	victim := busiest(t, east)
	victim.Kill()
	events.waitMore(t, 1000)
	victim.Move()
	victim.Start("--join", east.Peers())
	east.WaitVoters(3)
	events.waitMore(t, 1000)
	pub.Stop()
	// At most one batch of 1000 events is lost or duplicated.
	published := pub.Result().Acked
	events.waitFor(t, published-1000)
	if _, duplicates := events.count(); duplicates > 1000 {
		t.Errorf("of %d events, %d were duplicated", published, duplicates)
	}
}

// busiest returns the node that has received the most events over the link.
func busiest(t *testing.T, c *floetest.Cluster) *floetest.Node {
	t.Helper()
	best, most := c.Nodes[0], -1.0
	for _, n := range c.Running() {
		if v := harness.MustMetric(t, n, "floe_topic_arrived_total", `topic="B"`); v > most {
			best, most = n, v
		}
	}
	return best
}

// If all remote nodes move at once, adding the cluster again updates its addresses and keeps the links.
func TestAddingMovedClusterAgainKeepsLinks(t *testing.T) {
	t.Parallel()
	west, east := startOneNode(t), startOneNode(t)
	linkClusters(t, west, east)
	sub := peers.Subscribe(t, harness.Service(east.Nodes...), peers.CPP, "B", "--mode", "oneway", "--qos", "retryCount=-1")
	east.Kill()
	moveAll(east)
	harness.Restart(t, east)
	w := west.Nodes[0]
	w.Must("clusters", "add", "east", east.Peers())
	if got := w.Must("clusters", "list"); !strings.Contains(got, east.Nodes[0].Peer()) {
		t.Errorf("clusters = %q, want the new address of east", got)
	}
	peers.Publish(t, harness.Service(w), peers.CPP, "A", "--cost", "3")
	if got, want := costs(sub.WaitEvents(1)), []string{"3"}; !slices.Equal(got, want) {
		t.Errorf("costs: got %v, want %v", got, want)
	}
}
