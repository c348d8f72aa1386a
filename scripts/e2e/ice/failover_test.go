package ice

import (
	"fmt"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// A stock publisher fails over when its node is killed, because its proxy lists all nodes.
func TestPublisherFailsOverWhenItsNodeIsKilled(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	admin(t, harness.Service(c.Nodes...), "create A")
	events := collect(t, c, "A")
	pub := peers.StartPublisher(t, harness.Service(c.Nodes...), peers.CPP, "A", "--count", "0", "--rate", "200", "--keep-going")
	events.waitMore(t, 20)
	var used []*floetest.Node
	for _, n := range c.Nodes {
		if harness.MustMetric(t, n, "floe_topic_published_total", `topic="A"`) > 0 {
			used = append(used, n)
		}
	}
	if len(used) != 1 {
		t.Fatalf("the publisher used %d nodes, want 1", len(used))
	}
	used[0].Kill()
	events.waitMore(t, 200)
	pub.Stop()
	got := pub.Result()
	// At most the call in flight may fail. Events that the node had acknowledged but not yet delivered are lost:
	// normally a millisecond's worth, and up to 100 ms (20 events) on a busy machine.
	if got.Errors > 1 {
		t.Errorf("%d calls failed, want at most 1", got.Errors)
	}
	events.waitFor(t, got.Acked-20)
	if _, duplicates := events.count(); duplicates > 0 {
		t.Errorf("%d duplicates, want 0", duplicates)
	}
}

// After the leader is killed, Ice clients can make changes through the remaining nodes.
func TestIceChangesSucceedAfterLeaderIsKilled(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	leader := c.WaitLeader()
	s := harness.Service(c.Nodes...)
	admin(t, s, "create A")
	leader.Kill()
	admin(t, s, "create B; link A B 4")
	c.WaitSame()
	for _, n := range c.Running() {
		if got, want := admin(t, harness.Service(n), "links"), "A to B with cost 4\n"; got != want {
			t.Errorf("%s: links: got %q, want %q", n.ID, got, want)
		}
	}
}

func TestIcePublishersStayOnTheirNonVoter(t *testing.T) {
	t.Parallel()
	voter, local := harness.StartWithNonVoter(t)
	local.Must("create", "t")
	runs := [][]string{
		{"--mode", "twoway"}, {"--mode", "oneway"}, {"--mode", "batch"},
		{"--mode", "datagram", "--Ice.Default.EndpointSelection=Ordered"},
	}
	sub := peers.Subscribe(t, harness.Service(local), peers.CPP, "t")
	for i, args := range runs {
		peers.Publish(t, harness.Service(local), peers.CPP, "t", append(args, "--publisher", fmt.Sprint(i+1))...)
		sub.WaitEvents(i + 1)
	}
	for n, want := range map[*floetest.Node]int{voter: 0, local: len(runs)} {
		floetest.Eventually(t, floetest.Patience, func() error {
			if got, err := harness.Metric(n, "floe_events_offered_total"); err != nil || int(got) != want {
				return fmt.Errorf("%s forwarded %v events, want %d; error: %v", n.ID, got, want, err)
			}
			return nil
		})
	}
}
