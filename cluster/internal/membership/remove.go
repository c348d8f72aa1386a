package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

// RemoveRequest asks the leader to remove a node.
type RemoveRequest struct {
	ID    string `json:"id"`
	Force bool   `json:"force,omitempty"`
	Leave bool   `json:"leave,omitempty"` // the node itself is the caller
	From  string `json:"from,omitempty"`
	// Incarnation, unless it is 0, keeps a late or repeated request from removing a node that has since joined again.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Unplanned is set if the node leaves only because it was told to stop.
	Unplanned bool `json:"unplanned,omitempty"`

	replace   bool // a new node with the same id is waiting to join; see checkReplaceable
	automatic bool // the node is removed only because it does not respond
}

// drop returns the op that deletes the node's record.
func (r RemoveRequest) drop() fsm.DropMember {
	return fsm.DropMember{ID: r.ID, Unplanned: r.Unplanned || r.replace || r.automatic}
}

// Removal is the reply to a RemoveRequest. See cluster.Removal.
type Removal struct {
	Online bool `json:"online"`
	Voter  bool `json:"voter"`
}

func (l *Leader) remove(ctx context.Context, r RemoveRequest) (Removal, error) {
	if !l.Raft.Leads() {
		return Removal{}, rpc.ErrNotLeader
	}
	// Without the lock, two concurrent removals could each count the other's node toward the remaining quorum, and a
	// concurrent promotion could add the removed node again.
	if err := l.lock(ctx); err != nil {
		return Removal{}, err
	}
	defer l.unlock()
	servers := l.Raft.Servers()
	switch member, known := l.View().Member(r.ID); {
	case r.Incarnation != 0 && member.Incarnation > r.Incarnation:
		return Removal{}, rpc.Refuse(rpc.CodeUnknownNode, "node %s has joined again since this request was made", r.ID)
	case servers.Has(r.ID):
	case known, slices.Contains(l.View().Departed, r.ID): // Raft has removed it, but the state still lists it
		_, err := l.Propose(ctx, r.drop(), r.From)
		return Removal{}, err
	default:
		return Removal{}, unknownNode(r.ID)
	}
	l.removing.Store(&r.ID)
	defer l.removing.Store(nil)
	live, err := l.pollQuorum(ctx, r)
	removed, online := live[r.ID]
	if r.automatic && ctx.Err() != nil { // the poll was cut short, or this node was paused
		return Removal{}, ctx.Err()
	}
	if online && r.automatic {
		return Removal{}, fmt.Errorf("node %s responds again", r.ID)
	}
	if err == nil && r.replace {
		err = l.checkReplaceable(r, live)
	}
	if err != nil {
		return Removal{}, err
	}
	if r.ID == l.ID {
		// The caller cancels once it hears of the next leader, which can be before this node does.
		if err := l.TransferToBest(ctx); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			return Removal{}, err
		}
		return Removal{}, rpc.ErrNotLeader // the caller retries at the new leader
	}
	err = l.Raft.Reconfigure(ctx, raft.RemoveServer, raft.ServerAddress(r.ID))
	l.lastRemoval.Store(l.View().Index)
	if err != nil {
		if unknown, ok := errors.AsType[*rpc.UnknownOutcome](err); ok {
			err = rpc.Refuse(rpc.CodeUnknown, "%v", unknown.Cause) // a remote caller needs a code
		}
		return Removal{}, err
	}
	l.Log.Info("node removed", "node", r.ID, "online", online, "forced", r.Force, "from", r.From)
	if _, err := l.Propose(ctx, r.drop(), r.From); err != nil {
		l.Log.Warn("cannot delete the record of a removed node", "node", r.ID, "error", err)
	}
	if online && !r.Leave {
		ctx, cancel := context.WithTimeout(ctx, l.PollTimeout)
		defer cancel()
		if _, err := l.CallAddress(ctx, removed.Address, "cluster.recheck", nil); err != nil {
			l.Log.Debug("cannot notify the removed node", "node", r.ID, "error", err)
		}
	}
	return Removal{Online: online, Voter: servers.IsVoter(r.ID)}, nil
}

// isRemoving reports whether the removal of a node has begun. It may yet fail.
func (l *Leader) isRemoving(id string) bool {
	current := l.removing.Load()
	return current != nil && *current == id || !l.Raft.Servers().Has(id)
}

func unknownNode(id string) error {
	return rpc.Refuse(rpc.CodeUnknownNode, "node %s is not in the cluster; floe members lists those that are", id)
}

const (
	// forcedWait is how long a forced removal waits for enough voters to respond.
	forcedWait = 3 * time.Second
	// settleWait is how long any removal waits for voters that respond but cannot store a change. That is normal just
	// after a start or an election.
	settleWait = 1500 * time.Millisecond
)

// pollQuorum polls the voters and the node to remove, and checks that a quorum would remain.
func (l *Leader) pollQuorum(ctx context.Context, r RemoveRequest) (live map[string]discovery.Hello, err error) {
	for start := time.Now(); ; {
		live = l.Peers.Poll(ctx, append(l.Raft.Servers().Without(r.ID).Voters(), r.ID)...)
		err = l.checkQuorum(r, live)
		var wait time.Duration
		if r.Force {
			wait = forcedWait
		} else if voters := l.Raft.Servers().Without(r.ID).Voters(); 2*countIn(live, voters) > len(voters) {
			wait = settleWait
		}
		if err == nil || time.Since(start) >= wait || !wake.After(ctx, rpc.RetryInterval) {
			return live, err
		}
	}
}

// countIn returns how many of the nodes have responded.
func countIn(live map[string]discovery.Hello, ids []string) (count int) {
	for _, id := range ids {
		if _, ok := live[id]; ok {
			count++
		}
	}
	return count
}

// checkQuorum refuses a removal after which no majority of the voters could store a change. Force does not override
// this, because the remaining voters could not commit the removal.
func (l *Leader) checkQuorum(r RemoveRequest, live map[string]discovery.Hello) error {
	voters := l.Raft.Servers().Without(r.ID).Voters()
	if len(voters) == 0 {
		return rpc.Refuse(rpc.CodeLastNode, "node %s is the last voter of its cluster and cannot be removed", r.ID)
	}
	var unable []string
	for _, id := range voters {
		if h, ok := live[id]; ok && h.CanStore() != nil {
			unable = append(unable, fmt.Sprintf("node %s cannot: %v", id, h.CanStore()))
		}
	}
	alive, needed := countIn(live, voters), len(voters)/2+1
	if alive-len(unable) >= needed {
		return nil
	}
	if alive >= needed {
		return rpc.Refuse(rpc.CodeQuorum, "without node %s the cluster would have %d voters, and needs %d that can "+
			"store changes: it would lose quorum; %s", r.ID, len(voters), needed, strings.Join(unable, "; "))
	}
	alternative := "remove --force, which waits longer for them to answer"
	if r.Force {
		alternative = "remove those that are permanently lost"
	}
	return rpc.Refuse(rpc.CodeQuorum, "without node %s the cluster would have %d voters, %d of them reachable, "+
		"and needs %d: it would lose quorum; bring nodes back first, or %s",
		r.ID, len(voters), alive, needed, alternative)
}

// checkReplaceable refuses to replace a member that still responds.
func (l *Leader) checkReplaceable(r RemoveRequest, live map[string]discovery.Hello) error {
	if _, responds := live[r.ID]; responds || !l.Followers.Lost(r.ID) {
		return rpc.Refuse(rpc.CodeDuplicate, "node %s is a member, which still answers", r.ID)
	}
	return nil
}

// pausedAfter is how much longer than its poll a round of AutoRemove may take before the leader counts as paused.
const pausedAfter = 3 * time.Second

// AutoRemove removes nodes that have been unresponsive for longer than the after parameter, until ctx is done. It keeps
// at least minVoters voters, and checks the quorum like any removal. A new leader restarts the timers, because it may
// have been the one that was cut off. So does a leader that was paused.
func (l *Leader) AutoRemove(ctx context.Context, after time.Duration, minVoters int, roleChanged *wake.Broadcast) {
	if after <= 0 {
		return
	}
	heard := map[string]time.Time{}
	lastRound, lastRole := time.Now(), roleChanged.Next()
	for wake.After(ctx, min(after/4, time.Second)) {
		if role := roleChanged.Next(); !l.Raft.Leads() {
			clear(heard)
			wake.On(ctx, role)
			continue
		}
		servers := l.Raft.Servers()
		maps.DeleteFunc(heard, func(id string, _ time.Time) bool { return !servers.Has(id) })
		live := l.Peers.Poll(ctx, slices.DeleteFunc(servers.IDs(), l.Followers.Follows)...)
		now, role := time.Now(), roleChanged.Next()
		if role != lastRole || now.Sub(lastRound) > l.PollTimeout+pausedAfter {
			clear(heard)
		}
		lastRound, lastRole = now, role
		for _, s := range servers {
			if _, online := live[s.ID]; online || l.Followers.Follows(s.ID) || heard[s.ID].IsZero() {
				heard[s.ID] = now
			} else if down := now.Sub(heard[s.ID]); down >= after && (!s.Voter || len(l.Raft.Servers().Voters()) > minVoters) {
				l.removeUnresponsive(ctx, s.ID, down)
				lastRound = lastRound.Add(rpc.Timeout) // the removal may take that long
				break                                  // the next round uses the new configuration
			} else if s.Voter && down >= surplusAfter {
				l.demoteSurplus(ctx, minVoters)
			}
		}
	}
}

func (l *Leader) removeUnresponsive(ctx context.Context, id string, down time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	l.Log.Warn("removing an unreachable node", "node", id, "silent", down.Round(time.Second))
	request := RemoveRequest{ID: id, From: "node " + l.ID + " by itself, as " + id + " was silent", automatic: true}
	if _, err := l.remove(ctx, request); err != nil {
		l.Log.Warn("cannot remove the unreachable node", "node", id, "error", err)
	}
}
