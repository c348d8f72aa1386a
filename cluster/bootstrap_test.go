package cluster_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

// planFounders returns three stopped nodes that will bootstrap a cluster together.
func planFounders(t *testing.T) *clustertest.Cluster {
	c := clustertest.Empty(t)
	var addresses []string
	for range 3 {
		addresses = append(addresses, c.Plan().Address)
	}
	for _, n := range c.Nodes {
		n.Config.Join, n.Config.BootstrapExpect = addresses, 3
		n.Config.SnapshotThreshold, n.Config.SnapshotInterval = 2, time.Second
	}
	return c
}

func TestFirstChangeSurvivesTheFounder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := planFounders(t)
		for _, n := range c.Nodes {
			n.Start()
		}
		founder := c.Leader()
		mustPropose(t, founder, create("a"))
		founder.Kill()
		mustPropose(t, c.Leader(), create("b"))
		waitTopics(c, 2)
	})
}

func TestBootstrapWaitsForItsVoters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := planFounders(t)
		c.Network.Cut("n1", "n3", clustertest.Raft)
		c.Network.Cut("n2", "n3", clustertest.Raft)
		for _, n := range c.Nodes {
			n.Start()
		}
		wantWaiting := func() {
			t.Helper()
			time.Sleep(10 * time.Second)
			const want = "2 of the 3 voters"
			for _, n := range c.Nodes[:2] {
				if err := n.Ready(); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("readiness of %s: %v", n.Name, err)
				}
				_, err := n.Propose(t.Context(), create("early"), "test")
				if !errors.As(err, new(*cluster.NoQuorum)) || !strings.Contains(err.Error(), want) {
					t.Errorf("a change through %s: %v", n.Name, err)
				}
			}
		}
		wantWaiting()
		for _, n := range c.Nodes[:2] { // the snapshot remembers it, not the flag
			n.Kill()
			n.Config.BootstrapExpect = 0
			n.Start()
		}
		wantWaiting()

		c.Network.HealAll()
		c.WaitReady()
		if err := c.Nodes[0].Leave(t.Context(), "test"); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, c.Nodes[2], create("with two voters"))
	})
}
