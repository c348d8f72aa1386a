package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// members returns the ids in a node's applied configuration.
func members(n *clustertest.Node) (ids []string) {
	for _, s := range n.View().Servers {
		ids = append(ids, s.ID)
	}
	return ids
}

func TestAutoRemoveRemovesDeadNodesDownToTheMinimum(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		const after = 20 * time.Second
		auto := func(cfg *cluster.Config) { cfg.AutoRemove = cluster.AutoRemove{After: after} }
		c := clustertest.New(t, 5, auto)
		spare := c.Add(auto, withoutVote)
		c.WaitReady()
		stay := c.Leader()

		gone := func(n *clustertest.Node) {
			t.Helper()
			n.Kill()
			died := time.Now()
			c.Wait("the removal of "+n.Name, func() error {
				if slices.Contains(members(stay), n.Name) {
					return fmt.Errorf("unexpected members: %v", members(stay))
				}
				return nil
			})
			// The leader may have last heard from the node one poll interval before it died.
			if took := time.Since(died); took < after-2*time.Second || took > 2*after {
				t.Errorf("%s was removed after %v, want soon after the auto-removal delay", n.Name, took)
			}
		}
		gone(spare)
		for range 2 {
			gone(c.Follower())
		}

		// The default minimum is three voters.
		last := c.Follower()
		last.Kill()
		time.Sleep(5 * after)
		if got := members(stay); len(got) != 3 || !slices.Contains(got, last.Name) {
			t.Errorf("unexpected members: %v", got)
		}
	})
}

// No node is removed if it returns in time, or if auto-removal is off.
func TestAutoRemoveKeepsNodesThatReturnInTime(t *testing.T) {
	needs.Time(t)
	const away = 10 * time.Second // one absence is shorter than the limit, and all together are longer
	for name, auto := range map[string]cluster.AutoRemove{"in time": {After: 2 * away}, "off": {}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 5, func(cfg *cluster.Config) { cfg.AutoRemove = auto })
				stay := c.Leader()
				for range 3 {
					n := c.Follower()
					n.Kill()
					time.Sleep(away)
					n.Restart()
					c.WaitReady()
					time.Sleep(5 * time.Second) // time for the leader to notice that the node is back
				}
				if got := members(stay); len(got) != 5 {
					t.Errorf("unexpected members: %v", got)
				}
			})
		})
	}
}
