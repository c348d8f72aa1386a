package http

import (
	"context"

	"floe/fsm"
)

// scopeHeader limits a change to the scope of its plan. It is no query parameter, because an older node would refuse that.
const scopeHeader = "Floe-Scope"

// checkScopeEarly refuses an op that exceeds the request's scope, if the cluster version is too old for the state machine
// to do so. Until all nodes are upgraded, a change can therefore come between the check and the commit.
func (p *replica) checkScopeEarly(ctx context.Context, op fsm.Op) error {
	scope := fsm.ScopeIn(ctx)
	if scope == "" || p.View().ChecksScopes() || fsm.OriginOf(op) == fsm.OriginPart || op.Kind() == fsm.KindCommitRestore {
		return nil // a restore cannot be simulated, so its handler checks it
	}

	before, err := p.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	after, _, err := before.Simulate(op)
	if err != nil {
		return err
	}
	return scope.Check(op, before, after)
}
