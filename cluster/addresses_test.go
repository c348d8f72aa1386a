package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

const serviceName = "floe.test:7400"

// takesAtMost fails the test if an action takes more virtual time than limit.
func takesAtMost(t *testing.T, limit time.Duration, what string, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took > limit {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

func TestJoinNameResolvesToAllItsAddresses(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		c.Network.SetName(serviceName)
		for range 3 {
			c.Add(func(cfg *cluster.Config) { cfg.Join, cfg.BootstrapExpect = []string{serviceName}, 3 })
		}
		waitProblem(c, c.Nodes[0], "cannot be resolved")
		c.Network.SetName(serviceName, c.Nodes[0].Address, c.Nodes[1].Address, c.Nodes[1].Address)
		waitProblem(c, c.Nodes[0], "2 of the 3 nodes")
		c.Network.SetName(serviceName, c.Addresses()...)
		c.WaitReady()
		c.WaitVoters(3)

		c.Stop()
		for _, n := range c.Nodes {
			c.Network.Silence(n.Address)
			n.Restart(serviceName)
		}
		time.Sleep(3 * time.Second) // the name still has the old addresses
		c.Network.SetName(serviceName, c.Addresses()...)
		c.WaitReady()

		c.Network.Silence("10.0.0.0:7400")
		late := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.WaitReady()
		c.Network.SetName(serviceName, append(c.Addresses(), "10.0.0.0:7400")...)
		must(t, late.Join(t.Context(), serviceName, "test"))
		c.WaitVoters(4)
	})
}

func TestUnresponsiveAddressesDelayNeitherJoinNorStop(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 5, func(cfg *cluster.Config) { cfg.Timing = cluster.WAN })
		all := c.Addresses()
		for _, n := range c.Nodes[:2] {
			n.Stop()
			c.Network.Silence(n.Address)
		}
		time.Sleep(15 * time.Second)
		c.WaitReady()
		takesAtMost(t, 900*time.Millisecond, "the join", func() {
			c.Add(func(cfg *cluster.Config) { cfg.Join, cfg.Timing, cfg.NonVoter = all, cluster.WAN, true })
			c.WaitReady()
		})
		takesAtMost(t, 1500*time.Millisecond, "the stop of the new node", c.Nodes[5].Stop)
		leader := c.Leader()
		leader.StopBy(time.Now().Add(500 * time.Millisecond))
		takesAtMost(t, 500*time.Millisecond, "the stop of the leader", leader.Stop)
	})
}

func TestFormerMembersAreForgotten(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 4)
		away, gone := c.Nodes[2], c.Nodes[3]
		away.Stop() // it will restart with an outdated member list
		must(t, gone.Leave(t.Context(), "test"))
		gone.Stop()
		away.Start()
		c.WaitReady()
		time.Sleep(time.Second)
		c.Network.Silence(gone.Address)
		c.Add()
		c.WaitReady()
		c.Leader().Kill()
		time.Sleep(35 * time.Second)
		if n := c.Network.Attempts(gone.Address); n > 0 {
			t.Errorf("attempts to reach the node that left = %d, want 0", n)
		}
		for _, n := range c.Nodes {
			if _, known := n.PeerAddress(gone.Name); known && n.Running() {
				t.Errorf("%s still knows the address of the node that left", n.Name)
			}
		}
	})
}

func TestAdvertisedNamesFollowDNS(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := planBootstrap(t)
		for _, n := range c.Nodes {
			n.Advertise = n.Name + "." + serviceName
			c.Network.SetName(n.Advertise)
			n.Start()
		}
		waitProblem(c, c.Nodes[0], "gossip is not running: the name n1.")
		publish := func() {
			for _, n := range c.Nodes {
				c.Network.SetName(n.Advertise, n.Address)
			}
			c.WaitReady()
			time.Sleep(20 * time.Second) // gossip would give up on a wrong address
			waitGossipSees(c, 3, c.Nodes...)
			for _, n := range c.Nodes {
				if got, _ := c.Leader().PeerAddress(n.Name); got != n.Advertise || len(n.Problems()) > 0 {
					t.Errorf("address of %s = %s, want its DNS name and no problems; problems = %v", n.Name, got, n.Problems())
				}
			}
		}
		publish()
		clustertest.Kill(c.Nodes...)
		for _, n := range c.Nodes {
			n.Restart(n.Advertise)
		}
		time.Sleep(5 * time.Second) // the names still have the old addresses
		publish()
	})
}

// A node that takes over a dead voter's address does not count towards the quorum, serves no call meant for that voter,
// and keeps its own state.
func TestNodeAtADeadVotersAddressDoesNotCountForQuorum(t *testing.T) {
	needs.Time(t)
	for name, successor := range map[string]func(cfg *cluster.Config, dead string){
		"a new member":                  func(cfg *cluster.Config, _ string) { cfg.NonVoter = true },
		"a node of another cluster":     func(cfg *cluster.Config, _ string) { cfg.Join = nil },
		"a namesake in another cluster": func(cfg *cluster.Config, dead string) { cfg.Join, cfg.ID = nil, dead },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				disks := onMemory(map[string]*clustertest.Disk{})
				c := clustertest.New(t, 3, disks)
				leader := c.Leader()
				mustPropose(t, leader, create("before"))
				dead := without(c.Nodes, leader)
				dead[0].Kill()
				n := c.Plan(func(cfg *cluster.Config) { successor(cfg, dead[0].Name) }, disks)
				n.Address = dead[0].Address
				n.Start()
				n.Handle("who", func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
				c.Wait("the successor of the address", n.Ready)
				time.Sleep(10 * time.Second) // Raft tries the address many times
				if _, err := leader.Call(t.Context(), dead[0].Name, "who", nil); err == nil {
					t.Error("a call to the dead node was answered")
				}
				dead[1].Kill()
				if _, err := leader.Propose(t.Context(), create("alone"), "test"); err == nil {
					t.Error("a change was acknowledged with one voter of three")
				}
				if n.Config.Join == nil && (!n.IsLeader() || n.View().UserChanges > 0) {
					t.Errorf("node of the other cluster: IsLeader = %v, changes = %d; want it unaffected", n.IsLeader(), n.View().UserChanges)
				}
			})
		})
	}
}

func TestJoinReconnectsNodesThatHaveAllMoved(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		const advice = "run `floe join MEMBER --addr "
		c := clustertest.New(t, 5)
		c.Add(func(cfg *cluster.Config) { cfg.NonVoter = true })
		c.WaitReady()
		mustPropose(t, c.Leader(), create("kept"))
		waitTopics(c, 1)
		c.Stop()
		first, second := c.Nodes[0], c.Nodes[1]
		first.Start()
		waitProblem(c, first, "1 of 5 voters")
		if problems := fmt.Sprint(first.Problems()); strings.Contains(problems, advice) {
			t.Errorf("a node at its old address reports %s", problems)
		}
		first.Stop()

		for _, n := range c.Nodes {
			n.Restart()
		}
		waitProblem(c, first, advice)
		if _, err := first.Propose(t.Context(), create("refused"), "test"); !strings.Contains(fmt.Sprint(err), advice) {
			t.Errorf("a change: %v, want the advice to join", err)
		}
		wantJoin := func(n, through *clustertest.Node, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := n.Join(ctx, through.Address, "test"); !errors.Is(err, want) {
				t.Fatalf("join of %s through %s: %v, want %v", n.Name, through.Name, err, want)
			}
		}
		already := &cluster.Refused{Code: cluster.CodeAlready}
		wantJoin(first, first, already)
		stranger := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.Wait("another cluster", stranger.Ready)
		wantJoin(first, stranger, &cluster.Refused{Code: cluster.CodeOtherCluster})
		stranger.Stop()

		wantJoin(second, first, context.DeadlineExceeded) // two are no majority
		wantJoin(c.Nodes[2], first, nil)
		follower := first
		if first.IsLeader() {
			follower = second
		}
		for _, n := range c.Nodes[3:6] {
			wantJoin(n, follower, nil)
		}
		c.WaitReady()
		waitTopics(c, 1)
		time.Sleep(5 * time.Second) // for the new member records
		wantJoin(second, first, already)
	})
}

func TestMovedNodeRefusesToJoinAnotherCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		c.Stop()
		moved := c.Nodes[0]
		moved.Restart()
		waitProblem(c, moved, "run `floe join MEMBER --addr ")
		stranger := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.Wait("another cluster", stranger.Ready)

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := moved.Join(ctx, stranger.Address, "test"); !errors.Is(err, &cluster.Refused{Code: cluster.CodeOtherCluster}) {
			t.Errorf("Join = %v, want the refusal of another cluster", err)
		}
	})
}
