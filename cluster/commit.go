package cluster

import (
	"context"
	"time"

	"floe/cluster/wake"
)

// commitDelay is how long saveCommits waits for the next append to carry the
// commit index to disk. An index is stored within twice this time.
const commitDelay = 400 * time.Millisecond

// saveCommits stores the applied index, with or without a leader, so that a
// node that restarts alone serves what it served before. Under a steady stream
// of changes it writes nothing.
func (h *half) saveCommits(ctx context.Context) {
	for {
		changed := h.n.Changed()
		index := h.n.View().Index
		if !wake.After(ctx, commitDelay) {
			return
		}
		// After a snapshot from the leader, the log may hold other entries at that index.
		if index > h.disk.Snaps.Newest() {
			_ = h.disk.Store.SaveCommitIndex(index) // the store reports a failure through its health
		}
		if !wake.On(ctx, changed) {
			return
		}
	}
}
