package ice

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// A clean stop delivers all queued events, including batches that have not been flushed yet.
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

// A stalled event stream and an unfinished request do not hold up other subscribers during a clean stop. The events
// that the stream missed are counted.
func TestStalledClientsDoNotBlockDeliveryAtStop(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--flush-interval", "1h", "--stop-timeout", "8s")
	s := harness.Service(n)
	admin(t, s, "create A B")
	sub := peers.Subscribe(t, s, peers.CPP, "A", "--mode", "batch")
	peers.Publish(t, s, peers.CPP, "A", "--count", "50")
	// The node disconnects stalled clients after a while, so no process is started between here and the stop.
	sendAndStall(t, n, "GET /v1/events?topic=B HTTP/1.1\r\nHost: localhost\r\n\r\n")
	harness.WaitMetricEqual(t, n, 1, "floe_native_subscribers")
	calls := n.Client(floetest.Patience)
	for range 120 {
		if err := calls.Publish(t.Context(), api.Publish{Topic: "B", Data: bytes.Repeat([]byte("x"), 100_000)}); err != nil {
			t.Fatal(err)
		}
	}
	sendAndStall(t, n, "POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nContent-Length: 20\r\n\r\n{")
	harness.WaitMetricEqual(t, n, 1, "floe_native_subscribers")
	n.Stop()
	sub.WaitEvents(50)
	if log := n.Log(); !strings.Contains(log, "events were left undelivered") {
		t.Errorf("the log lacks the count of undelivered events:\n%s", n.Tail())
	}
}

// A subscriber that never replies delays a stop by at most --stop-timeout.
func TestStopTimeoutLimitsWaitForHungSubscriber(t *testing.T) {
	t.Parallel()
	// The send timeout is so long that the shutdown can finish only through the stop timeout.
	n := floetest.StartNode(t, "n1", "--stop-timeout", "4s", "--send-timeout", "1h")
	s := harness.Service(n)
	admin(t, s, "create A")
	peers.Subscribe(t, s, peers.CPP, "A", "--mode", "twoway", "--behaviour", "hang")
	peers.Publish(t, s, peers.CPP, "A", "--count", "20")
	floetest.CheckTime(t, "the stop", harness.Duration(n.Stop), 20*time.Second)
	if !strings.Contains(n.Log(), "stopped; 20 events were left undelivered") {
		t.Errorf("the log lacks the count of undelivered events:\n%s", n.Tail())
	}
}

// sendAndStall sends a request and then neither reads nor writes.
func sendAndStall(t *testing.T, n *floetest.Node, request string) {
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

// Draining a node moves its publisher to another node without losing events.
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
	// The node disconnects the publisher after a short delay.
	floetest.Eventually(t, floetest.Patience, func() error {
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
	if n, duplicates := events.count(); got.Errors != 0 || n != got.Acked || duplicates != 0 {
		t.Errorf("of %d events (%d errors), %d arrived, with %d duplicates", got.Acked, got.Errors, n, duplicates)
	}
}
