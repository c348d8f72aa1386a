package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// retryPause is how long a proposal that found no leader where it looked
// waits before it looks again, unless the leader changes first.
const retryPause = 20 * time.Millisecond

// Propose has the cluster apply a change, and returns once this node's View has
// it; for a client's change, once the View of every healthy node has it. Any node
// may be asked: the leader is found, also over an election, and the change is
// applied once. Without a deadline in ctx, finding it may take DefaultTimeout.
// from says who asked, for people.
//
// A node that is [Node.Impaired] passes a change of topics, links or
// subscriptions through a peer, and returns although its own View lacks it.
//
// Errors: *fsm.Refusal, *[NoQuorum] and *[Refused] with [CodeNoSpace] say that
// nothing was changed, and never will be; *[Unknown] that nobody knows. Others (an encoding error, or a
// ctx that was over) happen before anything is sent.
func (n *Node) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	if err, elsewhere := n.noRoom(); err != nil { // it could be made, but not reach this node's own copy
		return fsm.Result{}, &Refused{Code: CodeNoSpace, Text: fmt.Sprintf("node %s: %v", n.id, err), Elsewhere: elsewhere}
	}
	if err := n.Impaired(); err != nil && (!graphChange(op) || n.replicaFault() != nil) {
		return fsm.Result{}, err
	}
	p, err := n.newProposal(op, from)
	if err != nil {
		return fsm.Result{}, err
	}
	ctx, cancel := p.withDeadline(ctx)
	defer cancel()
	result, err := p.run(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	if errors.Is(result.Err(), fsm.ErrForgotten) {
		return fsm.Result{}, &Unknown{Cause: result.Err()}
	}
	if _, err := n.awaitReplica(ctx, result.Index); err != nil && !(graphChange(op) && errors.As(err, new(*NoQuorum))) {
		return result, n.notCaughtUp(result, err)
	}
	return result, result.Err()
}

// ProposeInTerm is Propose for a decision that only the leader of term may take.
// It is neither forwarded nor repeated, and fails unless this node is that leader.
func (n *Node) ProposeInTerm(ctx context.Context, term uint64, op fsm.Op, from string) (fsm.Result, error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	p, err := n.newProposal(op, from)
	if err != nil {
		return fsm.Result{}, err
	}
	if h := n.half.Load(); h == nil || !h.trans.LeadsIn(term) {
		return fsm.Result{}, errNotLeader
	}
	result, err := p.at(ctx, n.id)
	if err != nil {
		return fsm.Result{}, err
	}
	return result, result.Err()
}

// notCaughtUp is the error of a change that was made while this node's own
// copy does not come along.
func (n *Node) notCaughtUp(r fsm.Result, err error) error {
	if r.Refused != nil {
		return r.Err()
	}
	return &Unknown{Cause: fmt.Errorf("it was made at index %d, but node %s has not caught up: %w", r.Index, n.id, err)}
}

// proposal is one change under way. Once command.Repeat is set, it may be in
// a log somewhere.
type proposal struct {
	n       *Node
	command fsm.Command
	leader  string // who was asked last
	last    error
	doubt   error     // of the first attempt that may have reached a log
	noRoom  time.Time // since when leaders say that there is no room

	data     []byte      // command, encoded
	underWay atomic.Bool // a leader is being asked, or may have the command
}

func (n *Node) newProposal(op fsm.Op, from string) (*proposal, error) {
	p := &proposal{n: n, command: fsm.Command{
		Request: newRequestID(), Base: n.View().Index, Time: time.Now().UnixNano(), From: from, Op: op,
	}}
	return p, p.encode()
}

func (p *proposal) encode() (err error) {
	p.data, err = p.command.EncodeFor(p.n.View().Version)
	return err
}

func (p *proposal) run(whole context.Context) (fsm.Result, error) {
	ctx, cancel := p.n.leaveTimeToAsk(whole)
	defer cancel()
	asked := time.Now()
	for {
		changed := p.n.leaders.Changed.Next()
		send, err := p.route(ctx, asked)
		if err != nil {
			return fsm.Result{}, p.giveUp(ctx, err)
		}
		p.underWay.Store(true)
		result, err := send()
		if err == nil {
			return result, nil
		}
		p.last = err
		if !p.again(err) {
			return fsm.Result{}, p.refused(err)
		}
		p.underWay.Store(p.command.Repeat)
		if !wake.After(ctx, retryPause, changed) {
			return fsm.Result{}, p.giveUp(ctx, nil)
		}
	}
}

// again tells whether to try once more after an error, and notes that the
// outcome is in doubt.
func (p *proposal) again(err error) bool {
	switch code := codeOf(err); {
	case code == CodeNoSpace:
		return p.waitsForRoom()
	case code == codeNotLeader, code == CodeOtherCluster, notSent(err):
		return true
	case code == codeInvalid, code == CodeUnknownMethod:
		return false
	}
	if !p.command.Repeat {
		p.command.Repeat, p.doubt = true, err
	}
	return p.encode() == nil
}

// refused is the error of a proposal that its last leader refuses: it decides
// nothing where an earlier one may have the command in its log.
func (p *proposal) refused(err error) error {
	if p.command.Repeat {
		return p.unknown(err)
	}
	return err
}

// unknown is the error of a proposal in doubt that err ends. The attempts in between
// are left out: that they were not sent says nothing of the outcome.
func (p *proposal) unknown(err error) error {
	if errors.Is(p.doubt, err) {
		return &Unknown{Cause: p.doubt}
	}
	return &Unknown{Cause: fmt.Errorf("%v; %w", p.doubt, err)}
}

// waitsForRoom tells whether the leader may yet hand over to a node with room.
func (p *proposal) waitsForRoom() bool {
	if p.noRoom.IsZero() {
		p.noRoom = time.Now()
	}
	return len(p.n.voters()) > 1 && time.Since(p.noRoom) < p.n.cfg.Timing.noLeaderAfter()
}

// giveUp is the error of a proposal that found no leader, or ran out of time
// (err nil).
func (p *proposal) giveUp(ctx context.Context, err error) error {
	switch {
	case !p.command.Repeat && codeOf(p.last) == CodeNoSpace:
		return p.last
	case !p.command.Repeat && err == nil:
		return p.n.outOfTime(ctx, p.leader, p.last)
	case !p.command.Repeat:
		return err
	case err == nil:
		err = context.Cause(ctx)
	}
	return p.unknown(err)
}

// route waits for a way to the leader and returns the function that takes it.
func (p *proposal) route(ctx context.Context, asked time.Time) (send func() (fsm.Result, error), err error) {
	n := p.n
	mayRelay := graphChange(p.command.Op) && (p.command.Repeat || n.replicaFault() == nil)
	if d := n.detour.Load(); d != nil && mayRelay && n.LeaderID() == "" {
		return func() (fsm.Result, error) { return p.through(ctx, d) }, nil
	}
	leader, err := n.awaitLeader(ctx, asked)
	if err == nil {
		return func() (fsm.Result, error) { return p.at(ctx, leader) }, nil
	}
	if mayRelay && n.AwaitImpaired(ctx) != nil && ctx.Err() == nil {
		return p.route(ctx, asked)
	}
	return nil, err
}

// at proposes at a leader, for as long as this node takes it for the leader.
func (p *proposal) at(ctx context.Context, leader string) (fsm.Result, error) {
	p.leader = leader
	ctx, cancel := p.n.leaders.During(ctx, leader)
	defer cancel()
	if leader == p.n.id {
		return p.n.applyHere(ctx, p.command.Op, p.data)
	}
	result, err := p.call(ctx, leader, "cluster.propose")
	if d := p.n.detourAfter(err); d != nil {
		return p.call(ctx, d.Peer, "cluster.relay")
	}
	return result, err
}

// through proposes by a detour, for as long as this node has no leader.
func (p *proposal) through(ctx context.Context, d *detour) (fsm.Result, error) {
	p.leader = ""
	ctx, cancel := p.n.leaders.During(ctx, "")
	defer cancel()
	return p.call(ctx, d.Peer, "cluster.relay")
}

func (p *proposal) call(ctx context.Context, id, method string) (fsm.Result, error) {
	reply, err := p.n.Call(ctx, id, method, p.data)
	if err != nil {
		return fsm.Result{}, err
	}
	return fsm.DecodeResult(reply)
}

// propose answers a node that forwards a change.
func (n *Node) propose(ctx context.Context, _ string, data []byte) ([]byte, error) {
	c, err := fsm.DecodeCommand(data)
	if err != nil {
		return nil, refused(codeInvalid, "%v", err)
	}
	result, err := n.applyHere(ctx, c.Op, data)
	if err != nil {
		return nil, err
	}
	return result.Encode()
}

// applyHere hands a command to this node's Raft. Errors: errNotLeader (never
// handed over), codeUnknown, codeInvalid.
func (n *Node) applyHere(ctx context.Context, op fsm.Op, data []byte) (fsm.Result, error) {
	h := n.half.Load()
	if h == nil || h.raft.State() != raft.Leader {
		return fsm.Result{}, errNotLeader
	}
	followers := h.trans.Visibility.Load()
	if clientChange(op) && (followers == nil || !h.trans.LeadsIn(followers.Term)) {
		return fsm.Result{}, errNotLeader // elected a moment ago, or silent
	}
	if _, first := op.(fsm.Init); !first && n.View().ClusterID == "" {
		return fsm.Result{}, errNotLeader // not yet: the cluster is being founded
	}
	if halt := n.state.Halted(); halt != nil {
		return fsm.Result{}, refused(codeNotLeader, "node %s leads, but %v", n.id, halt)
	}
	if err := n.bootstrapping(); err != nil && clientChange(op) {
		return fsm.Result{}, refused(codeNotLeader, "%v", err)
	}
	if err := h.checkRoom(len(data)); err != nil {
		return fsm.Result{}, err
	}
	if _, err := n.View().Try(op); err != nil {
		return fsm.Result{}, refused(codeInvalid, "refused: it would halt every node: %v", err)
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(DefaultTimeout)
	}
	future, err := h.await(ctx, func() raft.Future { return h.raft.Apply(data, max(time.Until(deadline), time.Millisecond)) })
	if err != nil {
		if notHanded(err) {
			return fsm.Result{}, errNotLeader
		}
		return fsm.Result{}, refused(codeUnknown, "%v", err)
	}
	applied := future.(raft.ApplyFuture)
	result, err := resultOf(applied.Response())
	// Half of the time is kept for the answer: a silent follower must not turn a
	// committed change into an unknown outcome.
	if err == nil && clientChange(op) && !followers.Await(ctx, applied.Index(), time.Until(deadline)/2) {
		return fsm.Result{}, refused(codeUnknown, "it was committed at index %d, but not all nodes confirmed it", result.Index)
	}
	return result, err
}

func resultOf(response any) (fsm.Result, error) {
	switch r := response.(type) {
	case fsm.Result:
		return r, nil
	case *fsm.Halt:
		return fsm.Result{}, refused(codeUnknown, "%v", r)
	}
	return fsm.Result{}, refused(codeUnknown, "no result from the state machine")
}

// notHanded tells the errors of Raft that say that a request never got into
// its log. ErrRaftShutdown is not among them: it comes for both.
func notHanded(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout)
}

// awaitLeader returns the leader's id. Without one it waits as long as an
// election may take from when the leader was lost, and one election time-out
// from asked at least, then counts: it returns a *NoQuorum, or, where a
// majority answers and an election only takes long, waits on, 5 s in all.
// A leader lost late, as --timing wan may notice it, prolongs nothing.
func (n *Node) awaitLeader(ctx context.Context, asked time.Time) (string, error) {
	t := n.cfg.Timing
	var more time.Duration
	for {
		changed, poked := n.leaders.Changed.Next(), n.poke.Next()
		leader, _, lost := n.leaders.Get()
		if leader != "" {
			return leader, nil
		}
		until := later(lost.Add(t.noLeaderAfter()), asked.Add(t.Election))
		until = earlier(until, asked.Add(DefaultTimeout-answerMargin-t.askTime())).Add(more)
		if n.half.Load() == nil && !n.startsSoon() {
			return "", n.noQuorum(ctx)
		}
		if !time.Now().Before(until) {
			q := n.noQuorum(ctx)
			if q.Leader != "" || 2*q.Reachable <= q.Voters || time.Since(later(lost, asked)) > DefaultTimeout-2*t.askTime() {
				return "", q
			}
			more += t.Election
			continue
		}
		if !wake.After(ctx, time.Until(until), changed, poked) {
			return "", n.outOfTime(ctx, "", nil)
		}
	}
}

// startsSoon tells whether a node without a Raft half is about to have one.
func (n *Node) startsSoon() bool {
	return n.stopped() == nil && (n.founds() || n.Identity().State == logstore.Member)
}

// founds tells whether this node makes a cluster of its own, or of those that
// promised to follow it.
func (n *Node) founds() bool {
	id := n.Identity()
	return id.PromisedTo == founding || id.State == logstore.New && len(n.cfg.Join) == 0
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// clientChange tells whether a client acts on the acknowledgement of op.
func clientChange(op fsm.Op) bool { return fsm.OriginOf(op) == fsm.OriginClient }
