package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

func withoutVote(cfg *cluster.Config) { cfg.NonVoter = true }

// createVisible creates a topic, checks that all nodes have it when the call returns, and returns how long the call
// took.
func createVisible(t *testing.T, through *clustertest.Node, name string, nodes []*clustertest.Node) time.Duration {
	t.Helper()
	begun := time.Now()
	if _, err := through.Propose(t.Context(), create(name), "test"); err != nil {
		t.Errorf("create %s through %s: %v", name, through.Name, err)
	}
	for _, n := range nodes {
		if n.View().Graph.Topic(name) == nil {
			t.Errorf("%s lacks %s, which %s has acknowledged", n.Name, name, through.Name)
		}
	}
	return time.Since(begun)
}

func TestAcknowledgedChangeIsOnEveryNode(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		c.Add(withoutVote)
		c.WaitReady()
		const write = 5 * time.Millisecond
		disks[c.Follower().Name].slow.Store(int64(write))
		for _, n := range c.Nodes {
			if took := createVisible(t, n, n.Name, c.Nodes); took > 3*write {
				t.Errorf("a change through %s waited for a timer: %v", n.Name, took)
			}
		}
		var clients sync.WaitGroup
		for client := range 32 {
			clients.Go(func() {
				for i := range 5 {
					if took := createVisible(t, c.Nodes[client%4], fmt.Sprint(client, "-", i), c.Nodes); took > 8*write {
						t.Errorf("concurrent changes were not batched: %v", took)
					}
				}
			})
		}
		clients.Wait()
		for i := range 3 {
			must(t, c.Leader().Transfer(t.Context(), "", "test"))
			createVisible(t, c.Nodes[i], fmt.Sprint("transfer", i), c.Nodes)
		}
	})
}

func TestUnhealthyFollowerDelaysOneChange(t *testing.T) {
	needs.Time(t)
	type fault func(*testing.T, *clustertest.Cluster, *clustertest.Node, *disk) (repair func())
	for name, inject := range map[string]fault{
		"killed": func(_ *testing.T, _ *clustertest.Cluster, n *clustertest.Node, _ *disk) func() {
			n.Kill()
			return n.Start
		},
		"silent": func(_ *testing.T, c *clustertest.Cluster, n *clustertest.Node, _ *disk) func() {
			return n.HoldAnswers()
		},
		"hung disk": func(t *testing.T, _ *clustertest.Cluster, _ *clustertest.Node, d *disk) func() { return d.hang(t) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, disks := faultyCluster(t, 3)
				leader, bad := c.Leader(), c.Follower()
				repair := inject(t, c, bad, disks[bad.Name])
				for i := range 20 {
					took := createVisible(t, leader, fmt.Sprint(i), without(c.Nodes, bad))
					if took > time.Second || i > 0 && took > 0 {
						t.Errorf("change %d took %v", i, took)
					}
					time.Sleep(500 * time.Millisecond)
				}
				repair()
				c.WaitReady()
				waitTopics(c, 20)
				virtual.Wait() // for the follower's confirmation to reach the leader; no time passes
				disks[bad.Name].slow.Store(int64(5 * time.Millisecond))
				createVisible(t, leader, "repaired", c.Nodes)
			})
		})
	}
}

func TestUnresponsiveFollowerDoesNotUseUpTheDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		defer c.Follower().HoldAnswers()()
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if _, err := c.Leader().Propose(ctx, create("a"), "test"); err != nil {
			t.Error(err)
		}
	})
}
