package cluster_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
)

// request sends JSON to a method of a node. The caller's id is taken from the JSON.
func request(t *testing.T, n *clustertest.Node, method, format string, args ...any) (string, error) {
	reply, err := n.Call(t.Context(), n.Name, method, fmt.Appendf(nil, format, args...))
	return string(reply), err
}

func TestClusterStaysAtTheVersionOfItsOldestVoter(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c, old := bootstrapWithOldVoter(t, 3)
		c.WaitReady()
		leader := c.Leader()

		c.Network.Isolate(old.Name, leader.Name)
		time.Sleep(5 * time.Second)
		if got := leader.View().Version; got != 3 {
			t.Fatalf("cluster version = %d, want it not raised while the old voter is unresponsive", got)
		}
		if err := old.Impaired(); err != nil {
			t.Errorf("a detour at version 3: %v", err)
		}
		_, err := request(t, leader, "cluster.join", `{"id":"n3","address":"h:1","supports":4,"forwarded":true,"replace":true}`)
		wantCode(t, "a rejoin at version 3", err, cluster.CodeDuplicate)
		_, err = request(t, leader, "cluster.join", `{"id":"n4","address":"h:1","supports":2,"forwarded":true}`)
		wantCode(t, "a join of version 2", err, cluster.CodeVersion)

		old.RewriteHello(func(*cluster.Hello) {})
		c.Network.HealAll()
		time.Sleep(5 * time.Second)
		if got := leader.View().Version; got != fsm.AutomaticVersion {
			t.Errorf("cluster version after the upgrade = %d, want the newest", got)
		}
	})
}

func TestOpSucceedsIfAnotherOvertakesItsRaiseOfTheVersion(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		leader, follower := c.Leader(), c.Follower()
		propose := func(n *clustertest.Node, op fsm.Op) {
			if _, err := n.Propose(t.Context(), op, "test"); err != nil {
				t.Errorf("%T: %v", op, err)
			}
		}
		propose(leader, fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "a"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}}})
		var overtake sync.Once
		c.Network.DelayCalls(func(method string) time.Duration {
			if method == "cluster.propose" { // the follower's raise to version 10 is on its way
				overtake.Do(func() { propose(leader, fsm.SetGroup{Topic: "a", Name: "limited", Prefetch: 1}) })
			}
			return 0
		})
		propose(follower, fsm.AddGroup{Topic: "a", Name: "plain"})
		if v := follower.View(); v.Version != fsm.Version11 || len(v.Graph.Topic("a").Groups()) != 2 {
			t.Errorf("version %d with the groups %q, want 11 with both", v.Version, v.Graph.Topic("a").Groups())
		}
	})
}

func TestPromotionChecksIncarnationAndVersion(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		c.Network.Cut("n1", "n2")
		joiner := c.Add()
		for name, change := range map[string]func(*cluster.Hello){
			"another incarnation": func(h *cluster.Hello) { h.Incarnation-- },
			"an older version":    func(h *cluster.Hello) { h.Supports = fsm.AutomaticVersion - 1 },
		} {
			joiner.RewriteHello(change)
			c.Network.HealAll()
			time.Sleep(5 * time.Second)
			if c.Nodes[0].View().Voters() != 1 {
				t.Fatalf("%s was promoted", name)
			}
		}
		joiner.RewriteHello(func(*cluster.Hello) {})
		c.WaitVoters(2)
	})
}

func TestOlderIncarnationIsNotAMember(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		leader, f := c.Leader(), c.Follower()
		if reply, err := request(t, leader, "cluster.belongs", `{"id":%q,"incarnation":0}`, f.Name); reply != `{"member":false}` {
			t.Errorf("cluster.belongs = %s, %v; want not a member", reply, err)
		}
		hello := fmt.Appendf(nil, `{"id":%q,"cluster":%q,"state":"member","incarnation":0,"address":"h:1"}`, f.Name, f.View().ClusterID)
		_, err := f.Call(t.Context(), leader.Name, "cluster.hello", hello)
		if got, _ := leader.PeerAddress(f.Name); err != nil || got != f.Address {
			t.Errorf("the older incarnation's hello changed the address to %s: %v", got, err)
		}
		mustPropose(t, leader, fsm.SetMember{Member: fsm.Member{ID: "n3", Incarnation: 9}})
		_, err = request(t, leader, "cluster.join", `{"id":"n3","incarnation":8,"address":"h:1","supports":%d,"forwarded":true}`, fsm.ProgramVersion)
		wantCode(t, "its join", err, cluster.CodeDuplicate)
	})
}

// bootstrapWithOldVoter returns a cluster of three voters, one of which claims to support only an older cluster
// version.
func bootstrapWithOldVoter(t *testing.T, version uint32) (c *clustertest.Cluster, old *clustertest.Node) {
	c = planBootstrap(t)
	old = c.Nodes[2]
	old.Start()
	old.RewriteHello(func(h *cluster.Hello) { h.Supports = version })
	startAll(c.Nodes[1], c.Nodes[0])
	c.WaitVoters(3)
	return c, old
}

func TestOpOfAHigherVersionNeverReachesTheLog(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := bootstrapWithOldVoter(t, fsm.Version4)
		c.WaitReady()
		time.Sleep(3 * time.Second) // for the leader's own commands
		leader, op := c.Leader(), fsm.DropGrant{}
		before := leader.Figures().LastIndex
		_, each := c.Follower().ProposeEach(t.Context(), []fsm.Op{op, op}, "test")
		for name, err := range map[string]error{
			"Propose":       second(c.Follower().Propose(t.Context(), op, "test")),
			"in a batch":    second(leader.Propose(t.Context(), fsm.Batch{Ops: []fsm.Op{create("a"), op}}, "test")),
			"ProposeInTerm": second(leader.ProposeInTerm(t.Context(), leader.Term(), op, "test")),
			"ProposeEach":   each[0],
		} {
			if !errors.Is(err, fsm.ErrVersion) {
				t.Errorf("%s: error = %v, want ErrVersion", name, err)
			}
		}
		if got := leader.Figures().LastIndex; got != before {
			t.Errorf("the log grew from %d to %d entries", before, got)
		}
	})
}

func TestOpIsNotRefusedForTheVersionOfAClusterThatIsStarting(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := clustertest.Empty(t).Add()
		if r, err := n.Propose(t.Context(), fsm.DropGrant{}, "test"); r.Index == 0 || errors.Is(err, fsm.ErrVersion) {
			t.Errorf("index = %d, error = %v, want the op to be applied", r.Index, err)
		}
	})
}
