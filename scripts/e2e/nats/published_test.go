package nats

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
)

func TestNATSClientsLearnThePublishedAddress(t *testing.T) {
	t.Parallel()
	balancer := net.JoinHostPort(floetest.NewIP(t), "14222")
	for published, want := range map[string][]string{balancer: {"nats://" + balancer}, "off": nil} {
		c := floetest.StartCluster(t, 2, withNATS, "--nats-published", published)
		client := connectNATS(t, c.Nodes[0], nats.NoReconnect())
		floetest.Eventually(t, floetest.Patience, func() error {
			if got := client.DiscoveredServers(); !slices.Equal(got, want) || client.ConnectedClusterName() == "" {
				return fmt.Errorf("--nats-published %s: the client knows %q in cluster %q",
					published, got, client.ConnectedClusterName())
			}
			return nil
		})
	}
}
