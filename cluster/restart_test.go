package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
)

// A restarted node may lack the last changes. AwaitCurrent waits until it has caught up, or gives up if there is no
// leader.
func TestAwaitCurrentWaitsForALeaderOrGivesUp(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.WaitReady()
		for _, n := range c.Nodes {
			if err := n.AwaitCurrent(t.Context()); err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
		}
		clustertest.Kill(c.Nodes...)
		alone, other := c.Nodes[0], c.Nodes[1]
		alone.Start()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := alone.AwaitCurrent(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitCurrent without a quorum and with a 1 ms deadline = %v, want the context's error", err)
		}
		begun := time.Now()
		err := alone.AwaitCurrent(t.Context())
		if took := time.Since(begun); err == nil || took < 5*cluster.Fast.Election || took > 5*cluster.WAN.Election {
			t.Errorf("AwaitCurrent without a quorum = %v after %v, want it to give up in time", err, took)
		}
		fresh := c.Plan(func(cfg *cluster.Config) { cfg.Join = []string{"nobody:7400"} })
		fresh.Start()
		ctx, cancel = context.WithTimeout(t.Context(), time.Minute) // far beyond the limit for a member, checked above
		defer cancel()
		if err := fresh.AwaitCurrent(ctx); !errors.Is(err, context.DeadlineExceeded) || !fresh.Outside() || alone.Outside() {
			t.Errorf("in no cluster yet: %v, outside %v; alone: outside %v", err, fresh.Outside(), alone.Outside())
		}
		other.Start()
		for _, n := range []*clustertest.Node{alone, other} {
			if err := n.AwaitCurrent(t.Context()); err != nil {
				t.Errorf("%s, with a quorum: %v", n.Name, err)
			}
		}
	})
}

func TestStartingNodeWaitsUpToAMinuteWhileAPeerNamesALeader(t *testing.T) {
	for name, test := range map[string]struct {
		cutFor, atLeast, atMost time.Duration
		peersStopped, current   bool
	}{
		"the leader arrives late":  {cutFor: 15 * time.Second, atLeast: 15 * time.Second, atMost: 30 * time.Second, current: true},
		"the leader never arrives": {cutFor: time.Hour, atLeast: time.Minute, atMost: time.Minute},
		"the peers are stopped":    {cutFor: time.Hour, peersStopped: true, atMost: 3 * time.Second},
	} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Timing = cluster.LAN })
			c.WaitReady()
			n := c.Follower()
			n.Stop()
			for _, peer := range c.Nodes {
				c.Network.Cut(peer.Name, n.Name)
				if test.peersStopped {
					peer.Stop()
				}
			}
			n.Start()
			begun := time.Now()
			heal := time.AfterFunc(test.cutFor, c.Network.HealAll)
			defer heal.Stop()
			err := n.AwaitCurrentWhilePeersRun(t.Context())
			if took := time.Since(begun); (err == nil) != test.current || took < test.atLeast || took > test.atMost {
				t.Errorf("%s: got %v after %v", name, err, took)
			}
		})
	}
}

func TestAwaitCurrentGivesUpSoonAfterLosingTheLeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Timing = cluster.LAN })
		c.WaitReady()
		n := c.Follower()
		n.Stop()
		stage(t, c.Leader(), 3, 400<<10)
		c.Network.Throttle(n.Name, 100_000)
		n.Start()
		waitFor(c, "a leader", func() bool { return n.LeaderID() != "" })
		result := make(chan error, 1)
		go func() { result <- n.AwaitCurrent(t.Context()) }()
		election := cluster.LAN.Election
		time.Sleep(6 * election)
		if len(result) > 0 {
			t.Fatalf("AwaitCurrent = %v while the node catches up with a leader", <-result)
		}
		c.Network.Isolate(n.Name, c.Names()...)
		lost := time.Now()
		if err := <-result; err == nil || time.Since(lost) > 10*election {
			t.Errorf("AwaitCurrent = %v after %v, want an error within %v", err, time.Since(lost), 10*election)
		}
	})
}

// A node loses its peers right after a change, and loses power a second later.
func TestNodeThatRestartsAloneKeepsWhatItApplied(t *testing.T) {
	for role, pick := range map[string]func(*clustertest.Cluster) *clustertest.Node{
		"leader": (*clustertest.Cluster).Leader, "follower": (*clustertest.Cluster).Follower,
	} {
		t.Run(role, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				disks := map[string]*clustertest.Disk{}
				c := clustertest.New(t, 3, func(cfg *cluster.Config) {
					disk := &clustertest.Disk{Delay: func() time.Duration { return time.Millisecond }, Lands: func() bool { return false }}
					disks[cfg.ID], cfg.Backend = disk, disk.Open
				})
				n := pick(c)
				mustPropose(t, n, create("last"))
				c.Network.Isolate(n.Name, c.Names()...)
				time.Sleep(time.Second)
				n.PowerOff(disks[n.Name])
				n.Start()
				if n.View().Graph.Topic("last") == nil {
					t.Error("the topic is gone after the restart")
				}
			})
		})
	}
}

// The leader and a follower lose power the moment a change is acknowledged, and each restarts without the others.
func TestCriticalChangeSurvivesAnImmediatePowerCut(t *testing.T) {
	durable := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}
	token := fsm.SetToken{Token: fsm.Token{Name: "t", Role: fsm.RoleRead, Hash: fsm.HashToken("secret")}}
	for name, ops := range map[string][]fsm.Op{
		"policy":                  {durable},
		"link of a durable topic": {durable, create("a"), create("b"), fsm.Link{From: "a", To: "b"}},
		"new durable topic":       {durable, create("a")},
		"destroyed durable topic": {durable, create("a"), fsm.DestroyTopic{Name: "a"}},
		"link to a durable topic": {durable, create("a"), create("b"), fsm.Link{From: "b", To: "a"}},
		"cost of that link":       {durable, create("a"), create("b"), fsm.Link{From: "b", To: "a", Cost: 1}, fsm.Link{From: "b", To: "a", Cost: 2, Replace: true}},
		"access default":          {fsm.SetAccessDefault{Deny: true}},
		"revoked token":           {token, fsm.DropToken{Name: "t"}},
		"standby":                 {fsm.SetStandby{On: true}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				disks := map[string]*clustertest.Disk{}
				c := clustertest.New(t, 3, func(cfg *cluster.Config) {
					disk := &clustertest.Disk{Delay: func() time.Duration { return time.Millisecond }, Lands: func() bool { return false }}
					disks[cfg.ID], cfg.Backend = disk, disk.Open
				})
				nodes := []*clustertest.Node{c.Leader(), c.Follower()}
				var last fsm.Result
				for _, op := range ops {
					last = mustPropose(t, nodes[0], op)
				}
				for _, n := range nodes {
					c.Network.Isolate(n.Name, c.Names()...)
					n.PowerOff(disks[n.Name])
				}
				for _, n := range nodes {
					if n.Start(); n.View().Index < last.Index {
						t.Errorf("%s restarted at index %d, before the change at %d", n.Name, n.View().Index, last.Index)
					}
				}
			})
		})
	}
}
