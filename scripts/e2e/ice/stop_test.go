package ice

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// A clean stop delivers what is queued, batches that wait for their flush included.
func TestStopDeliversWhatIsQueued(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--flush-interval", "1h")
	s := harness.Service(n)
	admin(t, s, "create A")
	sub := peers.Subscribe(t, s, peers.CPP, "A", "--mode", "batch")
	peers.Publish(t, s, peers.CPP, "A", "--count", "50")
	harness.WaitMetricEqual(t, n, 50, "floe_events_queued", `face="ice"`)
	n.Stop()
	sub.WaitEvents(50)
}

// A reader of an event stream that stands still, and a request that never
// ends, take no time from others at a clean stop; what they missed is counted.
func TestStopWithClientsThatStandStill(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--flush-interval", "1h", "--stop-timeout", "8s")
	s := harness.Service(n)
	admin(t, s, "create A B")
	still(t, n, "GET /v1/events?topic=B HTTP/1.1\r\nHost: localhost\r\n\r\n")
	still(t, n, "POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nContent-Length: 20\r\n\r\n{")
	harness.WaitMetricEqual(t, n, 1, "floe_native_subscribers")
	for range 120 {
		n.Must("pub", "B", strings.Repeat("x", 100_000))
	}
	sub := peers.Subscribe(t, s, peers.CPP, "A", "--mode", "batch")
	peers.Publish(t, s, peers.CPP, "A", "--count", "50")
	n.Stop()
	sub.WaitEvents(50)
	if log := n.Log(); !strings.Contains(log, "events were left undelivered") {
		t.Errorf("the last line does not say what was left:\n%s", n.Tail())
	}
}

// A subscriber that never answers costs a stop its limit and no more.
func TestStopTakesNoLongerThanItMay(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--stop-timeout", "4s", "--send-timeout", "1h") // only the first can end the stop
	s := harness.Service(n)
	admin(t, s, "create A")
	peers.Subscribe(t, s, peers.CPP, "A", "--mode", "twoway", "--behaviour", "hang")
	peers.Publish(t, s, peers.CPP, "A", "--count", "20")
	floetest.CheckTime(t, "the stop", harness.Duration(n.Stop), 20*time.Second)
	if !strings.Contains(n.Log(), "stopped; 20 events were left undelivered") {
		t.Errorf("the last line does not say what was left:\n%s", n.Tail())
	}
}

// still sends a request and then neither reads nor writes.
func still(t *testing.T, n *floetest.Node, request string) {
	t.Helper()
	conn, err := net.Dial("tcp", n.HTTP())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
}

// A drained node lets its publisher move to another, and loses nothing.
func TestDrainLosesNothing(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	admin(t, harness.Service(c.Nodes...), "create A")
	events := collect(t, c, "A")
	pub := peers.StartPublisher(t, harness.Service(c.Nodes...), peers.CPP, "A", "--count", "0", "--rate", "500")
	events.waitMore(t, 100)
	var used *floetest.Node
	for _, n := range c.Nodes {
		if harness.MustMetric(t, n, "floe_topic_published_total", `topic="A"`) > 0 {
			used = n
		}
	}
	used.Must("drain")
	floetest.Eventually(t, floetest.Patience, func() error { // the publisher is told to go a moment later
		before := harness.MustMetric(t, used, "floe_topic_published_total", `topic="A"`)
		events.waitMore(t, 100)
		if got := harness.MustMetric(t, used, "floe_topic_published_total", `topic="A"`); got != before {
			return fmt.Errorf("the drained node is still published to: %v events, then %v", before, got)
		}
		return nil
	})
	pub.Stop()
	got := pub.Result()
	events.waitFor(t, got.Acked)
	if n, doubled := events.count(); got.Errors != 0 || n != got.Acked || doubled != 0 {
		t.Errorf("of %d events (%d errors) %d came, and %d copies too many", got.Acked, got.Errors, n, doubled)
	}
}
