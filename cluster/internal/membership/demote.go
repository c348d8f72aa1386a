package membership

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

// With automatic removal, a dead voter's vote passes to its replacement long before the removal. The dead node stays a
// member, and is promoted like a joining node if it returns. See "Replacing voters" in ../../DESIGN.md.

// surplusAfter is how long a voter must be silent before demoteSurplus takes its vote.
const surplusAfter = 2 * time.Second

func (l *Leader) movesVotes() bool { return l.MoveVotes && l.View().Version >= fsm.Version7 }

// demoteSurplus demotes a dead voter whose replacement has been promoted before it died. That shows in an even number of
// voters, of which one fewer tolerate just as many failures.
func (l *Leader) demoteSurplus(ctx context.Context, minVoters int) {
	if !l.movesVotes() || !l.tryLock() {
		return
	}
	defer l.unlock()
	if voters := len(l.Raft.Servers().Voters()); voters%2 == 0 && voters > minVoters {
		l.demoteOneDead(ctx)
	}
}

// demoteOneDead takes the vote of one voter that responds neither to Raft nor to a poll. It returns false if there is
// such a voter, but it may still vote. The caller holds the lock.
func (l *Leader) demoteOneDead(ctx context.Context) (ok bool) {
	voters := l.Raft.Servers().Voters()
	live := l.Peers.Poll(ctx, voters...)
	for _, id := range voters {
		_, responds := live[id]
		replicates := l.Followers.Follows(id) && !l.Followers.Lost(id)
		if responds || replicates {
			continue
		}
		err := l.checkQuorum(RemoveRequest{ID: id}, live)
		if err == nil {
			err = l.Raft.Reconfigure(ctx, raft.DemoteVoter, raft.ServerAddress(id))
		}
		if err != nil {
			l.Log.Warn("unreachable voter not demoted", "node", id, "error", err)
			return false
		}
		l.Log.Info("unreachable voter demoted; it gets its vote back if it returns", "node", id)
		break
	}
	return true
}
