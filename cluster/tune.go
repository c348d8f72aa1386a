package cluster

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
)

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

// reload changes some of what Raft can change while it runs; the rest stays.
func (h *half) reload(change func(*raft.ReloadableConfig)) error {
	h.tuning.Lock()
	defer h.tuning.Unlock()
	c := h.raft.ReloadableConfig()
	change(&c)
	return h.raft.ReloadConfig(c)
}

// compactLong takes a snapshot where the log is longer than the threshold. Raft looks
// one to two intervals after its start: the log of a node that starts more often than
// that would grow for ever, and every newcomer would have to take all of it.
func (h *half) compactLong(ctx context.Context) {
	for last := h.raft.LastIndex(); last >= h.disk.snaps.Newest()+h.n.entries.Load(); {
		_, err := h.await(ctx, func() raft.Future { return h.raft.Snapshot() })
		if !errors.Is(err, raft.ErrNothingNewToSnapshot) { // another error: Raft said so, and tries again later
			return
		}
		if !pause(ctx, lookSoon) { // what this node replayed has not come through Raft yet
			return
		}
	}
}
