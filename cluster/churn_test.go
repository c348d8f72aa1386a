package cluster_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

var (
	deadNonVoters = flag.Int("throwaways", soakSize(10, 40), "how many nodes TestDeadNonVotersDoNotSlowChanges kills")
	massRestarts  = flag.Int("restarts", soakSize(5, 20), "how often TestClusterRecoversFromRepeatedPowerLoss restarts all nodes")
)

// onMemory returns an option that gives a node an in-memory disk, and adds that disk to the disks parameter.
func onMemory(disks map[string]*clustertest.Disk) func(*cluster.Config) {
	return func(cfg *cluster.Config) {
		disk := &clustertest.Disk{Delay: func() time.Duration { return 2 * time.Millisecond }}
		disks[cfg.ID] = disk
		cfg.Backend = disk.Open
	}
}

// Of three concurrent removals only two succeed, because the third would leave no live majority.
func TestConcurrentRemovalsKeepAQuorum(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 5, onMemory(map[string]*clustertest.Disk{}))
		leader := c.Leader()
		others := without(c.Nodes, leader)
		others[3].Kill()
		errs := make([]error, 3)
		var asking sync.WaitGroup
		for i, n := range others[:3] {
			asking.Go(func() {
				if i == 0 {
					errs[i] = n.Leave(t.Context(), "test")
					return
				}
				_, errs[i] = leader.Remove(t.Context(), n.Name, false, "test")
			})
		}
		asking.Wait()
		went := 0
		for i, err := range errs {
			var r *cluster.Refused
			switch {
			case err == nil:
				went++
			case errors.As(err, &r) && r.Code == cluster.CodeQuorum:
			default:
				t.Errorf("removal %d: %v", i, err)
			}
		}
		if went != 2 {
			t.Errorf("successful removals = %d (%v), want 2", went, errs)
		}
		if got := leader.View().Voters(); got != 5-went {
			t.Errorf("%d voters, want %d", got, 5-went)
		}
		mustPropose(t, leader, create("a"))
	})
}

// A promotion that races with the joiner's removal must not add it again.
func TestJoinerRemovedDuringPromotionStaysRemoved(t *testing.T) {
	bubble(t, func(t *testing.T) {
		slow := atomic.Bool{} // slow writes widen the race between the two changes
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			disk := &clustertest.Disk{Delay: func() time.Duration {
				if slow.Load() {
					return 700 * time.Millisecond
				}
				return 2 * time.Millisecond
			}}
			cfg.Backend = disk.Open
		})
		voters := c.Nodes[:3:3]
		leader := c.Leader()
		c.Add(func(cfg *cluster.Config) { cfg.ID = "joiner" }, onMemory(map[string]*clustertest.Disk{}))
		waitFor(c, "the joiner", func() bool {
			return slices.ContainsFunc(leader.View().Servers, func(s fsm.Server) bool { return s.ID == "joiner" })
		})
		slow.Store(true)
		if _, err := leader.Remove(t.Context(), "joiner", false, "test"); err != nil {
			t.Fatal(err)
		}
		slow.Store(false)
		time.Sleep(5 * time.Second) // time for a late promotion
		for _, n := range voters {
			if s := n.View().Servers; len(s) != 3 {
				t.Errorf("%s still lists the removed node: %v", n.Name, s)
			}
		}
	})
}

// Two nodes join while two others, one of them the leader, leave.
func TestConcurrentJoinsAndLeavesSucceed(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 5, onMemory(map[string]*clustertest.Disk{}))
		for round := range 3 {
			leader := c.Leader()
			gone := without(c.Nodes, leader)[0]
			var changing sync.WaitGroup
			for _, n := range []*clustertest.Node{leader, gone} {
				changing.Go(func() {
					if err := n.Leave(t.Context(), "test"); err != nil {
						t.Errorf("Leave of %s: %v", n.Name, err)
					}
				})
			}
			for _, id := range []string{"a", "b"} {
				c.Add(func(cfg *cluster.Config) { cfg.ID = id + fmt.Sprint(round) }, onMemory(map[string]*clustertest.Disk{}))
			}
			changing.Wait()
			for _, n := range []*clustertest.Node{leader, gone} {
				n.Stop()
				c.Nodes = without(c.Nodes, n)
			}
			c.WaitReady()
			c.WaitVoters(5)
			mustPropose(t, c.Nodes[0], create(leader.Name+gone.Name))
		}
		waitTopics(c, 3)
	})
}

// Many dead non-voters neither block nor slow down changes, and can be removed.
func TestDeadNonVotersDoNotSlowChanges(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, onMemory(map[string]*clustertest.Disk{}))
		voters := c.Nodes[:3:3]
		change := func(name string) time.Duration {
			began := time.Now()
			mustPropose(t, voters[1], create(name))
			return time.Since(began)
		}
		before := change("before")
		var dead []string
		for i := range *deadNonVoters {
			n := c.Add(func(cfg *cluster.Config) { cfg.ID, cfg.NonVoter = fmt.Sprintf("short%d", i), true }, onMemory(map[string]*clustertest.Disk{}))
			began := time.Now()
			c.WaitReady()
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("join %d took %v", i, took)
			}
			n.Kill()
			c.Nodes = voters
			dead = append(dead, n.Name)
		}
		term := c.Leader().Term()
		if took := change("beside the dead"); took > 2*before+20*time.Millisecond {
			t.Errorf("a change takes %v with %d dead members, want about %v as without them", took, len(dead), before)
		}
		time.Sleep(time.Minute)
		if got := c.Leader().Term(); got != term {
			t.Errorf("term = %d, want %d", got, term)
		}
		for _, id := range dead {
			if _, err := voters[2].Remove(t.Context(), id, false, "test"); err != nil {
				t.Errorf("remove %s: %v", id, err)
			}
		}
		c.Wait("all to be gone", func() error {
			for _, n := range voters {
				if v := n.View(); len(v.Servers) != 3 || len(v.Members) != 3 {
					return fmt.Errorf("%s sees %d servers, %d members", n.Name, len(v.Servers), len(v.Members))
				}
			}
			return nil
		})
	})
}

// All five nodes lose power repeatedly, sometimes while starting. After each restart, gossip soon reports all of them
// as alive again.
func TestClusterRecoversFromRepeatedPowerLoss(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		disks := map[string]*clustertest.Disk{}
		c := clustertest.New(t, 5, onMemory(disks))
		for round := range *massRestarts {
			for _, n := range c.Nodes {
				n.PowerOff(disks[n.Name])
			}
			startAll(c.Nodes...)
			if round%4 == 3 { // cut the power again before an election
				time.Sleep(time.Duration(round) * 50 * time.Millisecond)
				continue
			}
			began := time.Now()
			c.WaitReady()
			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("round %d: it took too long (%v) until all nodes were ready", round, took)
			}
			waitGossipSees(c, 5, c.Nodes...)
			if took := time.Since(began); took > 30*time.Second {
				t.Errorf("round %d: it took too long (%v) until gossip reported all nodes alive", round, took)
			}
			mustPropose(t, c.Nodes[round%5], create(fmt.Sprint(round)))
		}
		c.WaitReady()
		c.WaitVoters(5)
		waitGossipSees(c, 5, c.Nodes...)
		waitTopics(c, *massRestarts-*massRestarts/4)
	})
}

// A node that is removed while it is isolated cannot make changes, learns of its removal when it is back, and causes no
// election.
func TestNodeRemovedWhileIsolatedLearnsOfIt(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 4, onMemory(map[string]*clustertest.Disk{}))
		for _, kind := range []string{"leader", "follower"} {
			away := c.Leader()
			if kind == "follower" {
				away = c.Follower()
			}
			rest := without(c.Nodes, away)
			c.Network.Isolate(away.Name, c.Names()...)
			c.Wait("another leader", func() error {
				if id := rest[0].LeaderID(); id == "" || id == away.Name {
					return fmt.Errorf("%q leads", id)
				}
				return nil
			})
			if _, err := rest[0].Remove(t.Context(), away.Name, false, "test"); err != nil {
				t.Fatalf("%s: %v", kind, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if _, err := away.Propose(ctx, create("never"), "test"); err == nil {
				t.Errorf("the removed %s made a change", kind)
			}
			cancel()
			term := rest[0].Term()
			c.Network.HealAll()
			waitRemoved(c, away)
			time.Sleep(time.Minute)
			if got := rest[0].Term(); got != term {
				t.Errorf("the removed %s caused an election: term = %d, want %d", kind, got, term)
			}
			away.Stop()
			c.Nodes = rest
			c.WaitReady()
			mustPropose(t, rest[0], create("after "+kind))
		}
		waitTopics(c, 2)
	})
}

// Nodes that join as voters and then die never destroy the quorum of the three original nodes. A joining node has to
// wait, and is promoted once the dead nodes are removed.
func TestShortLivedVotersDoNotDestroyTheQuorum(t *testing.T) {
	bubble(t, func(t *testing.T) {
		disks := onMemory(map[string]*clustertest.Disk{})
		c := clustertest.New(t, 3, disks)
		for range 5 {
			n := c.Add(disks)
			c.Wait("a joiner", n.Ready)
			time.Sleep(time.Second) // time for its promotion
			n.Kill()
			time.Sleep(time.Second) // time for the leader to notice that it is down
			mustPropose(t, c.Nodes[0], create("after "+n.Name))
		}
		dead := c.Names()[3:]
		c.Wait("one that stays", c.Add(disks).Ready)
		for _, id := range dead {
			if _, err := c.Nodes[0].Remove(t.Context(), id, false, "test"); err != nil {
				t.Fatalf("remove %s: %v", id, err)
			}
		}
		c.WaitVoters(4)
	})
}

// One node is isolated and two are killed, one of which is removed and returns empty. No acknowledged change is lost.
func TestReplacingNodesDuringFaultsLosesNoChange(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		disks := onMemory(map[string]*clustertest.Disk{})
		c := clustertest.New(t, 5, disks)
		var acknowledged []string
		tries := 0
		write := func(n *clustertest.Node) error {
			tries++
			name := fmt.Sprint("t", tries)
			_, err := n.Propose(t.Context(), create(name), "test")
			if err == nil {
				acknowledged = append(acknowledged, name)
			}
			return err
		}
		for round := range 3 {
			cut, back, replaced, stays := c.Nodes[round], c.Nodes[round+1], c.Nodes[round+2], c.Nodes[(round+3)%5]
			c.Network.Isolate(cut.Name, c.Names()...)
			c.Wait("a change beside a cut", func() error { return write(stays) })
			clustertest.Kill(back, replaced)
			if write(stays) == nil || write(cut) == nil {
				t.Fatal("a change was acknowledged without a majority")
			}
			back.Start()
			c.Wait("a change by three of five", func() error { return write(back) })
			if _, err := stays.Remove(t.Context(), replaced.Name, true, "test"); err != nil {
				t.Fatal(err)
			}
			c.Network.HealAll()
			replaced.Config.DataDir = t.TempDir()
			disks(&replaced.Config)
			replaced.Restart(stays.Address)
			c.Wait("a change at the newcomer", func() error { return write(replaced) })
			c.WaitReady()
			c.WaitVoters(5)
		}
		for _, n := range c.Nodes {
			v, err := n.Read(t.Context())
			must(t, err)
			for _, name := range acknowledged {
				if v.Graph.Topic(name) == nil {
					t.Errorf("%s lacks topic %s", n.Name, name)
				}
			}
		}
	})
}
