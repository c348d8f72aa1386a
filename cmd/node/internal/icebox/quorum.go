package icebox

import (
	"context"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server"
	"floe/transport/standing"
)

// quorum makes Ice calls wait for a majority of the nodes, as they do in IceStorm.
type quorum struct{ *server.Parts }

// await waits for a leader, for as long as a change would.
func (q quorum) await(ctx context.Context) {
	for patient := q.patience(); ; {
		changed := q.Cluster.LeaderChanged()
		if q.Cluster.LeaderID() != "" || !patient() || !wake.After(ctx, time.Second, changed) {
			return
		}
	}
}

// patience returns a function that reports whether a call that begins now should keep waiting for a quorum. It should
// not if its client is better served by another node, or if there is no other node to wait for.
func (q quorum) patience() func() bool {
	deadline := time.Now().Add(server.IceQuorumWait)
	return func() bool {
		s := q.Standing.Now()
		keepsClients := s.Decide(standing.Connection) != standing.Refuse && s.Cause == nil
		return keepsClients && time.Now().Before(deadline) && len(q.Cluster.View().Servers) > 1
	}
}
