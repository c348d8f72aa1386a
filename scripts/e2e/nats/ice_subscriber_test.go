package nats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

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

func TestMessageNearTheSizeLimitArrivesOrIsRefused(t *testing.T) {
	t.Parallel()
	west, east := floetest.StartNode(t, "n1", withNATS), floetest.StartNode(t, "n1", withNATS)
	west.Must("create", "ice", "linked", "plain")
	east.Must("create", "N")
	west.Must("clusters", "add", "east", east.Peer())
	west.Must("link", "linked", "east/N")
	ice := peers.Subscribe(t, harness.Service(west), peers.CPP, "ice", "--mode", "twoway", "--print", "summary")
	harness.WaitSubscriberCount(t, []*floetest.Node{west}, 1)
	remote, local := connectNATS(t, east).sub("N"), connectNATS(t, west).sub("plain")

	accepted := 0
	for _, subject := range []string{"ice", "linked", "plain"} {
		for _, below := range []int{200, 140, 100, 60, 20, 0} {
			client, text := connectNATS(t, west, nats.NoReconnect()), strings.Repeat("x", 1<<20-below)
			client.pub(subject, text)
			if err := client.Flush(); err != nil {
				if subject == "plain" || below == 200 || !strings.Contains(fmt.Sprint(client.LastError()), "Maximum Payload") {
					t.Errorf("%d bytes below the limit to %s: %v, %v", below, subject, err, client.LastError())
				}
				continue
			}
			switch subject {
			case "linked":
				remote.expect(text)
			case "plain":
				local.expect(text)
				continue
			}
			accepted++
		}
	}
	harness.WaitMetricEqual(t, west, float64(accepted), "floe_events_delivered_total", `face="ice"`)
	if ice.Ended() {
		t.Errorf("the Ice subscriber ended: %s", ice.Stderr())
	}
}

func TestEventTooLargeForTheOtherClusterDoesNotBlockTheLink(t *testing.T) {
	t.Parallel()
	west, east := floetest.StartNode(t, "n1", withNATS), floetest.StartNode(t, "n1", withNATS, "--message-size-max", "16KiB")
	west.Must("create", "A")
	east.Must("create", "N")
	west.Must("clusters", "add", "east", east.Peer())
	west.Must("link", "A", "east/N")
	remote, client := connectNATS(t, east).sub("N"), connectNATS(t, west)
	fits := strings.Repeat("x", 10_000)
	for _, text := range []string{fits, fits, fits + fits, fits, "last"} {
		client.pub("A", text)
	}
	remote.expect(fits, fits, fits, "last")
	harness.WaitMetricEqual(t, west, 1, "floe_events_dropped_total", `reason="too_large"`)
}
