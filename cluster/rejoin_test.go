package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

// pods returns a cluster whose nodes all have the same settings, as in a StatefulSet.
func pods(t *testing.T, size int, change ...func(*cluster.Config)) *clustertest.Cluster {
	c := clustertest.Empty(t)
	var addresses []string
	for range size {
		addresses = append(addresses, c.Plan(change...).Address)
	}
	for _, n := range c.Nodes {
		n.Config.Join, n.Config.BootstrapExpect, n.Config.Rejoin = addresses, 3, true
		n.Start()
	}
	c.WaitVoters(size)
	c.WaitReady()
	mustPropose(t, c.Leader(), create("kept"))
	return c
}

func loseVolumes(t *testing.T, nodes ...*clustertest.Node) {
	clustertest.Kill(nodes...)
	for _, n := range nodes {
		n.Config.DataDir = t.TempDir()
		n.Start()
	}
}

// waitRejoined waits until all nodes vote and n is a new incarnation in its old cluster.
func waitRejoined(c *clustertest.Cluster, n *clustertest.Node, old logstore.Identity) {
	c.T.Helper()
	c.Wait("a new incarnation", func() error {
		if id := n.Identity(); id.ClusterID != old.ClusterID || id.Incarnation == old.Incarnation {
			return fmt.Errorf("%+v: %v", id, n.Problems())
		}
		return n.Ready()
	})
	c.WaitVoters(len(c.Nodes))
	waitTopics(c, 1)
}

// wantOutside checks that the nodes keep running outside any cluster.
func wantOutside(t *testing.T, nodes ...*clustertest.Node) {
	t.Helper()
	time.Sleep(15 * time.Second)
	for _, n := range nodes {
		if id := n.Identity(); id.State != logstore.New || !n.Running() {
			t.Fatalf("%s: %+v, running: %v", n.Name, id, n.Running())
		}
	}
}

func TestRejoinAfterLostVolume(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		for _, n := range c.Nodes {
			old := n.Identity()
			loseVolumes(t, n)
			waitRejoined(c, n, old)
		}
	})
}

func TestRejoinWaitsForAMajority(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		followers := without(c.Nodes, c.Leader())
		lost, down, old := followers[0], followers[1], followers[0].Identity()
		down.Kill()
		loseVolumes(t, lost)
		wantOutside(t, lost)
		down.Start()
		waitRejoined(c, lost, old)
	})
}

func TestRejoinDoesNotBootstrapASecondCluster(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := pods(t, 5)
		lost, survivor := c.Nodes[:3], c.Nodes[3]
		clustertest.Kill(c.Nodes...)
		loseVolumes(t, lost...)
		wantOutside(t, lost...) // the survivors are down

		c.Network.SetName(serviceName, append(c.Addresses(), survivor.Address)...)
		survivor.Start()
		for _, n := range lost {
			n.Config.Join = []string{serviceName}
		}
		loseVolumes(t, lost...)
		wantOutside(t, lost...) // a survivor answers

		survivor.Kill()
		c.Network.SetName(serviceName, c.Addresses()...)
		wantOutside(t, lost...) // it has dropped out of DNS
	})
}

func TestRejoinEvictsOnlyADeadMemberWithValidCredentials(t *testing.T) {
	needs.Time(t)
	for name, prepare := range map[string]func(c *clustertest.Cluster, member, claimant *clustertest.Node){
		"the member runs": func(_ *clustertest.Cluster, _, _ *clustertest.Node) {},
		"the member answers only Raft": func(c *clustertest.Cluster, member, _ *clustertest.Node) {
			c.Network.Cut(c.Leader().Name, member.Name, clustertest.Calls)
		},
		"wrong gossip key": func(_ *clustertest.Cluster, member, claimant *clustertest.Node) {
			member.Kill()
			withKey(1)(&claimant.Config)
		},
		"wrong join token": func(c *clustertest.Cluster, member, claimant *clustertest.Node) {
			_, _ = c.Leader().Propose(context.Background(), addToken("root", fsm.RoleCluster), "test") // or else no token is needed
			member.Kill()
			claimant.Config.JoinToken = "unknown"
		},
		"the other voter has halted": func(c *clustertest.Cluster, member, _ *clustertest.Node) {
			member.Kill()
			c.Follower().Halt()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 3)
				leader, member := c.Leader(), c.Follower()
				waitStored(c, mustPropose(t, leader, create("a")).Index)
				old, _ := leader.View().Member(member.Name)
				claimant := c.Plan(func(cfg *cluster.Config) { cfg.ID, cfg.Join, cfg.Rejoin = member.Name, []string{leader.Address}, true })
				prepare(c, member, claimant)
				time.Sleep(time.Second)
				claimant.Start()
				time.Sleep(5 * time.Second)
				if now, _ := leader.View().Member(member.Name); now.Incarnation != old.Incarnation {
					t.Errorf("the member was replaced by %+v", now)
				}
			})
		})
	}
}

func TestRemovedNodeRejoinsAtItsNextStart(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		for _, running := range []bool{true, false} {
			n := c.Follower()
			old := n.Identity()
			if !running {
				n.Stop()
			}
			if _, err := c.Leader().Remove(t.Context(), n.Name, false, "test"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			if got := len(c.Leader().View().Servers); got != 2 {
				t.Fatalf("%d nodes after the removal", got)
			}
			n.Stop()
			n.Start()
			waitRejoined(c, n, old)
		}
	})
}

// The log begins with a configuration in which the first node is the only voter.
func TestRejoinedFirstNodeDoesNotElectItself(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		founder := c.Nodes[0]
		stage(t, founder, 3, 400<<10)
		mustPropose(t, founder, create("kept"))
		c.Add()
		c.Add()
		c.WaitVoters(3)
		old := founder.Identity()
		founder.Config.Join, founder.Config.Rejoin = c.Addresses(), true
		c.Network.Throttle(founder.Name, 200_000)
		loseVolumes(t, founder)
		waitFor(c, "the first entries", func() bool { return founder.Replica().Index != 0 })
		c.Network.Isolate(founder.Name, c.Names()...)
		for range 2 {
			time.Sleep(5 * time.Second)
			if state, voters := founder.Figures().State, founder.Replica().Voters(); state != "follower" || voters != 1 {
				t.Fatalf("the rejoined node is a %s and sees %d voters, want no election of its own", state, voters)
			}
			founder.Kill()
			founder.Start()
		}
		c.Network.Throttle(founder.Name, 0)
		c.Network.HealAll()
		waitRejoined(c, founder, old)
		isolateLeader(c) // the election needs the founder's vote
		c.Wait("a change", func() error { return second(founder.Propose(t.Context(), fsm.Barrier{}, "test")) })
	})
}

func TestMemberStartsDespiteAForeignJoinAddress(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		loseVolumes(t, c.Nodes[0]) // without a join list it bootstraps again
		c.WaitReady()
		member, log := c.Nodes[1], &logText{}
		member.Stop()
		member.Config.Log = hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn})
		member.Start()
		c.Wait("the member", member.Ready)
		if err := log.holds("belongs to another cluster", c.Nodes[0].Address); err != nil {
			t.Error(err)
		}
	})
}
