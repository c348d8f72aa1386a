package membership

import (
	"context"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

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
		if err := l.promoteAway(ctx, member); err != nil {
			l.Log.Warn("unreachable node not promoted", "node", s.ID, "error", err)
			return
		}
		l.Log.Info("unreachable node promoted in place of a removed voter", "node", s.ID)
		return
	}
}

// promoteAway promotes an unreachable member. It may be gone for good, so its record first gets a mark, with which its
// vote hinders no removal. A node that returns replaces its record, and so clears the mark.
func (l *Leader) promoteAway(ctx context.Context, member fsm.Member) error {
	member.Away = true
	if _, err := l.Propose(ctx, fsm.SetMember{Member: member}, "node "+l.ID); err != nil {
		return err
	}
	return l.Raft.Reconfigure(ctx, raft.AddVoter, raftAddress(l.View(), member))
}

// isAway reports whether a member has been away since returnVote promoted it.
func (l *Leader) isAway(id string) bool {
	member, _ := l.View().Member(id)
	return member.Away
}

// withdrawUnusedVote undoes returnVote for one member that is still away. The caller holds the lock.
func (l *Leader) withdrawUnusedVote(ctx context.Context, live map[string]discovery.Hello) {
	for _, id := range l.Raft.Servers().Voters() {
		if _, responds := live[id]; !responds && l.isAway(id) {
			l.demote(ctx, id, live)
			return
		}
	}
}
