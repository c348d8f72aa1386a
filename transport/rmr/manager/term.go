package manager

import (
	"context"
	"time"

	"floe/fsm"
)

// termed is a Group that can bind a change to one leader's term. A leader knows
// only the leases of its own term: one that was paused finds them all expired,
// and must not pass that verdict to the successor that has renewed them.
type termed interface {
	Term() uint64
	ProposeInTerm(ctx context.Context, term uint64, op fsm.Op, from string) (fsm.Result, error)
}

func (m *Manager) term() uint64 {
	if g, ok := m.cfg.Group.(termed); ok {
		return g.Term()
	}
	return 0
}

// decide proposes what this node has decided as the leader of term.
func (m *Manager) decide(ctx context.Context, term uint64, op fsm.Op) (fsm.Result, error) {
	if g, ok := m.cfg.Group.(termed); ok {
		return g.ProposeInTerm(ctx, term, op, "route manager")
	}
	return m.cfg.Group.Propose(ctx, op, "route manager")
}

// enters notes the term in which this node leads. In a new term all leases count
// from now, because another leader may have granted some in between.
func (r *roll) enters(term uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term != r.term && !r.since.IsZero() {
		r.since = now
		clear(r.resigned)
	}
	r.term = term
}
