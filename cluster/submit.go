package cluster

import (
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
	if op.Kind() == fsm.KindRaiseVersion || op.Kind() == fsm.KindSetMember { // the leader raises the version by the members' records
		return nil
	}
	return n.checkRaised()
}

// ensureVersion refuses an op that needs a higher cluster version. The state would refuse it too, but only on the nodes
// that know the op: an older release halts at an unknown kind, and ignores unknown fields.
func (n *Node) ensureVersion(ctx context.Context, op fsm.Op) error {
	if supports(n.state.View(), op) {
		return nil
	}
	view, err := n.Read(ctx) // the local replica may lag; this also waits for the first version of a new cluster
	if err != nil {
		return err
	}
	return view.Supports(op)
}

func supports(view *fsm.View, op fsm.Op) bool { return view.Supports(op) == nil }

func (n *Node) newProposal(ctx context.Context, from string, ops ...fsm.Op) (*proposal, error) {
	p := &proposal{n: n, commands: make([]fsm.Command, len(ops))}
	view := n.state.View()
	c := fsm.Command{Base: view.Index, Authority: view.AuthorityIn(ctx), Time: time.Now().UnixNano(), From: from}
	c.Repeat = true // the first copy can be the last to arrive
	c.Author = view.AuthorIn(ctx)
	c.Automatic = view.AutomaticIn(ctx)
	c.Scope = fsm.ScopeIn(ctx)

	for i, op := range ops {
		c.Op, c.After = op, c.Request
		rand.Read(c.Request[:]) // never fails
		p.commands[i] = c
	}
	return p, p.encode()
}

// newSequence returns a proposal for as many of the first ops as can form a convoy, or nil if fewer than two can.
func (n *Node) newSequence(ctx context.Context, from string, ops []fsm.Op) *proposal {
	if len(ops) < 2 || n.checkProposable(ops[0]) != nil {
		return nil
	}
	p, err := n.newProposal(ctx, from, ops[:min(len(ops), maxConvoy)]...)
	if err != nil {
		return nil
	}
	end := slices.IndexFunc(p.convoy, func(e entry) bool {
		return !e.joinsConvoy() || !changesGraphOnly(e.op) || !supports(n.state.View(), e.op)
	})
	if end >= 0 {
		p.commands, p.convoy = p.commands[:end], p.convoy[:end]
	}
	if len(p.convoy) < 2 {
		return nil
	}
	return p
}

// submit makes one attempt to have leader, which may be this node, apply g. The attempt is cancelled if this node's
// leader changes.
func (n *Node) submit(ctx context.Context, leader string, c convoy) ([]fsm.Result, error) {
	ctx, cancel := n.leaders.During(ctx, leader)
	defer cancel()
	if leader == n.ID() {
		return n.applyAsLeader(ctx, c)
	}
	results, err := n.forward(ctx, leader, "cluster.propose", c)
	if d := n.health.DetourAfter(err); d != nil {
		return n.forward(ctx, d.Peer, "cluster.relay", c)
	}
	return results, err
}

// forward sends g to another node, and returns one result for each command.
func (n *Node) forward(ctx context.Context, id, method string, c convoy) ([]fsm.Result, error) {
	reply, err := n.rpc.Call(ctx, id, method, c.encode())
	if err != nil {
		return nil, err
	}
	result, err := fsm.DecodeResult(reply)
	switch {
	case err != nil:
		return nil, err
	case len(c) == 1:
		return []fsm.Result{result}, nil
	case len(result.Parts) != len(c):
		return nil, fmt.Errorf("node %s returned %d results for %d commands", id, len(result.Parts), len(c))
	}
	return result.Parts, nil
}
