package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/compaction"
)

// compactLog takes a snapshot whenever the log costs more than one.
func (h *half) compactLog(ctx context.Context) {
	var policy compaction.Policy
	for {
		select {
		case <-h.replica.grown:
		case <-time.After(lookLater): // free space changes, and a snapshot may have failed
		case <-ctx.Done():
			return
		}
		log := h.replica.meter.Cost()
		policy.SnapshotBytes, policy.FreeBytes = h.snapshotBytes(), h.n.space.usable()
		if !policy.Due(log) || !h.replica.current.Load() {
			pause(ctx, 10*time.Millisecond) // one look for many changes
			continue
		}
		began := time.Now()
		if err := h.compact(ctx, policy, log); err != nil { // Raft has logged it
			pause(ctx, max(lookLater, 10*time.Since(began)))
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
		h.n.space.reclaiming.Store(true)
		defer h.n.space.reclaiming.Store(false)
		if h.disk.snaps.Newest() > 0 {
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
	if list, _ := h.disk.snaps.List(); len(list) > 0 {
		return list[0].Size
	}
	return 0
}
