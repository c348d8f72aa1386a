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

// returnVote returns a cluster whose dead n3 has lost its vote to n4, and got it back when n1 or n2 left.
func returnVote(t *testing.T, leaver int, configure func(*cluster.Config)) *clustertest.Cluster {
	c := clustertest.New(t, 3, configure)
	c.Nodes[2].Kill()
	time.Sleep(time.Second)
	awaitVote(c, c.Add(configure))
	must(t, c.Nodes[leaver].Leave(t.Context(), "test"))
	c.Nodes[leaver].Kill()
	return c
}

func TestNodeWhoseVoteHadMovedCompletesAMajorityAfterALeave(t *testing.T) {
	for leaver := range 2 { // the leader, and a follower
		bubble(t, func(t *testing.T) {
			c := returnVote(t, leaver, removeAfterAnHour)
			c.Nodes[1-leaver].Kill()
			c.Nodes[2].Start()
			mustPropose(t, c.Leader(), create("a"))
		})
	}
}

// leaderChanges are what may happen between the return of a vote and the next removal.
var leaderChanges = map[string]func(*testing.T, *clustertest.Cluster){
	"same leader": func(*testing.T, *clustertest.Cluster) {},
	"transfer":    func(t *testing.T, c *clustertest.Cluster) { must(t, c.Leader().Transfer(t.Context(), "", "test")) },
	"restart": func(_ *testing.T, c *clustertest.Cluster) {
		running := []*clustertest.Node{c.Leader(), c.Follower()}
		clustertest.Kill(running...)
		for _, n := range running {
			n.Start()
		}
		for _, n := range running {
			awaitVote(c, n)
		}
	},
}

func TestReturnedVoteDoesNotBlockTheNextLeave(t *testing.T) {
	for name, change := range leaderChanges {
		t.Run(name, func(t *testing.T) {
			for _, leavers := range [][2]int{{0, 1}, {0, 3}, {1, 0}, {1, 3}} {
				bubble(t, func(t *testing.T) {
					c := returnVote(t, leavers[0], removeAfterAnHour)
					change(t, c)
					must(t, c.Nodes[leavers[1]].Leave(t.Context(), "test"))
					mustPropose(t, c.Leader(), create("a"))
				})
			}
		})
	}
}

func TestReturnedVoteProtectsFromAutomaticRemovalOnlyOnceItWasUsed(t *testing.T) {
	for name, change := range leaderChanges {
		for used, want := range map[bool]int{false: 2, true: 3} {
			bubble(t, func(t *testing.T) {
				c := returnVote(t, 1, func(cfg *cluster.Config) { cfg.AutoRemove.After = time.Minute })
				if away := c.Nodes[2]; used {
					away.Start()
					awaitVote(c, away)
					time.Sleep(time.Second)
					away.Kill()
				}
				change(t, c)
				time.Sleep(70 * time.Second)
				if got := members(c.Leader()); len(got) != want {
					t.Errorf("%s, used = %t: members = %v, want %d", name, used, got, want)
				}
			})
		}
	}
}
