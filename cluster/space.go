package cluster

import (
	"context"
	"fmt"
	"time"

	"floe/cluster/internal/storage"
	"floe/cluster/wake"
)

// noRoom is room of this node in words for who asks it: while it alone is
// full the others go on.
func (n *Node) noRoom() (why error, elsewhere bool) {
	why = n.space.Room()
	if why == nil || len(n.voters()) < 2 {
		return why, false
	}
	return fmt.Errorf("%w; until then use another node that has disk space", why), true
}

// idleSpacePoll is how often a healthy node measures free space while it writes
// nothing. No event tells when other programs fill the disk.
const idleSpacePoll = 5 * time.Second

// watchSpace looks, until ctx ends, how much space is left. A leader that has
// no room, or stopped applying, hands over to a node that is better off, as
// long as there is one.
func (n *Node) watchSpace(ctx context.Context) {
	var tried time.Time
	for wake.After(ctx, storage.SpacePoll) {
		troubled := n.troubled.Next()
		n.space.Measure()
		full := n.space.Full.Load()
		if full {
			why, _ := n.noRoom()
			n.problems.set("space", why.Error())
		} else {
			n.problems.set("space", "")
		}
		if !full && n.state.Halted() == nil {
			wake.After(ctx, idleSpacePoll, troubled, n.space.Filled)
			continue
		}
		n.troubled.Fire()
		if h := n.half.Load(); h != nil && h.leads() && time.Since(tried) > time.Second {
			tried = time.Now()
			h.yieldLead(ctx)
		}
	}
}

// yieldLead gives leadership to a node with room that applies.
func (h *half) yieldLead(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, h.n.cfg.Timing.askTime()+2*h.n.cfg.Timing.Election)
	defer cancel()
	best, err := h.successor(ctx)
	if err != nil || best.Full || best.Halted {
		return
	}
	if err := h.transferTo(ctx, best.ID); err != nil {
		h.n.log.Info("leadership transfer failed", "reason", err)
	}
}

// checkRoom refuses a change where this node, or so many followers that no
// majority is left, have no room for it.
func (h *half) checkRoom(size int) error {
	if err := h.n.space.Admit(size); err != nil {
		return refused(CodeNoSpace, "node %s: %v", h.n.id, err)
	}
	voters, without, why := 0, 0, ""
	for _, id := range h.voters() {
		voters++
		if text := h.trans.WithoutRoom(id); text != "" {
			without++
			why = fmt.Sprintf("node %s: %s", id, text)
		}
	}
	if 2*(voters-without) <= voters {
		return refused(CodeNoSpace, "%d of %d voters have no disk space for changes; %s", without, voters, why)
	}
	return nil
}
