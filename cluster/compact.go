package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/compaction"
	"floe/cluster/wake"
)

// compactLog takes a snapshot whenever the log costs more than one.
func (h *half) compactLog(ctx context.Context) {
	var policy compaction.Policy
	for {
		if !wake.After(ctx, lookCalm, h.replica.Grown, h.n.troubled.Next()) { // free space changes too
			return
		}
		log := h.replica.Meter.Cost()
		policy.SnapshotBytes, policy.FreeBytes = h.snapshotBytes(), h.n.space.Usable()
		if !policy.Due(log) || !h.replica.Current.Load() {
			wake.After(ctx, 10*time.Millisecond) // one look for many changes
			continue
		}
		began := time.Now()
		if err := h.compact(ctx, policy, log); err != nil { // Raft has logged it
			wake.After(ctx, max(lookLater, 10*time.Since(began)))
			wake.Signal(h.replica.Grown).Notify() // try again
			continue
		}
		policy.SnapshotTime = time.Since(began)
	}
}

// compact takes a snapshot, after which Raft cuts the log.
func (h *half) compact(ctx context.Context, policy compaction.Policy, log compaction.Cost) error {
	h.trailing.Store(policy.Trailing(log))
	if err := h.takeThreshold(); err != nil {
		return err
	}
	snapshots := 1
	if policy.Overgrown(log) {
		h.n.space.Reclaiming.Store(true)
		defer h.n.space.Reclaiming.Store(false)
		if h.disk.Snaps.Newest() > 0 {
			snapshots = 2 // the log is kept back to the older of two
		}
	}
	for range snapshots {
		if _, err := h.await(ctx, func() raft.Future { return h.raft.Snapshot() }); err != nil {
			return err
		}
	}
	return nil
}

// snapshotBytes returns the size of the newest snapshot, 0 if there is none.
func (h *half) snapshotBytes() int64 {
	if list, _ := h.disk.Snaps.List(); len(list) > 0 {
		return list[0].Size
	}
	return 0
}

// SetSnapshotThreshold changes how many entries make a snapshot worth while,
// until the node is closed. It is looked at every Config.SnapshotInterval.
func (n *Node) SetSnapshotThreshold(entries uint64) error {
	n.entries.Store(entries)
	if h := n.half.Load(); h != nil {
		return h.takeThreshold()
	}
	return nil // the next half starts with it
}

// takeThreshold has Raft go by the threshold of the node.
func (h *half) takeThreshold() error {
	return h.reload(func(c *raft.ReloadableConfig) {
		c.SnapshotThreshold = h.n.entries.Load()
		c.TrailingLogs = c.SnapshotThreshold
		if fit := h.trailing.Load(); fit > 0 {
			c.TrailingLogs = min(c.TrailingLogs, fit)
		}
	})
}

// compactLong takes a snapshot where the log is longer than the threshold. Raft looks
// one to two intervals after its start: the log of a node that starts more often than
// that would grow for ever, and every newcomer would have to take all of it.
func (h *half) compactLong(ctx context.Context) {
	for last := h.raft.LastIndex(); last >= h.disk.Snaps.Newest()+h.n.entries.Load(); {
		_, err := h.await(ctx, func() raft.Future { return h.raft.Snapshot() })
		if !errors.Is(err, raft.ErrNothingNewToSnapshot) { // another error: Raft said so, and tries again later
			return
		}
		if !wake.After(ctx, lookSoon) { // what this node replayed has not come through Raft yet
			return
		}
	}
}
