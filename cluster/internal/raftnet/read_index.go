package raftnet

import (
	"context"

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
	if index <= r.barrierIndex.Load() { // the state never sees Raft's barrier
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

// heartbeatForReads sends heartbeats to a voter, one at a time, while new reads arrive. It leaves retries and
// unreachable voters to Raft, whose requests count too.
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
