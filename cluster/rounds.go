package cluster

import "context"

// skipHeartbeatTimers saves the leader a wake-up per voter and round of heartbeats. After
// a heartbeat Raft sleeps for a random time before it hands the gate the next one, which
// the gate then holds until the next round. VerifyLeader has Raft hand it over at once.
// Its result proves nothing (see [raftnet.Reads]), and no heartbeat depends on the call.
func (h *half) skipHeartbeatTimers(ctx context.Context) {
	for {
		select {
		case <-h.trans.Rounds:
			verification := h.raft.VerifyLeader()
			h.bind(verification)
			_ = verification.Error() // one at a time: a full queue would block Raft's heartbeats
		case <-ctx.Done():
			return
		}
	}
}
