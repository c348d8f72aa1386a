package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// If gossip fails while Raft works, or the reverse, no node is removed or demoted, even with auto-removal. Afterwards
// all nodes consider each other alive again.
func TestGossipFailureDoesNotChangeMembership(t *testing.T) {
	needs.Time(t)
	for _, test := range []struct {
		name  string
		cut   func(*clustertest.Cluster)
		alive int // how many nodes each one considers alive during the fault; 0 if that varies
		works bool
	}{
		{"half of gossip is lost", loseHalfOfGossip, 0, true},
		{"no gossip", func(c *clustertest.Cluster) { cutAll(c, clustertest.Gossip) }, 1, true},
		{"no Raft", func(c *clustertest.Cluster) { cutAll(c, clustertest.Raft) }, 3, false},
	} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.AutoRemove = cluster.AutoRemove{After: 20 * time.Second, Min: 1} })
			waitGossipSees(c, 3, c.Nodes...)
			leader, term, servers := c.Leader(), c.Leader().Term(), c.Nodes[0].View().Servers
			test.cut(c)
			time.Sleep(soakSize(30*time.Second, time.Minute))
			if test.alive > 0 {
				waitGossipSees(c, test.alive, c.Nodes...)
			}
			for i, n := range c.Nodes {
				_, err := n.Propose(t.Context(), create(fmt.Sprint("meanwhile", i)), "test")
				if (err == nil) != test.works {
					t.Errorf("%s: a change through %s: %v", test.name, n.Name, err)
				}
			}
			time.Sleep(soakSize(15*time.Second, time.Minute))
			if now := c.Nodes[0].Term(); test.works && (now != term || !leader.IsLeader()) {
				t.Errorf("%s: term %d with leader %s, was %d with %s", test.name, now, c.Nodes[0].LeaderID(), term, leader.Name)
			}
			c.Network.HealAll()
			c.WaitReady()
			waitGossipSees(c, 3, c.Nodes...)
			for i, n := range c.Nodes {
				mustPropose(t, n, create(fmt.Sprint("after", i)))
				if got := n.View().Servers; !slices.Equal(got, servers) {
					t.Errorf("%s: %s sees %v, before it was %v", test.name, n.Name, got, servers)
				}
			}
		})
	}
}

func cutAll(c *clustertest.Cluster, layer clustertest.Layer) {
	for _, from := range c.Names() {
		for _, to := range c.Names() {
			if from != to {
				c.Network.Cut(from, to, layer)
			}
		}
	}
}

func loseHalfOfGossip(c *clustertest.Cluster) {
	var mu sync.Mutex
	chance := rand.New(rand.NewPCG(1, 4))
	c.Network.Lose(clustertest.Gossip, func() bool {
		mu.Lock()
		defer mu.Unlock()
		return chance.IntN(2) == 0
	})
}

// A follower that returns after a minute of isolation causes no election.
func TestReturningFollowerForcesNoElection(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		others, term := without(c.Nodes, leader), leader.Term()
		for round := range soakSize(2, 10) {
			away := others[round%2]
			c.Network.Isolate(away.Name, c.Names()...)
			for i := range 4 {
				mustPropose(t, leader, create(fmt.Sprintf("%d-%d", round, i)))
				time.Sleep(15 * time.Second)
			}
			c.Network.HealAll()
			c.WaitReady()
			waitTopics(c, 4*(round+1))
			for _, n := range c.Nodes {
				if n.Term() != term || n.LeaderID() != leader.Name {
					t.Fatalf("round %d: %s is in term %d with leader %s; it was %d with %s", round, n.Name, n.Term(), n.LeaderID(), term, leader.Name)
				}
			}
		}
	})
}

// If the leader's response is lost after it accepted a change, the calling node retries, and the change is applied
// once.
func TestChangeIsRetriedAfterALostResponse(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var slow sync.Mutex // guards delay
		delay := 2 * time.Millisecond
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			disk := &clustertest.Disk{Delay: func() time.Duration {
				slow.Lock()
				defer slow.Unlock()
				return delay
			}}
			cfg.Backend = disk.Open
		})
		leader, caller := c.Leader(), c.Follower()
		slow.Lock()
		delay = 200 * time.Millisecond
		slow.Unlock()
		type answer struct {
			index uint64
			err   error
		}
		done := make(chan answer, 1)
		go func() {
			r, err := caller.Propose(t.Context(), create("a"), "test")
			done <- answer{r.Index, err}
		}()
		time.Sleep(100 * time.Millisecond) // the entry is being written
		c.Network.Cut(caller.Name, leader.Name, clustertest.Calls)
		waitFor(c, "the change", func() bool { return leader.View().Graph.Topic("a") != nil })
		made := leader.View().Index
		time.Sleep(300 * time.Millisecond)
		select {
		case a := <-done:
			t.Fatalf("Propose returned although the response was lost: %+v", a)
		default:
		}
		c.Network.HealAll()
		if a := <-done; a.err != nil || a.index == 0 || a.index > made {
			t.Errorf("Propose = index %d, %v; want the first attempt's result, at or before index %d", a.index, a.err, made)
		}
		waitTopics(c, 1)
	})
}
