package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// largeCluster has more non-voters than one round of hellos samples.
func largeCluster(t *testing.T) (c *clustertest.Cluster, voters, nonVoters []*clustertest.Node) {
	c = clustertest.New(t, 3)
	join := c.Addresses()
	for range 9 {
		c.Add(withoutVote, func(cfg *cluster.Config) { cfg.Join = join })
	}
	c.WaitReady()
	return c, c.Nodes[:3], c.Nodes[3:]
}

func TestNonVotersCallOnlyVoters(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, voters, nonVoters := largeCluster(t)
		time.Sleep(3 * time.Second)
		c.Network.ResetTraffic()
		for i := range 4 {
			createVisible(t, nonVoters[i], fmt.Sprint(i), c.Nodes)
			time.Sleep(9 * time.Second)
		}
		for _, n := range nonVoters {
			for _, from := range c.Nodes {
				if calls := c.Network.Traffic(clustertest.Calls, from.Name, n.Name); calls > 0 {
					t.Errorf("%s called the non-voter %s %d times", from.Name, n.Name, calls)
				}
				if !from.Alive(n.Name) {
					t.Errorf("the gossip of %s does not know %s", from.Name, n.Name)
				}
			}
			if c.Network.Traffic(clustertest.Calls, n.Name, voters[0].Name) == 0 {
				t.Errorf("%s never compared its state with a voter's", n.Name)
			}
		}
	})
}

func TestElectionCausesNoCallsBetweenNonVoters(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, voters, nonVoters := largeCluster(t)
		time.Sleep(3 * time.Second)
		c.Network.ResetTraffic()
		clustertest.Kill(voters[:2]...)
		time.Sleep(10 * time.Second)
		for _, from := range nonVoters {
			if from.LeaderID() != "" {
				t.Errorf("%s still names a leader", from.Name)
			}
			for _, to := range nonVoters {
				if calls := c.Network.Traffic(clustertest.Calls, from.Name, to.Name); calls > 0 {
					t.Errorf("%s called %s %d times", from.Name, to.Name, calls)
				}
			}
		}
	})
}

// A node without a join list knows only the addresses that came with its acceptance.
func TestJoinByCommandDoesNotWaitForVoters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		late := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.WaitReady()
		takesAtMost(t, time.Second, "the join", func() {
			must(t, late.Join(t.Context(), c.Nodes[0].Address, "test"))
		})
	})
}

func TestIdleFollowersGetFewRequestsAndStayReady(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, voter, nonVoter := c.Leader(), c.Follower(), c.Add(withoutVote)
		c.WaitReady()
		time.Sleep(3 * time.Second)
		c.Network.ResetTraffic()
		lost := nonVoter.LeaderChanged()
		for range 1000 {
			time.Sleep(10 * time.Millisecond)
			must(t, errors.Join(voter.Ready(), nonVoter.Ready()))
		}
		for n, perSecond := range map[*clustertest.Node]int{voter: 15, nonVoter: 5} {
			if got := c.Network.Traffic(clustertest.Raft, leader.Name, n.Name); got == 0 || got > 10*perSecond {
				t.Errorf("%s got %d requests in 10 s", n.Name, got)
			}
		}
		select {
		case <-lost:
			t.Error("the non-voter lost its leader")
		default:
		}
	})
}

func TestSlowNonVoterKeepsItsLeaderAndIsWaitedFor(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		disk := &clustertest.Disk{Delay: func() time.Duration { return 800 * time.Millisecond }}
		slow := c.Add(withoutVote, func(cfg *cluster.Config) { cfg.Backend = disk.Open })
		c.WaitReady()
		time.Sleep(5 * time.Second)
		lost := slow.LeaderChanged()
		for i := range 10 {
			time.Sleep(6 * time.Second)
			createVisible(t, c.Leader(), fmt.Sprint(i), c.Nodes)
		}
		select {
		case <-lost:
			t.Error("the non-voter lost its leader")
		default:
		}
	})
}

func TestDivergedNonVoterStops(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		wrong := c.Add(withoutVote)
		c.WaitReady()
		time.Sleep(20 * time.Second) // the comparisons have gone idle
		must(t, wrong.Corrupt(create("only here")))
		mustPropose(t, c.Leader(), create("a"))
		waitProblem(c, wrong, "which are the majority")
	})
}

// The voters know no working address, except those of the non-voters.
func TestLargeClusterFindsVotersThatAllMoved(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, voters, nonVoters := largeCluster(t)
		waitStored(c, mustPropose(t, voters[0], create("before")).Index)
		clustertest.Kill(voters...)
		clustertest.Kill(nonVoters[3:]...)
		for _, n := range voters {
			n.Restart()
		}
		c.WaitReady()
		nonVoters[8].Restart(nonVoters[0].Address)
		c.WaitReady()
		mustPropose(t, nonVoters[8], create("after"))
		waitTopics(c, 2)
	})
}
