package server

import (
	"context"
	"time"

	"floe/cluster"
	"floe/cluster/wake"
	"floe/fsm"
)

// iceQuorumWait is how long an Ice call waits for a majority of the nodes, in place of icebox. IceStorm has no limit.
const iceQuorumWait = 5 * time.Minute

// iceQuorum makes Ice calls wait for a quorum, in place of icebox.
type iceQuorum struct {
	enabled bool
	cluster *cluster.Node
	// leaving reports whether the node is stopping, or is no longer a member.
	leaving func() bool
}

// propose proposes a change, and repeats that for as long as its client should wait.
func (q iceQuorum) propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	return q.cluster.ProposeWhile(ctx, op, from, q.patience())
}

// await waits for a leader, for as long as a change would.
func (q iceQuorum) await(ctx context.Context) {
	for patient := q.patience(); ; {
		changed := q.cluster.LeaderChanged()
		if q.cluster.LeaderID() != "" || !patient() || !wake.After(ctx, time.Second, changed) {
			return
		}
	}
}

// patience returns a function that reports whether a call that begins now should keep waiting for a quorum. It should
// not if its client is better served by another node, or if there is no other node to wait for.
func (q iceQuorum) patience() func() bool {
	deadline := time.Now().Add(iceQuorumWait)
	return func() bool {
		return q.enabled && time.Now().Before(deadline) && len(q.cluster.View().Servers) > 1 &&
			!q.leaving() && !q.cluster.Draining() && q.cluster.Impaired() == nil
	}
}
