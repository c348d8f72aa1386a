package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// Compactor takes a snapshot when the log is too large or too slow to replay, so that Raft can truncate the log. Raft's
// own trigger considers only the number of entries.
type Compactor struct {
	Raft      *raftnet.Raft
	Replica   *Replica
	Snapshots *logstore.Snapshots
	// Threshold is the number of entries after which Raft itself takes a snapshot.
	Threshold *atomic.Uint64
	// FreeBytes returns the disk space that the log may still use.
	FreeBytes func() int64
	// Reclaiming is set during a snapshot that frees much more space than it takes.
	Reclaiming *atomic.Bool

	trailing atomic.Uint64 // how many entries fit the log's budget in bytes; 0 if unknown
}

// Run takes a snapshot whenever the policy finds one due, until ctx is done. spaceChanged triggers another check.
func (c *Compactor) Run(ctx context.Context, spaceChanged *wake.Broadcast) {
	var p policy
	for wake.After(ctx, 30*time.Second, c.Replica.grown, spaceChanged.Next()) {
		log := c.Replica.meter.total()
		p.snapshotBytes, p.freeBytes = 0, c.FreeBytes()
		if list, _ := c.Snapshots.List(); len(list) > 0 {
			p.snapshotBytes = list[0].Size
		}
		if !p.due(log) || !c.Replica.current.Load() {
			wake.After(ctx, 10*time.Millisecond) // batches a burst of changes into one check
			continue
		}
		began := time.Now()
		if err := c.compact(ctx, p, log); err != nil { // Raft has logged it
			wake.After(ctx, max(2*time.Second, 10*time.Since(began)))
			c.Replica.grown.Notify() // retry
			continue
		}
		p.snapshotTime = time.Since(began)
	}
}

func (c *Compactor) compact(ctx context.Context, p policy, log cost) error {
	c.trailing.Store(p.trailing(log))
	if err := c.ApplyThreshold(); err != nil {
		return err
	}
	if p.overgrown(log) {
		c.Reclaiming.Store(true)
		defer c.Reclaiming.Store(false)
		if c.Snapshots.Newest() > 0 { // the log is kept back to the older of two snapshots, so replace both
			if err := c.snapshot(ctx); err != nil {
				return err
			}
		}
	}
	return c.snapshot(ctx)
}

func (c *Compactor) snapshot(ctx context.Context) error {
	_, err := c.Raft.Await(ctx, func() raft.Future { return c.Raft.Snapshot() })
	return err
}

// ApplyThreshold passes the current Threshold to Raft.
func (c *Compactor) ApplyThreshold() error {
	return c.Raft.Reload(func(config *raft.ReloadableConfig) {
		config.SnapshotThreshold = c.Threshold.Load()
		config.TrailingLogs = config.SnapshotThreshold
		if fit := c.trailing.Load(); fit > 0 {
			config.TrailingLogs = min(config.TrailingLogs, fit)
		}
	})
}

// CompactAtStart takes a snapshot if the log exceeds the threshold. Raft makes its first check one to two snapshot
// intervals after it starts. If a node restarted more often than that, its log would grow forever, and every new node
// would have to copy it.
func (c *Compactor) CompactAtStart(ctx context.Context) {
	for last := c.Raft.LastIndex(); last >= c.Snapshots.Newest()+c.Threshold.Load(); {
		// Retry on ErrNothingNewToSnapshot, which is returned until Raft has delivered the replayed entries again. Raft
		// logs any other error.
		err := c.snapshot(ctx)
		if !errors.Is(err, raft.ErrNothingNewToSnapshot) || !wake.After(ctx, 50*time.Millisecond) {
			return
		}
	}
}

const (
	// minBytes is the smallest log that triggers a snapshot, so that a small state is not written over and over. It
	// shrinks to minBytesTight as the disk fills up.
	minBytes      = 2 << 20
	minBytesTight = 128 << 10
	// minWork is the shortest replay time that triggers a snapshot.
	minWork = time.Second
)

// cost measures a range of log entries.
type cost struct {
	entries, bytes int64
	// work is the time that it took to apply them.
	work time.Duration
}

// meter adds up the cost of the entries after the newest snapshot. The zero value is ready for use, and it is safe for
// concurrent use.
type meter struct {
	mu  sync.Mutex
	sum cost
}

func (m *meter) add(c cost) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sum = cost{max(0, m.sum.entries+c.entries), max(0, m.sum.bytes+c.bytes), max(0, m.sum.work+c.work)}
}

func (m *meter) remove(c cost) { m.add(cost{-c.entries, -c.bytes, -c.work}) }

func (m *meter) total() cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sum
}

// policy decides when the log has grown enough, in bytes or in replay time, to be replaced by a snapshot.
type policy struct {
	// snapshotBytes and snapshotTime are those of the last snapshot, 0 if unknown.
	snapshotBytes int64
	snapshotTime  time.Duration
	// freeBytes is the disk space that the log may still use.
	freeBytes int64
}

// budget is how many bytes of entries may follow a snapshot.
func (p policy) budget() int64 {
	roomy := max(p.snapshotBytes, minBytes)
	tight := max(p.snapshotBytes/4, minBytesTight)
	return max(tight, min(roomy, p.freeBytes/8))
}

// due reports whether to take a snapshot.
func (p policy) due(log cost) bool {
	return log.bytes >= p.budget() || log.work >= max(minWork, 4*p.snapshotTime)
}

// overgrown reports whether the log is far over its budget, as after an upgrade from a release without these limits.
// Such a log is too large to keep as a fallback in case the newest snapshot is corrupt.
func (p policy) overgrown(log cost) bool { return log.bytes >= 8*p.budget() }

// trailing returns how many entries to keep for followers that lag: about what fits the budget, and at least one.
func (p policy) trailing(log cost) uint64 {
	return uint64(max(1, log.entries*p.budget()/max(1, log.bytes)))
}
