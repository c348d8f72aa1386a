package cluster_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"floe/cluster/clustertest"
)

// missJoin returns a cluster with the voters n1, n3 and n4, of which only n4 runs and has no leader. n3 has missed that
// n4 became a voter and that n2 left. If sawJoin is true, it knows n4 as a non-voter.
func missJoin(t *testing.T, sawJoin bool) (c *clustertest.Cluster, n3, n4 *clustertest.Node) {
	c = clustertest.New(t, 3)
	n3 = c.Nodes[2]
	if !sawJoin {
		n3.Stop()
	}
	c.Network.Cut("n1", "n4", clustertest.Calls) // prevents the promotion
	n4 = c.Add()
	c.WaitReady()
	n3.Stop()
	c.Network.HealAll()
	c.WaitVoters(4)
	must(t, c.Nodes[1].Leave(t.Context(), "test"))
	mustPropose(t, n4, create("kept"))
	clustertest.Kill(c.Nodes[:2]...)
	waitProblem(c, n4, "no leader")
	return c, n3, n4
}

func TestMajorityElectsALeaderThatOneVoterDoesNotKnowAsAVoter(t *testing.T) {
	for _, sawJoin := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			c, n3, n4 := missJoin(t, sawJoin)
			n3.Start()
			time.Sleep(6 * time.Second)
			if !n4.IsLeader() {
				t.Fatalf("n4 does not lead: %q; n3 reports %q", n4.Problems(), n3.Problems())
			}
			mustPropose(t, n3, create("new"))
			waitTopics(c, 2)
		})
	}
}

func TestVoterThatMissedAJoinCountsTheCurrentVoters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, n3, n4 := missJoin(t, false)
		c.Network.Cut("n4", "n3", clustertest.Raft) // prevents the election
		n3.Restart(n4.Address)
		waitProblem(c, n3, "voters reachable")
		_, err := n3.Propose(t.Context(), create("a"), "test")
		for _, text := range append(n3.Problems(), err.Error()) {
			if !strings.Contains(text, "2 of 3 voters reachable") || strings.Contains(text, "recover") {
				t.Errorf("n3 reports %q, want a reachable majority", text)
			}
		}
	})
}

func TestMajorityElectsALeaderAfterARemovalThatOnlyItsTargetCouldReceive(t *testing.T) {
	for _, size := range []int{3, 4} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, size)
			leader, target := c.Leader(), c.Follower()
			for _, n := range without(c.Nodes, target) {
				c.Network.Cut(leader.Name, n.Name, clustertest.Raft)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			if _, err := leader.Remove(ctx, target.Name, false, "test"); err == nil || leader.RaftAddress(target.Name) != "" {
				t.Fatalf("Remove = %v, want a removal that is appended but not committed", err)
			}
			leader.Kill()
			mustPropose(t, c.Leader(), create("a"))
		})
	}
}
