package cluster_test

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

// stage appends count entries of a size, which stay in the state.
func stage(t *testing.T, n *clustertest.Node, count, size int) {
	t.Helper()
	for i := range count {
		mustPropose(t, n, fsm.StageRestore{Restore: 1, Part: i, Data: make([]byte, size)})
	}
}

// Times are virtual.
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
				time.Sleep(3 * time.Second) // for the snapshot
				mustPropose(t, leader, create("last"))
				c.Network.Throttle(slow.Name, rate)
				slow.Start()
				time.Sleep(time.Duration(tc.count*tc.size) * time.Second / rate * 5 / 4)
				if got, want := slow.View().Digest(), leader.View().Digest(); got != want {
					t.Fatalf("at index %d of %d", slow.View().Index, leader.View().Index)
				}
				if _, now := leader.Reign(); now != term {
					t.Errorf("term %d, was %d", now, term)
				}
			})
		})
	}
}
