package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"floe/fsm"
)

// proposer builds a node's proposals, and sends their commands to the leader.
type proposer struct {
	n        *Node
	gatherer gatherer
}

// checkProposable returns an error if the state of this node rules out proposing op.
func (pr *proposer) checkProposable(op fsm.Op) error {
	n := pr.n
	if elsewhere, err := n.health.CheckSpace(); err != nil { // the local replica could not store the change
		return &Refused{Code: CodeNoSpace, Text: fmt.Sprintf("node %s: %v", n.ID(), err), Elsewhere: elsewhere}
	}
	if err := n.Impaired(); err != nil && (!changesGraphOnly(op) || n.health.ReplicaFault() != nil) {
		return err
	}
	return nil
}

func (pr *proposer) newProposal(from string, ops ...fsm.Op) (*proposal, error) {
	n := pr.n
	p := &proposal{n: n, commands: make([]fsm.Command, len(ops))}
	c := fsm.Command{Base: n.View().Index, Time: time.Now().UnixNano(), From: from}
	for i, op := range ops {
		c.Op, c.After = op, c.Request
		rand.Read(c.Request[:]) // never fails
		p.commands[i] = c
	}
	return p, p.encode()
}

// newSequence returns a proposal for as many of the first ops as can form a group, or nil if fewer than two can.
func (pr *proposer) newSequence(from string, ops []fsm.Op) *proposal {
	if len(ops) < 2 || pr.n.View().Version < fsm.Version5 || pr.checkProposable(ops[0]) != nil {
		return nil
	}
	p, err := pr.newProposal(from, ops[:min(len(ops), maxGroup)]...)
	if err != nil {
		return nil
	}
	end := slices.IndexFunc(p.group, func(e entry) bool { return !e.groupable() || !changesGraphOnly(e.op) })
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
func (pr *proposer) submit(ctx context.Context, leader string, g group) ([]fsm.Result, error) {
	n := pr.n
	ctx, cancel := n.leaders.During(ctx, leader)
	defer cancel()
	if leader == n.ID() {
		return n.applyAsLeader(ctx, g)
	}
	results, err := pr.forward(ctx, leader, "cluster.propose", g)
	if d := n.health.DetourAfter(err); d != nil {
		return pr.forward(ctx, d.Peer, "cluster.relay", g)
	}
	return results, err
}

// forward sends g to another node, and returns one result for each command.
func (pr *proposer) forward(ctx context.Context, id, method string, g group) ([]fsm.Result, error) {
	reply, err := pr.n.rpc.Call(ctx, id, method, g.encode())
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
