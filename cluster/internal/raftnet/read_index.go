package raftnet

import (
	"context"
	"maps"
	"sync"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
)

// ApplyBarrier waits until this leader has applied all entries of earlier terms. It appends one barrier per term, which
// ReadIndex relies on, and reports whether this call applied it.
func (r *Raft) ApplyBarrier(ctx context.Context) (applied bool) {
	term := r.CurrentTerm()
	if r.barrierTerm.Load() == term {
		return false
	}
	barrier, err := r.Await(ctx, func() raft.Future { return r.Barrier(rpc.Timeout) })
	if err != nil || r.CurrentTerm() != term || r.State() != raft.Leader {
		return false
	}
	r.barrierIndex.Store(barrier.(raft.IndexFuture).Index())
	r.barrierTerm.Store(term)
	return true
}

// BarrierTerm returns the term of the last barrier that ApplyBarrier applied, or 0.
func (r *Raft) BarrierTerm() uint64 { return r.barrierTerm.Load() }

// Leads reports whether this node is the leader, is not isolated, and has applied the barrier of its term.
func (r *Raft) Leads() bool {
	term := r.barrierTerm.Load()
	return term != 0 && r.Gate.LeadsIn(term)
}

// ReadIndex returns an index that covers every change that any node had applied before the call. That is the commit
// index, because a follower can apply an entry before the leader does.
func (r *Raft) ReadIndex(ctx context.Context, leaders *LeaderWatch) (uint64, error) {
	term := r.barrierTerm.Load()
	index := r.CommitIndex()
	if index <= r.barrierIndex.Load() { // no command since the barrier, whose index the state never reaches
		index = r.Gate.State.View().Index
	}
	if halt := r.Gate.State.Halted(); halt != nil {
		return 0, rpc.Refuse(rpc.CodeNotLeader, "node %s leads, but %v", r.Gate.ID, halt)
	}
	return index, r.ConfirmTerm(ctx, term, leaders)
}

// ConfirmTerm waits until a majority of the voters has accepted requests that this node sent, as the leader of term,
// after the call began.
func (r *Raft) ConfirmTerm(ctx context.Context, term uint64, leaders *LeaderWatch) error {
	g := r.Gate
	ticket, idle := g.Reads.Draw(r.Servers().Voters(), g.ID)
	for _, id := range idle {
		r.Go(func() { r.heartbeatForReads(id) })
	}
	for {
		answered, changed := g.Reads.Answered.Next(), leaders.Changed.Next()
		confirmed := g.Reads.Majority(r.Servers().Voters(), g.ID, term, ticket)
		if !g.LeadsIn(term) {
			return rpc.ErrNotLeader
		}
		if confirmed {
			return nil
		}
		if !wake.On(ctx, answered, changed, r.shutDown) {
			return ctx.Err()
		}
	}
}

// heartbeatForReads sends heartbeats to a voter, one at a time, for as long as new reads arrive. It does not retry, and
// skips an unreachable voter, because the responses to Raft's own requests confirm reads too.
func (r *Raft) heartbeatForReads(id string) {
	g := r.Gate
	for {
		ticket, term := g.Reads.Newest(), r.barrierTerm.Load()
		if !g.Lost(id) && g.LeadsIn(term) {
			_ = g.SendHeartbeat(id, term) // the gate records the outcome
		}
		if !g.Reads.AskAgain(id, ticket) {
			return
		}
	}
}

// Reads confirms leadership for linearizable reads. Each read draws a ticket, which is a sequence number. A follower's
// response confirms only the tickets drawn before the request was sent, so a response that was already in flight
// confirms no later read. Raft's VerifyLeader is unsafe here: it counts such responses, and those of non-voters.
type Reads struct {
	Answered wake.Broadcast

	mu        sync.Mutex
	ticket    uint64 // the newest one drawn
	confirmed map[string]confirmation
	asking    map[string]bool // voters with an extra heartbeat in flight
}

// confirmation means that a node followed this leader in term after ticket was drawn.
type confirmation struct{ term, ticket uint64 }

func (c confirmation) covers(read confirmation) bool {
	return c.term == read.term && c.ticket >= read.ticket
}

func newReads() *Reads {
	return &Reads{confirmed: map[string]confirmation{}, asking: map[string]bool{}}
}

// Newest returns the last ticket drawn.
func (r *Reads) Newest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ticket
}

// Draw returns a new ticket, and the voters to which the caller must start sending heartbeats.
func (r *Reads) Draw(voters []string, self string) (ticket uint64, idle []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ticket++
	for _, id := range voters {
		if id != self && !r.asking[id] {
			r.asking[id] = true
			idle = append(idle, id)
		}
	}
	return r.ticket, idle
}

// AskAgain reports whether a voter needs another heartbeat, because new reads have begun since ticket was drawn. If
// not, it marks the voter as idle.
func (r *Reads) AskAgain(id string, ticket uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ticket == ticket {
		delete(r.asking, id)
	}
	return r.ticket != ticket
}

func (r *Reads) confirm(id string, c confirmation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.confirmed[id]; c.term >= old.term && !old.covers(c) {
		r.confirmed[id] = c
		r.Answered.Fire()
	}
}

// forget drops the confirmations of former members.
func (r *Reads) forget(former func(id string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.confirmed, func(id string, _ confirmation) bool { return former(id) })
}

// Majority reports whether a majority of the voters has confirmed a read.
func (r *Reads) Majority(voters []string, self string, term, ticket uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := 0
	for _, id := range voters {
		if id == self || r.confirmed[id].covers(confirmation{term, ticket}) {
			count++
		}
	}
	return 2*count > len(voters)
}
