package manager

import (
	"context"
	"time"

	"floe/fsm"
)

// termProposer is a Group that can restrict a proposal to one Raft term. A leader knows only the renewals of its own
// term. After a long pause it sees all leases as expired, and must not forward that decision to its successor.
type termProposer interface {
	Term() uint64
	ProposeInTerm(ctx context.Context, term uint64, op fsm.Op, from string) (fsm.Result, error)
}

func (m *Manager) term() uint64 {
	if g, ok := m.cfg.Group.(termProposer); ok {
		return g.Term()
	}
	return 0
}

// proposeInTerm proposes op, which must only commit while this node is the leader of term.
func (m *Manager) proposeInTerm(ctx context.Context, term uint64, op fsm.Op) (fsm.Result, error) {
	if g, ok := m.cfg.Group.(termProposer); ok {
		return g.ProposeInTerm(ctx, term, op, "route manager")
	}
	return m.cfg.Group.Propose(ctx, op, "route manager")
}

// enterTerm records the term in which this node leads. In a new term all leases count from now, because another leader
// may have granted some in between.
func (r *leaseTracker) enterTerm(term uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term != r.term && !r.leadingSince.IsZero() {
		r.leadingSince = now
		clear(r.resigned)
	}
	r.term = term
}
