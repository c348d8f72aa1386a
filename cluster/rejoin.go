package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"floe/cluster/wake"
)

// removePredecessor removes, as the leader, the member whose id a node without
// data wants back. The node has to meet the conditions of any join first.
func (h *half) removePredecessor(ctx context.Context, r joinRequest) error {
	if err := cmp.Or(h.n.checkKeys(r), h.checkToken(r)); err != nil {
		return err
	}
	_, err := h.n.remove(ctx, h.n.id, removeRequest{ID: r.ID, From: r.asker(h.n.View()) + ", which lost its data", replaced: true})
	return err
}

// checkReplaceable refuses to replace a member that still answers, or one whose
// removal would leave no majority of healthy voters.
func (h *half) checkReplaceable(r removeRequest, live map[string]nodeInfo) error {
	if _, answers := live[r.ID]; answers || !h.trans.Lost(r.ID) {
		return refused(CodeDuplicate, "node %s is a member, which still answers", r.ID)
	}
	healthy := maps.Clone(live)
	maps.DeleteFunc(healthy, func(_ string, info nodeInfo) bool {
		return info.Halted || info.Full || info.Role == roleOutOfService
	})
	return h.checkQuorum(r, healthy)
}

// tryRejoin asks the cluster that this node was in, and no other, to take it again.
func (n *Node) tryRejoin(ctx context.Context) (done bool, err error) {
	accepted, err := n.requestEntry(ctx, 0)
	if err != nil {
		n.problems.set("join", "cannot rejoin the cluster yet: "+err.Error())
		return false, nil
	}
	return true, n.adopt(accepted)
}

// predatesJoin reports whether the local log ends before this incarnation joined.
// A configuration in it that gives this id a vote then means a predecessor.
func (n *Node) predatesJoin() bool {
	incarnation := incarnationOf(n.Identity())
	if m, _ := n.View().Member(n.id); m.Incarnation == incarnation {
		return false
	}
	last, err := n.reach()
	return err != nil || last+1 < incarnation>>incarnationBits
}

// never is an election timeout that does not expire.
const never = 100_000 * time.Hour

// holdElections stops Raft's election timer if this node catches up through a
// time when its predecessor was the only voter. It would otherwise elect itself
// without sending a request that the gate could refuse.
func (h *half) holdElections(ctx context.Context) {
	timeout := h.n.cfg.Timing.Election
	for changed := h.n.Changed(); h.n.predatesJoin(); changed = h.n.Changed() {
		if slices.Equal(h.voters(), []string{h.n.id}) {
			h.setElectionTimeout(never)
		} else {
			h.setElectionTimeout(timeout)
		}
		if !wake.After(ctx, timeout/4, changed) {
			return
		}
	}
	if h.raft.ReloadableConfig().ElectionTimeout == never {
		h.setElectionTimeout(timeout)
	}
}
