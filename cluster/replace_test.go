package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
)

func removeAfterAnHour(cfg *cluster.Config) { cfg.AutoRemove.After = time.Hour }

func awaitVote(c *clustertest.Cluster, n *clustertest.Node) {
	c.Wait("the vote of "+n.ID(), func() error {
		if servers := n.View().Servers; !slices.Contains(servers, fsm.Server{ID: n.ID(), Voter: true}) {
			return fmt.Errorf("members: %v", servers)
		}
		return n.Ready()
	})
}

func TestPlatformThatAwaitsEachVoteReplacesEveryVoter(t *testing.T) {
	for _, stopFirst := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, removeAfterAnHour)
			for _, old := range slices.Clone(c.Nodes) {
				if stopFirst {
					old.Kill()
					time.Sleep(time.Second)
				}
				awaitVote(c, c.Add(removeAfterAnHour))
				if !stopFirst {
					old.Kill()
				}
			}
			time.Sleep(10 * time.Second)
			c.Leader().Kill() // the new nodes tolerate a failure
			if _, err := c.Leader().Propose(t.Context(), fsm.CreateTopic{Name: "a"}, "test"); err != nil {
				t.Errorf("stop first = %t: %v", stopFirst, err)
			}
			if got := members(c.Leader()); len(got) != 6 {
				t.Errorf("the removals did not wait: %v", got)
			}
		})
	}
}

func TestDemotedVoterGetsItsVoteBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, removeAfterAnHour)
		away := c.Follower()
		away.Kill()
		time.Sleep(time.Second)
		awaitVote(c, c.Add(removeAfterAnHour))
		if got := c.Leader().View().Voters(); got != 3 {
			t.Errorf("%d voters, want 3", got)
		}
		away.Restart()
		c.WaitVoters(4)
		c.WaitReady()
	})
}

func TestReplaceMemberAdmitsAnEmptyNodeButNoRemovedOne(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		old := c.Follower()
		old.Kill()
		n := c.Add(func(cfg *cluster.Config) {
			cfg.ID = old.Name
			cfg.ReplaceMember = true
		})
		awaitVote(c, n)
		n.Stop()
		if _, err := c.Leader().Remove(t.Context(), old.Name, false, "test"); err != nil {
			t.Fatal(err)
		}
		n.Restart()
		time.Sleep(10 * time.Second)
		if got := members(c.Leader()); len(got) != 2 {
			t.Errorf("members = %v", got)
		}
	})
}

func TestStoppingEachVoterBeforeItsReplacementStartsKeepsTheQuorum(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {1, 0, 2}, {2, 1, 0}} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			for _, i := range order {
				c.Nodes[i].Stop()
				time.Sleep(time.Second)
				awaitVote(c, c.Add())
			}
			mustPropose(t, c.Leader(), create("a"))
		})
	}
}

func TestUnreachableMemberVotesOnlyOnceItHasReturned(t *testing.T) {
	for leaver := range 2 { // the leader, and a follower
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, removeAfterAnHour)
			away := c.Nodes[2]
			away.Kill()
			time.Sleep(time.Second)
			awaitVote(c, c.Add(removeAfterAnHour))
			for i, n := range []*clustertest.Node{c.Nodes[leaver], c.Nodes[1-leaver]} {
				must(t, n.Leave(t.Context(), "test"))
				time.Sleep(10 * time.Second)
				if got := c.Leader().View().Voters(); got != 2-i {
					t.Errorf("%d voters after %s left, want %d", got, n.Name, 2-i)
				}
			}
			away.Start()
			awaitVote(c, away)
		})
	}
}
