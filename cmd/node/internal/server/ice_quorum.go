package server

import (
	"context"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// iceQuorumWait is how long an Ice call waits for a majority of the nodes, in place of icebox. IceStorm has no limit.
const iceQuorumWait = 5 * time.Minute

// iceGroup returns the cluster as the Ice adapter sees it.
func (n *Node) iceGroup() audited {
	group := n.audited()
	if n.options.IceBox {
		group.propose = func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
			return n.cluster.ProposeWhile(ctx, op, from, n.icePatience())
		}
	}
	return group
}

// awaitIceQuorum waits for a leader, for as long as a change would.
func (n *Node) awaitIceQuorum(ctx context.Context) {
	for patient := n.icePatience(); ; {
		changed := n.cluster.LeaderChanged()
		if n.cluster.LeaderID() != "" || !patient() || !wake.After(ctx, time.Second, changed) {
			return
		}
	}
}

// icePatience returns a function that reports whether a call that begins now should keep waiting for a quorum. It
// should not if its client is better served by another node, or if there is no other node to wait for.
func (n *Node) icePatience() func() bool {
	deadline := time.Now().Add(iceQuorumWait)
	return func() bool {
		return n.options.IceBox && time.Now().Before(deadline) && len(n.cluster.View().Servers) > 1 &&
			!n.stopping.Load() && !n.cluster.Draining() && !n.isRemoved() && n.cluster.Impaired() == nil
	}
}
