package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// request sends JSON to a method of a node. The caller's id is taken from the JSON.
func request(t *testing.T, n *clustertest.Node, method, format string, args ...any) (string, error) {
	reply, err := n.Call(t.Context(), n.Name, method, fmt.Appendf(nil, format, args...))
	return string(reply), err
}

func TestClusterStaysAtTheVersionOfItsOldestVoter(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c, old := bootstrapWithOldVoter(t)
		c.WaitReady()
		leader := c.Leader()

		c.Network.Isolate(old.Name, leader.Name)
		time.Sleep(5 * time.Second)
		if got := leader.View().Version; got != fsm.OldestPeer {
			t.Fatalf("cluster version = %d, want it not raised while the old voter is unresponsive", got)
		}

		old.RewriteHello(func(*cluster.Hello) {})
		c.Network.HealAll()
		time.Sleep(5 * time.Second)
		if got := leader.View().Version; got != fsm.ProgramVersion {
			t.Errorf("cluster version after the upgrade = %d, want the newest", got)
		}
	})
}

func TestStatusNamesAMemberThatIsTooOld(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, old := c.Leader(), c.Follower()
		for supports, want := range map[uint32]int{fsm.OldestPeer - 1: 1, fsm.OldestPeer: 1, fsm.ProgramVersion: 0} {
			old.RewriteHello(func(h *cluster.Hello) { h.Supports, h.Program = supports, "v0.x" })
			got := leader.Status(t.Context()).Problems
			if len(got) != want || want == 1 && !strings.HasPrefix(got[0], "node "+old.Name+" runs floe v0.x, which is too old") {
				t.Errorf("beside version %d: %q", supports, got)
			}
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
			"an older version":    func(h *cluster.Hello) { h.Supports = fsm.ProgramVersion - 1 },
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

// bootstrapWithOldVoter returns a cluster of three voters, one of which claims to support only [fsm.OldestPeer].
func bootstrapWithOldVoter(t *testing.T) (c *clustertest.Cluster, old *clustertest.Node) {
	c = planBootstrap(t)
	old = c.Nodes[2]
	old.Start()
	old.RewriteHello(func(h *cluster.Hello) { h.Supports = fsm.OldestPeer })
	startAll(c.Nodes[1], c.Nodes[0])
	c.WaitVoters(3)
	return c, old
}

// idleAt returns a cluster whose replicas have a lower version. The leader raises it at the next change.
func idleAt(t *testing.T, version uint32) *clustertest.Cluster {
	c := clustertest.New(t, 3)
	c.WaitReady()
	time.Sleep(3 * time.Second) // for the leader's own commands
	virtual.Wait()
	for _, n := range c.Nodes {
		n.Replica().Version = version
	}
	return c
}

func TestOldStateIsNotServedUntilALeaderHasRaisedIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := idleAt(t, fsm.OldestServed-1)
		leader, follower := c.Leader(), c.Follower()
		for name, err := range map[string]error{
			"Read":          second(follower.Read(t.Context())),
			"Propose":       second(follower.Propose(t.Context(), create("a"), "test")),
			"ProposeInTerm": second(leader.ProposeInTerm(t.Context(), leader.Term(), create("a"), "test")),
		} {
			if !errors.As(err, new(*cluster.NoQuorum)) || !strings.Contains(err.Error(), fmt.Sprint("cluster version ", fsm.OldestServed-1)) {
				t.Errorf("%s: error = %v", name, err)
			}
		}

		// The next leader raises the version, although a voter is down. After a graceful stop, it could still reach that one.
		leader.Kill()
		time.Sleep(5 * time.Second)
		if view, err := follower.Read(t.Context()); err != nil || view.Version != fsm.OldestPeer {
			t.Fatalf("after an election: %+v, %v", view, err)
		}
		mustPropose(t, follower, create("a"))
	})
}

// A leader of the last release raises the version only once the record of each voter allows that.
func TestFollowerWithAnOldStateCanAnnounceItself(t *testing.T) {
	bubble(t, func(t *testing.T) {
		follower := idleAt(t, fsm.OldestServed-1).Follower()
		record, _ := follower.Replica().Member(follower.Name)
		mustPropose(t, follower, fsm.SetMember{Member: record})
	})
}

func TestFollowerNamesTheVoterThatHoldsAnOldStateBack(t *testing.T) {
	for name, row := range map[string]struct {
		leader, other uint32
		named         bool
	}{
		"the last release leads": {leader: fsm.OldestPeer, other: fsm.OldestPeer - 1, named: true},
		"this release leads":     {leader: fsm.ProgramVersion, other: fsm.OldestPeer - 1},
		"no voter is too old":    {leader: fsm.OldestPeer, other: fsm.OldestPeer},
	} {
		bubble(t, func(t *testing.T) {
			c := idleAt(t, fsm.OldestServed-1)
			leader, follower := c.Leader(), c.Follower()
			var other string
			for i, m := range follower.Replica().Members {
				switch m.ID {
				case follower.Name:
				case leader.Name:
					follower.Replica().Members[i].Supports = row.leader
				default:
					follower.Replica().Members[i].Supports = row.other
					other = m.ID
				}
			}
			follower.ForgetCaughtUp()

			for source, text := range map[string]string{
				"Problems": fmt.Sprint(follower.Problems()),
				"Ready":    fmt.Sprint(follower.Ready()),
				"Propose":  fmt.Sprint(second(follower.Propose(t.Context(), create("a"), "test"))),
			} {
				if strings.Contains(text, "floe remove "+other) != row.named || !strings.Contains(text, fmt.Sprint("version ", fsm.OldestServed-1)) {
					t.Errorf("%s: %s: %s", name, source, text)
				}
			}
		})
	}
}

func TestSpacedChangesMakeOneEntryEach(t *testing.T) {
	bubble(t, func(t *testing.T) {
		leader := idleAt(t, fsm.ProgramVersion).Leader()
		before := leader.Figures().LastIndex
		for _, name := range []string{"a", "b", "c", "d"} {
			mustPropose(t, leader, create(name))
			time.Sleep(3 * time.Second)
		}
		if got := leader.Figures().LastIndex - before; got != 4 {
			t.Errorf("four changes made %d entries", got)
		}
	})
}

func TestOpOfAHigherVersionNeverReachesTheLog(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := idleAt(t, fsm.OldestServed)
		leader := c.Leader()
		op := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Latest: true, Key: "id"}} // needs version 14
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
