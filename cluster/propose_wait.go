package cluster

import (
	"context"
	"errors"
	"fmt"

	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

// ProposeWhile is like [Node.Propose], but outlasts the loss of the quorum: after each attempt that ends in a
// *[NoQuorum] or an *[Unknown], it tries again if patient returns true. The change still takes effect at most once.
func (n *Node) ProposeWhile(ctx context.Context, op fsm.Op, from string, patient func() bool) (fsm.Result, error) {
	if elsewhere, err := n.health.CheckSpace(); err != nil { // the local replica could not store the change
		text := fmt.Sprintf("node %s: %v", n.ID(), err)
		return fsm.Result{}, &Refused{Code: CodeNoSpace, Text: text, Elsewhere: elsewhere}
	}
	if err := n.Impaired(); err != nil && (!changesGraphOnly(op) || n.health.ReplicaFault() != nil) {
		return fsm.Result{}, err
	}
	p, err := n.newProposal(op, from)
	if err != nil {
		return fsm.Result{}, err
	}
	for {
		attempt, cancel := p.withDeadline(ctx)
		result, err := p.run(attempt)
		if err == nil {
			defer cancel()
			return p.finish(attempt, result)
		}
		cancel()
		err = publicError(err)
		inconclusive := errors.As(err, new(*NoQuorum)) || errors.As(err, new(*Unknown))
		if !inconclusive || !patient() || !wake.After(ctx, rpc.RetryInterval) {
			return fsm.Result{}, err
		}
	}
}

// finish waits until this node's View has a committed change, and returns the outcome.
func (p *proposal) finish(ctx context.Context, result fsm.Result) (fsm.Result, error) {
	if errors.Is(result.Err(), fsm.ErrForgotten) {
		return fsm.Result{}, &Unknown{Cause: result.Err()}
	}
	_, err := p.n.awaitApplied(ctx, result.Index)
	if err == nil || result.Refused != nil || changesGraphOnly(p.command.Op) && errors.As(err, new(*NoQuorum)) {
		return result, result.Err()
	}
	err = fmt.Errorf("it was committed at index %d, but node %s has not caught up: %w", result.Index, p.n.ID(), err)
	return result, &Unknown{Cause: err}
}
