package cluster

import (
	"context"
	"slices"
	"time"

	"floe/cluster/internal/storage"
	"floe/cluster/wake"
	"floe/fsm"
)

// This file stores the applied index as the commit index, so that a node that restarts without a leader serves the same
// state as before.

// commitDelay is how long saveCommitIndex waits before it writes. An append during that time stores the commit index
// anyway, which saves the write. Either way, an index is on disk within twice this delay.
const commitDelay = 400 * time.Millisecond

// saveCommitIndex stores the applied index in the background. Under a steady stream of changes it writes nothing.
func (ri *raftInstance) saveCommitIndex(ctx context.Context) {
	for {
		changed := ri.n.Changed()
		index := ri.n.state.View().Index
		if !wake.After(ctx, commitDelay) {
			return
		}
		markCommitted(ri.disk, index)
		if !wake.On(ctx, changed) {
			return
		}
	}
}

// saveCriticalChange stores the index of a view before the node serves it, if the node must never fall back behind it.
func (n *Node) saveCriticalChange(next *fsm.View) {
	if !n.replayed || !isCritical(n.state.View(), next) {
		return
	}
	if disk := n.dir.Disk(); disk != nil {
		markCommitted(disk, next.Index)
	}
}

// isCritical reports whether a node that forgot a change could break a guarantee: by acknowledging a durable event that
// a receiver will not get, by granting access that was withdrawn, by sending route tables in standby, or by
// not serving after a restart without a quorum, because its cluster version is too old.
func isCritical(old, next *fsm.View) bool {
	durable := func(p fsm.Policy) bool { return p.Durable }
	receivers := old.Graph != next.Graph && slices.ContainsFunc(next.Policies, durable) && next.AffectsDurableEvents(old)
	access := old.Grants != next.Grants || !sameSlice(old.Tokens, next.Tokens)
	return receivers || access || !sameSlice(old.Policies, next.Policies) ||
		old.Distribution.Standby != next.Distribution.Standby || old.Version != next.Version
}

func markCommitted(disk *storage.Disk, index uint64) {
	// If a snapshot from the leader covers the index, the log may hold stale entries up to it, which must not be marked
	// as committed.
	if index > disk.Snaps.Newest() {
		_ = disk.Store.SaveCommitIndex(index) // the store reports a failure through its health
	}
}
