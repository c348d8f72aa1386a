package cluster_test

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

const serviceName = "floe.test:7400"

// takesAtMost checks how much virtual time something takes.
func takesAtMost(t *testing.T, limit time.Duration, what string, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took > limit {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

func TestNameStandsForAllItsAddresses(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		c.Network.SetName(serviceName)
		for range 3 {
			c.Add(func(cfg *cluster.Config) { cfg.Join, cfg.BootstrapExpect = []string{serviceName}, 3 })
		}
		waitProblem(c, c.Nodes[0], "cannot be resolved")
		c.Network.SetName(serviceName, c.Nodes[0].Address, c.Nodes[1].Address, c.Nodes[1].Address)
		waitProblem(c, c.Nodes[0], "2 of the 3 nodes")
		c.Network.SetName(serviceName, c.Addresses()...)
		c.WaitReady()
		c.WaitVoters(3)

		c.Stop()
		for _, n := range c.Nodes {
			c.Network.Silence(n.Address)
			n.Restart(serviceName)
		}
		time.Sleep(3 * time.Second) // the name still has the old addresses
		c.Network.SetName(serviceName, c.Addresses()...)
		c.WaitReady()

		c.Network.Silence("10.0.0.0:7400")
		late := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.WaitReady()
		c.Network.SetName(serviceName, append(c.Addresses(), "10.0.0.0:7400")...)
		if err := late.Join(t.Context(), serviceName, "test"); err != nil {
			t.Fatal(err)
		}
		c.WaitVoters(4)
	})
}

func TestSilentAddressesDelayNeitherJoinNorStop(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 5, func(cfg *cluster.Config) { cfg.Timing = cluster.WAN })
		all := c.Addresses()
		for _, n := range c.Nodes[:2] {
			n.Stop()
			c.Network.Silence(n.Address)
		}
		time.Sleep(15 * time.Second)
		c.WaitReady()
		takesAtMost(t, 900*time.Millisecond, "the join", func() {
			c.Add(func(cfg *cluster.Config) { cfg.Join, cfg.Timing, cfg.NonVoter = all, cluster.WAN, true })
			c.WaitReady()
		})
		takesAtMost(t, 1500*time.Millisecond, "the stop of the new node", c.Nodes[5].Stop)
		leader := c.Leader()
		leader.StopBy(time.Now().Add(500 * time.Millisecond))
		takesAtMost(t, 500*time.Millisecond, "the stop of the leader", leader.Stop)
	})
}

func TestFormerMembersAreForgotten(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 4)
		away, gone := c.Nodes[2], c.Nodes[3]
		away.Stop() // it comes back with the old list of members
		if err := gone.Leave(t.Context(), "test"); err != nil {
			t.Fatal(err)
		}
		gone.Stop()
		away.Start()
		c.WaitReady()
		time.Sleep(time.Second)
		c.Network.Silence(gone.Address)
		c.Add()
		c.WaitReady()
		c.Leader().Kill()
		time.Sleep(35 * time.Second)
		if n := c.Network.Attempts(gone.Address); n > 0 {
			t.Errorf("%d attempts to reach the node that left", n)
		}
		for _, n := range c.Nodes {
			if _, known := n.PeerAddress(gone.Name); known && n.Running() {
				t.Errorf("%s still knows its address", n.Name)
			}
		}
	})
}

func TestAdvertisedNamesFollowDNS(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := planFounders(t)
		for _, n := range c.Nodes {
			n.Advertise = n.Name + "." + serviceName
			c.Network.SetName(n.Advertise)
			n.Start()
		}
		waitProblem(c, c.Nodes[0], "gossip is not running: the name n1.")
		publish := func() {
			for _, n := range c.Nodes {
				c.Network.SetName(n.Advertise, n.Address)
			}
			c.WaitReady()
			time.Sleep(20 * time.Second) // gossip would give up on a wrong address
			allSeen(c, 3, c.Nodes...)
			for _, n := range c.Nodes {
				if got, _ := c.Leader().PeerAddress(n.Name); got != n.Advertise || len(n.Problems()) > 0 {
					t.Errorf("%s is at %s; problems: %v", n.Name, got, n.Problems())
				}
			}
		}
		publish()
		clustertest.Kill(c.Nodes...)
		for _, n := range c.Nodes {
			n.Restart(n.Advertise)
		}
		time.Sleep(5 * time.Second) // the names still have the old addresses
		publish()
	})
}
