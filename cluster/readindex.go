package cluster

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// reads confirms leadership for linearizable reads. Each read draws a ticket. A
// request to a follower stands for the tickets drawn before it was sent, so an
// answer that was already under way confirms no later read.
//
// Raft's VerifyLeader cannot be used: it counts such answers, and non-voters.
type reads struct {
	answered *broadcast

	mu        sync.Mutex
	ticket    uint64 // the newest one drawn
	confirmed map[string]confirmation
	asking    map[string]bool // voters with a heartbeat of ours in flight
}

// confirmation says that a node followed this leader in term after ticket was drawn.
type confirmation struct{ term, ticket uint64 }

func (c confirmation) covers(read confirmation) bool {
	return c.term == read.term && c.ticket >= read.ticket
}

func newReads() *reads {
	return &reads{answered: newBroadcast(), confirmed: map[string]confirmation{}, asking: map[string]bool{}}
}

func (r *reads) newest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ticket
}

// draw returns a new ticket, and the voters that the caller has to start asking.
func (r *reads) draw(voters []string, self string) (ticket uint64, idle []string) {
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

// askAgain tells whether reads have begun since ticket. If not, the voter is idle.
func (r *reads) askAgain(id string, ticket uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ticket == ticket {
		delete(r.asking, id)
	}
	return r.ticket != ticket
}

func (r *reads) confirm(id string, c confirmation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.confirmed[id]; c.term >= old.term && !old.covers(c) {
		r.confirmed[id] = c
		r.answered.fire()
	}
}

// majority tells whether a majority of the voters has confirmed a read.
func (r *reads) majority(voters []string, self string, read confirmation) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := 0
	for _, id := range voters {
		if id == self || r.confirmed[id].covers(read) {
			count++
		}
	}
	return 2*count > len(voters)
}

// readIndex returns an index that covers every change that any node had applied
// before the call. That is the commit index, because a follower can apply an
// entry before the leader does.
func (h *half) readIndex(ctx context.Context) (uint64, error) {
	term := h.ready.Load()
	index := h.raft.CommitIndex()
	if index <= h.settled.Load() { // Raft's barrier, which the state never sees
		index = h.n.View().Index
	}
	if halt := h.n.state.Halted(); halt != nil {
		return 0, refused(codeNotLeader, "node %s leads, but %v", h.n.id, halt)
	}
	return index, h.confirmTerm(ctx, term)
}

// verifyLeader returns nil if this node was the leader at some time during the call.
func (h *half) verifyLeader(ctx context.Context) error { return h.confirmTerm(ctx, h.ready.Load()) }

// confirmTerm waits until a majority of the voters has accepted requests that
// this node sent, as the leader of term, after the call began.
func (h *half) confirmTerm(ctx context.Context, term uint64) error {
	ticket, idle := h.reads.draw(h.voters(), h.n.id)
	for _, id := range idle {
		h.spawn(func() { h.askVoter(id) })
	}
	for {
		answered, changed := h.reads.answered.next(), h.n.leaders.changed.next()
		confirmed := h.reads.majority(h.voters(), h.n.id, confirmation{term, ticket})
		if !h.leadsIn(term) {
			return errNotLeader
		}
		if confirmed {
			return nil
		}
		select {
		case <-answered:
		case <-changed:
		case <-h.gone:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// askVoter sends heartbeats to a voter, one at a time, while new reads arrive.
// It leaves retries and unreachable voters to Raft, whose requests count too.
func (h *half) askVoter(id string) {
	for {
		ticket, term := h.reads.newest(), h.ready.Load()
		if _, lost := h.trans.resumes(id); !lost && h.leadsIn(term) {
			_ = h.sendHeartbeat(id, term) // watchRequest records the outcome
		}
		if !h.reads.askAgain(id, ticket) {
			return
		}
	}
}

// voters returns the voters of the latest configuration, committed or not.
func (h *half) voters() (ids []string) {
	for _, s := range h.servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}
