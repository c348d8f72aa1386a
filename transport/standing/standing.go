// Package standing says what a node may do in its present condition. The node computes one [Standing], and one table
// decides for each kind of request whether to serve it, let it wait or refuse it. A listener only words the refusal.
package standing

import (
	"context"
	"fmt"

	"floe/cluster/wake"
)

// Standing is the condition of a node at one moment. The zero value is that of a member that serves.
type Standing struct {
	Phase Phase
	// Node is the node's id.
	Node string
	// Cause, if not nil, explains why the node cannot follow a leader.
	Cause error
	// Forming is set while a new replica of an IceStorm service waits for the first start of its cluster. Its connections
	// wait too, because they may have triggered its activation by IceGrid, and would not be retried.
	Forming bool
}

// Decide looks up a kind of request in the table.
func (s Standing) Decide(r Request) Decision {
	if s.Forming && (r == Connection || r == Routing) {
		return Wait
	}
	return table[s.Phase].decisions[r]
}

// Check returns a *[Refusal] unless the node serves r now.
func (s Standing) Check(r Request) error {
	if s.Decide(r) == Serve {
		return nil
	}
	return &Refusal{s, r}
}

// Refusal is the error for a request that a node does not serve in its standing.
type Refusal struct {
	Standing Standing
	Request  Request
}

func (r *Refusal) Error() string {
	s, row := r.Standing, &table[r.Standing.Phase]
	asksForHealth := r.Request == Probe || r.Request == Backlog
	needsLeader := r.Request == Read || r.Request == Change
	needsJoin := s.Phase == Outside && r.Request != LocalRead
	switch {
	case asksForHealth && row.summary != "":
		return row.summary
	case s.Cause != nil && (needsLeader || needsJoin || row.why == ""):
		return s.Cause.Error()
	}
	return fmt.Sprintf("node %s %s", s.Node, row.why)
}

// Source gives a listener the standing of its node.
type Source interface {
	// Now returns the standing. It is fast, and does not block.
	Now() Standing
	// Changed returns a channel that is closed when the standing may have changed. Call it before Now.
	Changed() <-chan struct{}
	// CatchUp precedes a refusal of credentials, which may be newer than the local replica. It waits for the changes that
	// the cluster has acknowledged. It returns nil also if the node hears of no leader, and an error if it cannot follow
	// one: the client should then try another node.
	CatchUp(ctx context.Context) error
}

// Fixed is a [Source] that never changes. Its zero value is the default of every listener.
type Fixed Standing

// Now implements [Source].
func (f Fixed) Now() Standing { return Standing(f) }

// Changed implements [Source].
func (Fixed) Changed() <-chan struct{} { return nil }

// CatchUp implements [Source].
func (Fixed) CatchUp(context.Context) error { return nil }

// Await waits for as long as the table says so, or until ctx is done. It then returns the result of [Standing.Check].
func Await(ctx context.Context, source Source, r Request) error {
	for {
		changed := source.Changed()
		s := source.Now()
		if s.Decide(r) != Wait || !wake.On(ctx, changed) {
			return s.Check(r)
		}
	}
}
