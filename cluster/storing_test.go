package cluster_test

import (
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

func TestNoCommandReliesOnAVoterThatCannotStore(t *testing.T) {
	type fault func(*clustertest.Cluster, *clustertest.Node, *fakeSpace)
	fill := func(_ *clustertest.Cluster, _ *clustertest.Node, space *fakeSpace) { space.free.Store(0) }
	for name, inject := range map[string]fault{
		"full": fill,
		"full and drained": func(c *clustertest.Cluster, n *clustertest.Node, space *fakeSpace) {
			fill(c, n, space)
			_ = n.Drain(c.T.Context(), false, "test") // cannot fail on a follower
		},
		"full, of an older release": func(c *clustertest.Cluster, n *clustertest.Node, space *fakeSpace) {
			fill(c, n, space)
			n.RewriteHello(func(h *cluster.Hello) { h.CannotStore = "" })
		},
		"halted": func(_ *clustertest.Cluster, n *clustertest.Node, _ *fakeSpace) { n.Halt() },
		"receives no entries": func(c *clustertest.Cluster, n *clustertest.Node, _ *fakeSpace) {
			c.Network.Cut("n1", n.Name, clustertest.Raft)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, spaces := clusterWithFakeSpace(t, 3)
				n1, n2, n3, ctx := c.Nodes[0], c.Nodes[1], c.Nodes[2], t.Context()
				time.Sleep(3 * time.Second) // until the cluster is idle
				inject(c, n3, spaces["n3"])
				time.Sleep(2 * time.Second)
				if n3.Ready() == nil || n3.CanStore(ctx, "n3") == nil || n2.CanStore(ctx, "n3") == nil {
					t.Error("n3 counts as ready, or as able to store")
				}
				err := n2.Leave(ctx, "test")
				wantCode(t, "leave", err, cluster.CodeQuorum)
				if err == nil || !strings.Contains(err.Error(), "node n3 cannot") {
					t.Errorf("leave = %v, want an error that names n3", err)
				}
				wantCode(t, "remove", second(n2.Remove(ctx, "n1", true, "test")), cluster.CodeQuorum)
				wantCode(t, "transfer", n1.Transfer(ctx, "n3", "test"), cluster.CodeLagging)

				must(t, n2.Drain(ctx, false, "test"))
				must(t, n1.Transfer(ctx, "", "test"))
				if got := c.Leader(); got != n2 {
					t.Errorf("leader = %s, want the drained node n2", got.Name)
				}
				must(t, second(n1.Remove(ctx, "n3", false, "test")))
				mustPropose(t, n1, create("a"))
			})
		})
	}
}

// A node may serve its clients for seconds between the beginning of its stop and the end of its Raft.
func TestNoCommandReliesOnAVoterThatIsStopping(t *testing.T) {
	for _, place := range []int{0, 2} { // the leader and a follower
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			n2, ctx := c.Nodes[1], t.Context()
			stopping := c.Nodes[place].Name
			c.Nodes[place].StopBy(time.Now().Add(time.Hour))

			for command, err := range map[string]error{
				"leave":  n2.Leave(ctx, "test"),
				"remove": second(c.Nodes[0].Remove(ctx, "n2", true, "test")),
			} {
				wantCode(t, command, err, cluster.CodeQuorum)
				if want := "node " + stopping + " cannot: it is stopping"; err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s = %v, want %q", command, err, want)
				}
			}

			must(t, second(n2.Remove(ctx, stopping, false, "test")))
			mustPropose(t, n2, create("a"))
		})
	}
}

func TestLeaderThatStopsPassesOverAVoterThatIsStopping(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		time.Sleep(3 * time.Second) // until the cluster is idle
		n2.StopBy(time.Now().Add(time.Hour))
		n1.Stop()
		if got := c.Leader(); got != n3 {
			t.Errorf("leader = %s, want n3", got.Name)
		}
	})
}

func TestRemovalWaitsBrieflyForAVoterThatCannotStoreYet(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		start := time.Now()
		c.Nodes[2].RewriteHello(func(h *cluster.Hello) { h.Full = time.Since(start) < time.Second })
		must(t, c.Nodes[1].Leave(t.Context(), "test"))
	})
}

func TestJoinerThatCannotStoreIsNotPromoted(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		c.Network.Cut("n1", "n2")
		c.Add().RewriteHello(func(h *cluster.Hello) { h.Full = true })
		c.Network.HealAll()
		time.Sleep(5 * time.Second)
		if view := c.Nodes[0].View(); len(view.Servers) != 2 || view.Voters() != 1 {
			t.Errorf("members = %v, want n2 as a non-voter", view.Servers)
		}
	})
}
