package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// AutoRemove says when a leader removes nodes by itself. The zero value is never.
type AutoRemove struct {
	// After is how long a node has to be silent, seen from one leader; 0: nodes
	// are never removed.
	After time.Duration
	// Min is how many voters are left at the least, 3 if zero. Nodes without
	// a vote are removed whatever it says.
	Min int
}

// removeDead removes nodes that have been silent for long, while this node is
// the leader. A new leader counts anew, so one that was itself cut off removes
// nobody for it. A removal that would leave no live majority is refused like
// one by hand.
func (h *half) removeDead(ctx context.Context) {
	limit := h.n.cfg.AutoRemove
	if limit.After <= 0 {
		return
	}
	heard := map[string]time.Time{}
	for wake.After(ctx, min(limit.After/4, time.Second)) {
		if role := h.roleChanged.Next(); !h.leads() {
			clear(heard)
			wake.On(ctx, role)
			continue
		}
		servers := h.servers()
		live := h.n.askAround(ctx, slices.DeleteFunc(serverIDs(servers), h.trans.Follows))
		now := time.Now()
		for _, s := range servers {
			id := string(s.ID)
			if _, online := live[id]; online || h.trans.Follows(id) || heard[id].IsZero() {
				heard[id] = now
				continue
			}
			if now.Sub(heard[id]) >= limit.After && (s.Suffrage != raft.Voter || len(h.voters()) > limit.Min) {
				h.removeSilent(ctx, id, now.Sub(heard[id]))
				break // the next look begins with who is left
			}
		}
	}
}

func (h *half) removeSilent(ctx context.Context, id string, silent time.Duration) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	h.n.log.Warn("removing an unreachable node", "node", id, "silent", silent.Round(time.Second))
	if _, err := h.n.remove(ctx, h.n.id, removeRequest{ID: id, From: "node " + h.n.id + " by itself, as " + id + " was silent"}); err != nil {
		h.n.log.Warn("cannot remove the unreachable node", "node", id, "error", err)
	}
}
