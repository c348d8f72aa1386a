package ice

import (
	"fmt"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// floe and an IceStorm with its instance name both publish the address of Docker's bridge, which leads to floe.
func TestLinksReachANamesakeThatSharesAnAddress(t *testing.T) {
	needs.Soak(t, "links")
	t.Parallel()
	harness.InOwnNetwork(t, func() {
		harness.RunTool(t, "ip", "address", "add", "172.17.0.1/32", "dev", "lo")
		const shared = ":tcp -h 172.17.0.1 -p 10000"
		const manager = "tcp -h 127.0.0.9 -p 9999"
		dir := t.TempDir()
		startStorm := func() *peers.Storm {
			return peers.IceStorm(t, "--dir", dir, "--host", "127.0.0.9", "--port", "9999", "--publish-port", "9998",
				"TopicManager.Endpoints="+manager+":tcp -h 127.0.0.1 -p 9999",
				"TopicManager.PublishedEndpoints="+manager+shared, "Publish.PublishedEndpoints=tcp -h 127.0.0.9 -p 9998"+shared)
		}

		// The subscribers come before floe, because they would reach it too.
		storm := startStorm()
		subscribers := map[string]*peers.Subscriber{}
		for _, topic := range []string{"linked", "listed", "bridged"} {
			admin(t, storm.Service, "create "+topic)
			subscribers[topic] = peers.Subscribe(t, storm.Service, peers.CPP, topic, "--mode", "ordered")
		}

		n := floetest.StartNode(t, "n1", "--ice", "0.0.0.0:10000", "--allow-from", "127.0.0.0/8,172.17.0.1/32",
			"--ice-published", "tcp -h 127.0.0.8 -p 10000"+shared)
		n.Must("create", "linked", "listed", "bridged")
		n.Must("policy", "set", ">", "--durable")
		refused := n.Floe("import", "bridge", "IceStorm/TopicManager:tcp -h 127.0.0.1 -p 9999", "bridged")
		contains(t, refused.Stderr, "linked to itself")
		n.Must("import", "bridge", storm.Manager, "bridged")
		n.Must("link", "linked", "IceStorm/linked", "--at", manager)
		n.Must("link", "listed", "IceStorm/listed", "--at", manager+shared)

		// Each start chooses the endpoints again.
		for round := range 6 {
			storm.Stop()
			for topic := range subscribers {
				peers.Publish(t, harness.Service(n), peers.CPP, topic, "--mode", "twoway", "--seq-start", fmt.Sprint(round))
			}
			n.WaitStatus("a link is down", func(st api.Status) bool { return len(st.Problems) > 0 })

			storm = startStorm()
			for _, s := range subscribers {
				s.WaitEvents(round + 1)
			}
		}
		contains(t, n.Must("import", "bridge", "--undo", storm.Manager, "bridged"), "2 links removed")
	})
}
