package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

// catchUpLimit is how long a node may take to catch up after a cut is healed, including the time to reconnect.
const catchUpLimit = time.Second

// However long a node was isolated, it soon catches up, by entries or a snapshot, and is not ready until then.
func TestFollowerCatchesUpSoonAfterAPartitionHeals(t *testing.T) {
	needs.Time(t)
	for name, threshold := range map[string]uint64{"entries": 0, "snapshot": 10} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 3, func(cfg *cluster.Config) {
					if threshold > 0 {
						cfg.SnapshotThreshold, cfg.SnapshotInterval = threshold, time.Second
					}
				})
				for _, cut := range []time.Duration{300 * time.Millisecond, 3 * time.Second, time.Minute} {
					checkCut(t, c, cut)
				}
			})
		})
	}
}

// checkCut isolates a follower while changes are made, and checks its readiness and state afterwards.
func checkCut(t *testing.T, c *clustertest.Cluster, cut time.Duration) {
	t.Helper()
	leader, away := c.Leader(), c.Follower()
	c.Network.Isolate(away.Name, c.Names()...)
	last := ""
	for i, begun := 0, time.Now(); time.Since(begun) < cut; i++ {
		last = fmt.Sprintf("%v-%d", cut, i)
		mustPropose(t, leader, create(last))
		time.Sleep(cut / 50)
	}
	c.Network.HealAll()
	healed := time.Now()
	has := func() bool { return away.View().Graph.Topic(last) != nil }
	c.Wait("the node to catch up", func() error {
		// The follower may not have noticed a short cut.
		if err := away.Ready(); err == nil && !has() && cut > catchUpLimit {
			t.Fatalf("cut of %v: the follower was ready %v after the heal, but lacks the changes made meanwhile", cut, time.Since(healed))
		}
		if !has() {
			return fmt.Errorf("%s is at %d", away.Name, away.View().Index)
		}
		return nil
	})
	if took := time.Since(healed); took > catchUpLimit {
		t.Errorf("after a cut of %v it took %v to catch up", cut, took)
	}
	c.WaitReady()
	if took := time.Since(healed); took > 2*catchUpLimit {
		t.Errorf("after a cut of %v it took %v to be ready", cut, took)
	}
}

// The follower receives its leader's heartbeats, but its disk is full and it accepts no entries.
func TestFollowerThatLacksChangesIsNotReady(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 3)
		leader, full := c.Leader(), c.Follower()
		spaces[full.Name].free.Store(0)
		waitProblem(c, full, "no space")
		if err := full.Ready(); err == nil || !strings.Contains(err.Error(), "no space") {
			t.Errorf("Ready = %v, want no space even while it lacks nothing", err)
		}
		mustPropose(t, leader, create("a"))
		time.Sleep(2 * time.Second)
		for range 30 {
			if err := full.Ready(); err == nil || !strings.Contains(err.Error(), "no space") {
				t.Fatalf("Ready = %v, want no space", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		spaces[full.Name].free.Store(plenty)
		roomy := time.Now()
		c.WaitReady()
		if full.View().Graph.Topic("a") == nil {
			t.Error("the follower is ready, but still lacks the change")
		}
		if took := time.Since(roomy); took > 2*catchUpLimit {
			t.Errorf("it took %v to catch up once there was disk space", took)
		}
	})
}

// The follower receives its leader's heartbeats, but an entry takes long to arrive.
func TestFollowerThatWaitsForAnEntryIsNotReady(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, slow := c.Leader(), c.Follower()
		c.Network.Throttle(slow.Name, 40_000)
		stage(t, leader, 1, 400<<10)
		time.Sleep(2 * time.Second)
		for range 30 {
			if err := slow.Ready(); err == nil || !strings.Contains(err.Error(), "catching up with leader "+leader.Name+": it ") {
				t.Fatalf("Ready = %v, want an error that the node is catching up", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		c.WaitReady()
	})
}

// stage proposes count changes of the given size, whose data stays in the state.
func stage(t *testing.T, n *clustertest.Node, count, size int) {
	t.Helper()
	for i := range count {
		mustPropose(t, n, fsm.StageRestore{Restore: 1, Part: i, Data: make([]byte, size)})
	}
}

func TestFollowerCatchesUpOverASlowLink(t *testing.T) {
	needs.Time(t)
	const rate = 50_000
	for name, tc := range map[string]struct {
		count, size int
		threshold   uint64
	}{
		"many entries":    {15, 100_000, 0},
		"one large entry": {1, 1_500_000, 0},
		"snapshot":        {15, 100_000, 4},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 3, func(cfg *cluster.Config) {
					cfg.SnapshotThreshold, cfg.SnapshotInterval = tc.threshold, time.Second
				})
				leader, slow := c.Leader(), c.Follower()
				_, term := leader.Reign()
				slow.Stop()
				stage(t, leader, tc.count, tc.size)
				time.Sleep(3 * time.Second) // time to take a snapshot
				mustPropose(t, leader, create("last"))
				c.Network.Throttle(slow.Name, rate)
				slow.Start()
				time.Sleep(time.Duration(tc.count*tc.size) * time.Second / rate * 5 / 4)
				if got, want := slow.View().Digest(), leader.View().Digest(); got != want {
					t.Fatalf("the slow follower is at index %d, want %d", slow.View().Index, leader.View().Index)
				}
				if _, now := leader.Reign(); now != term {
					t.Errorf("term = %d, want %d", now, term)
				}
			})
		})
	}
}

// A follower whose responses are lost repeatedly still catches up. Raft's pipeline, which could block forever and
// bypasses the gate, is not used.
func TestLostResponsesDoNotStallReplication(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			disk := &clustertest.Disk{Delay: func() time.Duration { return 2 * time.Millisecond }}
			cfg.Backend = disk.Open
		})
		leader, unheard := c.Leader(), c.Follower()
		if err := leader.Pipeline(unheard.Name); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
			t.Errorf("opening a pipeline = %v, want not supported", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for writer := range 4 {
			writers.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					_, err := leader.Propose(ctx, create(fmt.Sprintf("w%d-%d", writer, i)), "test")
					if err != nil && ctx.Err() == nil {
						t.Errorf("Propose while one follower's responses are lost: %v", err)
					}
					time.Sleep(40 * time.Millisecond)
				}
			})
		}
		for range 4 {
			c.Network.LoseAnswers(leader.Name, unheard.Name)
			lost := leader.View().Index
			began := time.Now()
			time.Sleep(2500 * time.Millisecond) // the request's timeout and the next attempt
			if got := unheard.View().Index; got <= lost {
				t.Fatalf("%v after a response was lost, %s is at index %d, want more than %d", time.Since(began), unheard.Name, got, lost)
			}
		}
		cancel()
		writers.Wait()
		if got := c.Leader(); got != leader {
			t.Errorf("the leader changed to %s", got.Name)
		}
		waitStored(c, mustPropose(t, leader, create("last")).Index)
	})
}
