package membership

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// returnedVote records that this leader promoted an unreachable member. That member may be gone for good, so its vote
// hinders no removal until it has replicated again. To another leader it is an ordinary voter.
type returnedVote struct {
	id string
	at time.Time
}

// returnVote gives an unreachable member its vote back if a removal has left an even number of voters. The quorum keeps
// its size, and that member can complete it when no leader is left to promote it. The caller holds the lock.
func (l *Leader) returnVote(ctx context.Context) {
	view, servers := l.View(), l.Raft.Servers()
	if view.Version < fsm.Version7 || len(servers.Voters())%2 == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.Timeout) // the node that asked may be gone by now
	defer cancel()
	for _, s := range servers {
		member, known := view.Member(s.ID)
		if s.Voter || !known || member.NonVoter || member.Supports < view.Version {
			continue
		}
		if _, responds := l.Peers.Poll(ctx, s.ID)[s.ID]; responds || l.replicates(s.ID) {
			return // it is promoted once it has caught up
		}
		if err := l.Raft.Reconfigure(ctx, raft.AddVoter, raftAddress(view, member)); err != nil {
			l.Log.Warn("unreachable node not promoted", "node", s.ID, "error", err)
			return
		}
		l.returned.Store(&returnedVote{s.ID, time.Now()})
		l.Log.Info("unreachable node promoted in place of a removed voter", "node", s.ID)
		return
	}
}

// unusedVote returns the member that has been away since returnVote promoted it, or "".
func (l *Leader) unusedVote() string {
	returned := l.returned.Load()
	if returned == nil || l.Followers.ReplicatedAfter(returned.id, returned.at) {
		return ""
	}
	return returned.id
}

// withdrawUnusedVote undoes returnVote if the member is still away. The caller holds the lock.
func (l *Leader) withdrawUnusedVote(ctx context.Context, live map[string]discovery.Hello) {
	id := l.unusedVote()
	if _, responds := live[id]; !responds && l.Raft.Servers().IsVoter(id) {
		l.demote(ctx, id, live)
	}
}
