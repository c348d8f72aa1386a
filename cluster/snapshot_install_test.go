package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/cluster/logstore/faulty"
)

// proposeMany sends a node the given number of changes at once, and ignores their outcome.
func proposeMany(ctx context.Context, n *cluster.Node, prefix string, count int) {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() { _, _ = n.Propose(ctx, create(fmt.Sprint(prefix, i)), "test") })
	}
	all.Wait()
}

// installCounter is a log writer that counts installed snapshots. It sleeps for each one, so that a node that installs
// snapshots in an endless loop does not freeze the virtual clock.
type installCounter struct {
	hclog.Logger
	count atomic.Int64
}

func (l *installCounter) Named(string) hclog.Logger { return l }

func (l *installCounter) Info(message string, _ ...any) {
	if message == "Installed remote snapshot" {
		l.count.Add(1)
		time.Sleep(100 * time.Millisecond)
	}
}

// orphanEntries leaves uncommitted entries on the leader, and on a non-voter if there is one, and stops both. The other
// nodes then take snapshots that end before the last of those entries. The cluster has 48 topics afterwards.
func orphanEntries(t *testing.T, withNonVoter bool) (c *clustertest.Cluster, stopped []*clustertest.Node) {
	small := func(cfg *cluster.Config) { cfg.SnapshotThreshold, cfg.SnapshotInterval = 16, time.Second }
	c = clustertest.New(t, 3, small)
	stopped = []*clustertest.Node{c.Leader()}
	followers := without(c.Nodes, stopped[0])
	if withNonVoter {
		stopped = append(stopped, c.Add(small, withoutVote))
		c.WaitReady()
	}
	clustertest.Kill(followers...)
	proposeMany(t.Context(), stopped[0].Node, "orphan", 120)
	clustertest.Kill(stopped...)
	startAll(followers...)
	for i := range 48 {
		mustPropose(t, c.Leader(), create(fmt.Sprint(i)))
		if i%16 == 15 {
			time.Sleep(3 * time.Second)
		}
	}
	must(t, c.Leader().Transfer(t.Context(), "", "test")) // a new term stops the gate from resending old entries
	return c, stopped
}

func TestOneSnapshotReplacesUncommittedEntriesBeyondIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, stopped := orphanEntries(t, true)
		var logs []*installCounter
		for _, n := range stopped {
			logs = append(logs, &installCounter{Logger: hclog.NewNullLogger()})
			n.Config.Log = logs[len(logs)-1]
			n.Start()
		}
		time.Sleep(10 * time.Second)
		without(without(c.Nodes[:3], stopped[0]), c.Leader())[0].Stop()
		createVisible(t, c.Leader(), "by two voters", stopped)
		waitTopics(c, 49)
		for i, n := range stopped {
			if got := logs[i].count.Load(); got != 1 || n.Ready() != nil {
				t.Errorf("%s: installed %d snapshots, want 1; ready: %v", n.Name, got, n.Ready())
			}
		}
	})
}

// The disk fails at the deletion of the log, which follows the snapshot, or at the first append after that.
func TestSnapshotInstallResumesAfterACrash(t *testing.T) {
	for _, failing := range []string{faulty.DeleteRange, faulty.StoreLogs} {
		t.Run(failing, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, stopped := orphanEntries(t, false)
				n := stopped[0]
				n.Config.Log = &installCounter{Logger: hclog.NewNullLogger()}
				var failed atomic.Bool
				var running atomic.Pointer[cluster.Node]
				n.Config.Backend = faulty.Wrap(logstore.OpenBolt, func(op string) error {
					if node := running.Load(); op == failing && node != nil && node.View().Graph.Len() > 0 {
						failed.Store(true)
						return errors.New("power lost")
					}
					return nil
				})
				c.Network.Isolate(n.Name, c.Names()...)
				n.Start()
				running.Store(n.Node)
				c.Network.HealAll()
				time.Sleep(3 * time.Second)
				mustPropose(t, c.Leader(), create("after the snapshot"))
				time.Sleep(time.Second)
				n.Kill()
				if !failed.Load() || n.View().Graph.Len() == 0 {
					t.Fatal("the disk did not fail after a snapshot")
				}
				n.Config.Backend = nil
				n.Start()
				c.WaitReady()
				without(without(c.Nodes, n), c.Leader())[0].Stop()
				mustPropose(t, n, create("by two voters"))
				waitTopics(c, 50)
			})
		})
	}
}
