package raftnet

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// LeaderWatch tracks the leader that this node knows. Changed fires whenever that changes.
type LeaderWatch struct {
	Changed wake.Broadcast
	mu      sync.Mutex
	now     string
	last    string
	lost    time.Time
	tenure  context.Context // cancelled when the leader changes
	end     context.CancelFunc
}

// NewLeaderWatch returns a watch without a leader.
func NewLeaderWatch() *LeaderWatch {
	w := &LeaderWatch{lost: time.Now()}
	w.tenure, w.end = context.WithCancel(context.Background())
	return w
}

// Set records the leader's id, or "" for none.
func (w *LeaderWatch) Set(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id == w.now {
		return
	}
	if id == "" {
		w.lost = time.Now()
	} else {
		w.last = id
	}
	w.now = id
	w.end()
	w.tenure, w.end = context.WithCancel(context.Background())
	w.Changed.Fire()
}

// During returns a context that is done when ctx is, or when this node no longer considers id the leader. A call to a
// leader that hangs or is cut off would otherwise run until its deadline.
func (w *LeaderWatch) During(ctx context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.now != id {
		cancel()
		return ctx, cancel
	}
	stop := context.AfterFunc(w.tenure, cancel)
	return ctx, func() { stop(); cancel() }
}

// Get returns the current leader or "", the last known leader, and when a leader was last lost.
func (w *LeaderWatch) Get() (now, last string, lost time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now, w.last, w.lost
}

// ID returns the id of the leader, or "".
func (w *LeaderWatch) ID() string {
	id, _, _ := w.Get()
	return id
}

// Attach sets the Raft instance behind the gate. Call it before LeadsIn, Leader and Reign.
func (g *Gate) Attach(r *raft.Raft) { g.raft.Store(r) }

// in reports whether Raft currently has the given role and term.
func (g *Gate) in(role raft.RaftState, term uint64) bool {
	r := g.raft.Load()
	return r != nil && r.State() == role && r.CurrentTerm() == term
}

// LeadsIn reports whether this node is the leader of term and is not isolated.
func (g *Gate) LeadsIn(term uint64) bool { return g.in(raft.Leader, term) && !g.Isolated.Load() }

// leadsTo reports whether this node is the leader of term and id is a member.
func (g *Gate) leadsTo(id string, term uint64) bool {
	_, member := g.Member(raft.ServerID(id))
	return member && g.in(raft.Leader, term)
}

// Leader returns the id of the leader this node knows of, "" for none.
func (g *Gate) Leader() string {
	r := g.raft.Load()
	_, id := r.LeaderWithID()
	if string(id) == g.ID && (r.State() != raft.Leader || g.Isolated.Load()) {
		return ""
	}
	return string(id)
}

// Reign returns the current term and the leader of exactly that term, or "" for none.
func (g *Gate) Reign() (leader string, term uint64) {
	for {
		term = g.raft.Load().CurrentTerm()
		leader = g.Leader()
		if g.raft.Load().CurrentTerm() != term {
			continue
		}
		if leader != g.ID && !g.isNewestLeader(leader, term) {
			leader = ""
		}
		return leader, term
	}
}

// termLeader is the leader of a term.
type termLeader struct {
	term   uint64
	leader string
}

// recordLeader records the sender of a request that only the leader of a term can send.
func (g *Gate) recordLeader(command any) {
	now := &termLeader{}
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		now.term, now.leader = c.Term, string(c.ID)
	case *raft.InstallSnapshotRequest:
		now.term, now.leader = c.Term, string(c.ID)
	default:
		return
	}
	for was := g.newest.Load(); was == nil || was.term < now.term; was = g.newest.Load() {
		if g.newest.CompareAndSwap(was, now) {
			return
		}
	}
}

// isNewestLeader reports whether the node id has sent requests as the leader of term, and no leader of a later term
// has. Raft's own answer can be wrong: it clears its leader before it stores a new term, and if a heartbeat from the
// old leader arrives in between, Raft reports that node as the leader of the new term.
func (g *Gate) isNewestLeader(id string, term uint64) bool {
	r := g.newest.Load()
	return r != nil && *r == termLeader{term, id}
}
