package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

// slowToCopy returns a cluster with the topic "kept", which a throttled node reaches only after several seconds.
func slowToCopy(t *testing.T, size int) *clustertest.Cluster {
	c := clustertest.New(t, size)
	stage(t, c.Leader(), 3, 400<<10)
	waitStored(c, mustPropose(t, c.Leader(), create("kept")).Index)
	return c
}

// joinHalfway makes a node that has left join again, and cuts it off once it has the first entries.
func joinHalfway(c *clustertest.Cluster, n *clustertest.Node) {
	ctx, cancel := context.WithCancel(c.T.Context())
	defer cancel()
	last := n.Replica()
	c.Network.Throttle(n.Name, 200_000)
	go n.Join(ctx, c.Leader().Address, "test")
	waitFor(c, "the first entries", func() bool { return n.Replica().Index != 0 && n.Replica().Index < last.Index })
	c.Network.Isolate(n.Name, c.Names()...)
	if n.Replica().Graph.Topic("kept") != nil {
		c.T.Fatal("the node has copied too much")
	}
}

func completeJoin(c *clustertest.Cluster, n *clustertest.Node) {
	c.T.Helper()
	c.Network.Throttle(n.Name, 0)
	c.Network.HealAll()
	c.Wait("the join", n.Ready)
	if view := n.View(); view.Graph.Topic("later") == nil || n.Outside() {
		c.T.Errorf("after the join: index %d, outside %v; want the latest topic", view.Index, n.Outside())
	}
}

func TestNodeServesItsLastStateWhileItJoinsAgain(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := slowToCopy(t, 3)
		n := c.Follower()
		must(t, n.Leave(t.Context(), "test"))
		mustPropose(t, c.Leader(), create("later"))
		last := n.View()
		joinHalfway(c, n)
		if view := n.View(); view.Index < last.Index || view.Graph.Topic("kept") == nil || !n.Outside() {
			t.Errorf("serves index %d, outside %v; want index %d, outside", view.Index, n.Outside(), last.Index)
		}
		completeJoin(c, n)
	})
}

// The voters in a partial log are those of the cluster's past, so neither their count nor floe recover applies.
func TestJoiningNodeWithoutALeaderSaysThatItJoins(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := slowToCopy(t, 3)
		n := c.Follower()
		must(t, n.Leave(t.Context(), "test"))
		mustPropose(t, c.Leader(), create("later"))
		joinHalfway(c, n)
		want := "node " + n.Name + " is still joining cluster " + n.Identity().ClusterID
		waitProblem(c, n, "no leader: "+want)
		if _, err := n.Read(t.Context()); err == nil || err.Error() != "no quorum: "+want {
			t.Errorf("Read: %v, want %q", err, want)
		}
		completeJoin(c, n)
	})
}

func TestNodeThatRestartsWhileItJoinsServesNoOldState(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := slowToCopy(t, 3)
		n := c.Follower()
		must(t, n.Leave(t.Context(), "test"))
		mustPropose(t, c.Leader(), create("later"))
		joinHalfway(c, n)
		n.Stop()
		n.Start()
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		if err := n.AwaitCurrent(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitCurrent = %v, want it to wait", err)
		}
		if n.Replica().Index == 0 || n.View().Index != 0 || !n.Outside() {
			t.Errorf("has index %d, serves index %d, outside %v; want a part of the log, none of it served",
				n.Replica().Index, n.View().Index, n.Outside())
		}
		completeJoin(c, n)
	})
}

// The former cluster's index is the higher one, so it would satisfy any read index.
func TestReadNeverReturnsTheStateOfAFormerCluster(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := slowToCopy(t, 1)
		host := c.Nodes[0]
		n := c.Plan()
		n.Config.Join = nil
		n.Start()
		c.Wait("its own cluster", n.Ready)
		for n.View().Index < host.View().Index+20 {
			mustPropose(t, n, fsm.Barrier{})
		}
		former := n.Identity().ClusterID
		c.Network.Throttle(n.Name, 200_000)
		go n.Join(t.Context(), host.Address, "test")
		waitFor(c, "the new leader", func() bool { return n.Identity().ClusterID != former && n.LeaderID() == host.Name })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if view, err := n.Read(ctx); err != nil || view.Graph.Topic("kept") == nil {
			t.Errorf("Read: %v, want the topic of the new cluster", err)
		}
	})
}
