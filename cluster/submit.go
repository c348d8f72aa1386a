package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"floe/fsm"
)

// This file checks and builds proposals, and sends their commands to the leader.

// checkProposable returns an error if the state of this node rules out proposing op.
func (n *Node) checkProposable(op fsm.Op) error {
	if elsewhere, err := n.health.CheckSpace(); err != nil { // the local replica could not store the change
		return &Refused{Code: CodeNoSpace, Text: fmt.Sprintf("node %s: %v", n.ID(), err), Elsewhere: elsewhere}
	}
	if err := n.Impaired(); err != nil && (!changesGraphOnly(op) || n.health.ReplicaFault() != nil) {
		return err
	}
	return nil
}

// ensureVersion refuses an op that needs a higher cluster version. The state would refuse it too, but only on the nodes
// that know the op: an older release halts at an unknown kind, and ignores unknown fields. It raises the
// version for an op that is meant to do so; see [fsm.View.RaisedFor].
func (n *Node) ensureVersion(ctx context.Context, op fsm.Op) error {
	if supports(n.state.View(), op) {
		return nil
	}
	view, err := n.Read(ctx) // the local replica may lag
	// A new cluster gets its version together with its id.
	for err == nil && view.ClusterID == "" {
		view, err = n.awaitApplied(ctx, view.Index+1)
	}
	if err != nil || supports(view, op) {
		return err
	}
	raised, err := view.RaisedFor(op)
	if err != nil {
		return err
	}
	result, err := view.Try(op) // a refused op must not end the way back to the last release
	if err != nil || result.Refused != nil {
		return cmp.Or(err, result.Err())
	}
	_, err = n.Propose(ctx, fsm.RaiseVersion{Version: raised.Version}, "node "+n.ID())
	if supports(n.state.View(), op) { // the raise is refused if another request has raised the version further
		return nil
	}
	return err
}

func supports(view *fsm.View, op fsm.Op) bool { return fsm.MinVersion(op) <= max(view.Version, 1) }

func (n *Node) newProposal(ctx context.Context, from string, ops ...fsm.Op) (*proposal, error) {
	p := &proposal{n: n, commands: make([]fsm.Command, len(ops))}
	view := n.state.View()
	c := fsm.Command{Base: view.Index, Authority: view.AuthorityIn(ctx), Time: time.Now().UnixNano(), From: from}
	c.Author = view.AuthorIn(ctx)
	c.Automatic = view.AutomaticIn(ctx)
	for i, op := range ops {
		c.Op, c.After = op, c.Request
		rand.Read(c.Request[:]) // never fails
		p.commands[i] = c
	}
	return p, p.encode()
}

// newSequence returns a proposal for as many of the first ops as can form a group, or nil if fewer than two can.
func (n *Node) newSequence(ctx context.Context, from string, ops []fsm.Op) *proposal {
	if len(ops) < 2 || n.state.View().Version < fsm.Version5 || n.checkProposable(ops[0]) != nil {
		return nil
	}
	p, err := n.newProposal(ctx, from, ops[:min(len(ops), maxGroup)]...)
	if err != nil {
		return nil
	}
	end := slices.IndexFunc(p.group, func(e entry) bool {
		return !e.groupable() || !changesGraphOnly(e.op) || !supports(n.state.View(), e.op)
	})
	if end >= 0 {
		p.commands, p.group = p.commands[:end], p.group[:end]
	}
	if len(p.group) < 2 {
		return nil
	}
	return p
}

// submit makes one attempt to have leader, which may be this node, apply g. The attempt is cancelled if this node's
// leader changes.
func (n *Node) submit(ctx context.Context, leader string, g group) ([]fsm.Result, error) {
	ctx, cancel := n.leaders.During(ctx, leader)
	defer cancel()
	if leader == n.ID() {
		return n.applyAsLeader(ctx, g)
	}
	results, err := n.forward(ctx, leader, "cluster.propose", g)
	if d := n.health.DetourAfter(err); d != nil {
		return n.forward(ctx, d.Peer, "cluster.relay", g)
	}
	return results, err
}

// forward sends g to another node, and returns one result for each command.
func (n *Node) forward(ctx context.Context, id, method string, g group) ([]fsm.Result, error) {
	reply, err := n.rpc.Call(ctx, id, method, g.encode())
	if err != nil {
		return nil, err
	}
	result, err := fsm.DecodeResult(reply)
	switch {
	case err != nil:
		return nil, err
	case len(g) == 1:
		return []fsm.Result{result}, nil
	case len(result.Parts) != len(g):
		return nil, fmt.Errorf("node %s returned %d results for %d commands", id, len(result.Parts), len(g))
	}
	return result.Parts, nil
}
