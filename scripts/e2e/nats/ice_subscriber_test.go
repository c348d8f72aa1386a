package nats

import (
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
)

// The subscriber is a real twoway Ice object that raises OperationNotExistException for every event.
func TestOnlyIcePublishersCanCauseASubscribersRemoval(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	n.Must("create", "A")
	harness.LoadRoutes(t, n, "newrt|start\nmse|500|-1|topic:A\nnewrt|end|1\n")
	_, proxy := peers.ForeignTopic(t, "self")
	harness.SubscribeProxy(t, n, "A", proxy, nil)

	client := connectNATS(t, n)
	client.pub("A", "hello")
	client.pub("A", "hello", "Floe-Operation", "unknown")
	client.flush()
	n.Must("pub", "A", "hello")
	harness.SendTo(t, harness.StartApp(t, n, rmrapp.Config{}), harness.RMRAddr(n), harness.Message(500, "hello"))
	harness.WaitMetricEqual(t, n, 4, "floe_events_dropped_total", `reason="refused"`)
	if strings.Contains(n.Log(), "delivery failed") {
		t.Errorf("a rejected event counted as a failure:\n%s", n.Tail())
	}
	harness.WaitSubscriberCount(t, []*floetest.Node{n}, 1)

	peers.Publish(t, harness.Service(n), peers.CPP, "A", "--op", "say", "--text", "hello", "--count", "1")
	harness.WaitSubscriberCount(t, []*floetest.Node{n}, 0)
}
