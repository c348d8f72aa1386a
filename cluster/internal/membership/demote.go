package membership

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
)

// With automatic removal, a dead voter's vote passes to its replacement long before the removal. Without it, a dead voter
// is demoted only when that saves the quorum. The dead node stays a member, and is promoted like a joining node if it
// returns. See "Replacing voters" in ../../DESIGN.md.

// surplusAfter is how long a voter must be silent before demoteSurplus takes its vote.
const surplusAfter = 2 * time.Second

// demoteSurplus demotes a dead voter whose replacement has been promoted before it died. That shows in an even number of
// voters, of which one fewer tolerate just as many failures.
func (l *Leader) demoteSurplus(ctx context.Context, minVoters int) {
	if !l.MoveVotes || !l.tryLock() {
		return
	}
	defer l.unlock()
	if voters := len(l.Raft.Servers().Voters()); voters%2 == 0 && voters > minVoters {
		l.demoteOneDead(ctx)
	}
}

// demotionHelpsStop reports whether demoting another voter would lower the quorum that must remain when a node stops.
func (l *Leader) demotionHelpsStop(id string) bool {
	servers := l.Raft.Servers()
	voters := len(servers.Voters())
	return servers.IsVoter(id) && voters > 2 && voters%2 == 0
}

// prepareStop demotes a dead voter if only half of the voters would remain without the node that is about to stop.
// They are then a majority.
func (l *Leader) prepareStop(ctx context.Context, id string) error {
	if err := l.lock(ctx); err != nil {
		return err
	}
	defer l.unlock()
	if !l.demotionHelpsStop(id) {
		return nil
	}
	others := l.Raft.Servers().Without(id).Voters()
	if remaining := len(l.Peers.Poll(ctx, others...)); 2*remaining == len(others)+1 {
		l.demoteOneDead(ctx)
	}
	return nil
}

// demoteOneDead takes the vote of one voter that responds neither to Raft nor to a poll. It returns false if there is
// such a voter, but it may still vote. The caller holds the lock.
func (l *Leader) demoteOneDead(ctx context.Context) (ok bool) {
	voters := l.Raft.Servers().Voters()
	live := l.Peers.Poll(ctx, voters...)
	for _, id := range voters {
		if _, responds := live[id]; !responds && !l.replicates(id) {
			return l.demote(ctx, id, live)
		}
	}
	return true
}

// demote takes the vote of an unreachable node if a quorum remains. The caller holds the lock.
func (l *Leader) demote(ctx context.Context, id string, live map[string]discovery.Hello) (ok bool) {
	err := l.checkQuorum(RemoveRequest{ID: id}, live)
	if err == nil {
		err = l.Raft.Reconfigure(ctx, raft.DemoteVoter, raft.ServerAddress(id))
	}
	if err != nil {
		l.Log.Warn("unreachable voter not demoted", "node", id, "error", err)
		return false
	}
	l.Log.Info("unreachable voter demoted; it gets its vote back if it returns", "node", id)
	return true
}

func (l *Leader) replicates(id string) bool { return l.Followers.Follows(id) && !l.Followers.Lost(id) }
