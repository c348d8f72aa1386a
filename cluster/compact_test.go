package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

// The test writes 15 MB of log entries while the state stays at 250 kB. The number of entries is far below the snapshot
// threshold, so only the limit in bytes can trigger a snapshot.
func TestLogIsLimitedInBytes(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		const entries, size = 60, 250_000
		c := clustertest.New(t, 3)
		leader, away := c.Leader(), c.Follower()
		away.Stop()
		for i := range entries {
			mustPropose(t, leader, fsm.StageRestore{Restore: uint64(i + 1), Data: make([]byte, size)})
			time.Sleep(20 * time.Millisecond)
		}
		mustPropose(t, leader, create("last"))
		away.Start()
		waitTopics(c, 1)
		c.Stop()
		for _, n := range c.Nodes {
			store, err := logstore.Open(n.Config.DataDir, logstore.Config{})
			must(t, err)
			last, err := store.LastIndex()
			bytes := 0
			for i := range last {
				var l raft.Log
				if store.GetLog(i+1, &l) == nil {
					bytes += len(l.Data)
				}
			}
			if err := errors.Join(err, store.Close()); err != nil || bytes > 5<<20 {
				t.Errorf("%s keeps %d bytes of entries: %v", n.Name, bytes, err)
			}
			n.Start()
		}
		waitTopics(c, 1)
	})
}

// The log has taken all space down to the reserve, and only a snapshot can free it.
func TestLogThatFilledTheDiskIsCompacted(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 1)
		n := c.Nodes[0]
		for i := range 15 {
			mustPropose(t, n, fsm.StageRestore{Restore: uint64(i + 1), Data: make([]byte, 100_000)})
		}
		if at := n.Figures().SnapshotIndex; at != 0 {
			t.Fatalf("snapshot at index %d, want none while there is space", at)
		}
		spaces[n.Name].free.Store(3 << 20)
		waitProblem(c, n, "no space")
		time.Sleep(3 * time.Second)
		if n.Figures().SnapshotIndex == 0 {
			t.Error("no snapshot was taken")
		}
	})
}

// Only the node whose threshold is lowered takes a snapshot.
func TestThresholdChangesWhileTheNodeRuns(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.SnapshotInterval = 100 * time.Millisecond })
		createTopics(t, c.Nodes[0], 20)
		time.Sleep(10 * time.Second) // the threshold is checked many times
		for _, n := range c.Nodes {
			if at := n.Figures().SnapshotIndex; at != 0 {
				t.Fatalf("%s has a snapshot at index %d, want none below the threshold %d", n.Name, at, cluster.DefaultSnapshotThreshold)
			}
		}
		changed, other := c.Leader(), c.Follower()
		must(t, changed.SetSnapshotThreshold(5))
		waitFor(c, "a snapshot", func() bool { return changed.Figures().SnapshotIndex != 0 })
		if at := other.Figures().SnapshotIndex; at != 0 {
			t.Errorf("%s has a snapshot at %d, although its threshold is unchanged", other.Name, at)
		}
		waitTopics(c, 20)
	})
}

// No node runs long enough for Raft's periodic check of the threshold, so each must take a snapshot when it starts.
func TestLogOfANodeThatRestartsOftenStaysShort(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.SnapshotThreshold, cfg.SnapshotInterval = 40, time.Hour })
		createTopics(t, c.Nodes[0], 50)
		waitTopics(c, 50)
		for _, n := range c.Nodes {
			if at := n.Figures().SnapshotIndex; at != 0 {
				t.Fatalf("%s has a snapshot at %d before its restart", n.Name, at)
			}
			n.Stop()
			n.Start()
			c.WaitReady()
			waitFor(c, "a snapshot of "+n.Name, func() bool { return n.Figures().SnapshotIndex != 0 })
		}
		waitTopics(c, 50)
	})
}
