package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

// Propose makes the cluster apply a change exactly once. It may be called on any node, and retries across elections. It
// returns once this node's View has the change. For a client's change, it also waits until every healthy node's View
// has it. If ctx has no deadline, finding a leader may take DefaultTimeout. The from parameter names the requester in
// the history.
//
// A node that is [Node.Impaired] still accepts changes of topics, links or subscriptions. It forwards them through a
// peer, and returns without waiting for its own View.
//
// Errors: after a *fsm.Refusal, a *[NoQuorum] or a *[Refused] with [CodeNoSpace], the change will never take effect.
// After an *[Unknown] it may. Other errors (from encoding, or from ctx) occur before anything is sent.
func (n *Node) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	return n.ProposeWhile(ctx, op, from, func() bool { return false })
}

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

// ProposeInTerm is like Propose, for a change that only the leader of the given term may make. The change is neither
// forwarded nor retried, and fails unless this node is that leader.
func (n *Node) ProposeInTerm(ctx context.Context, term uint64, op fsm.Op, from string) (fsm.Result, error) {
	ctx, cancel := rpc.WithTimeout(ctx)
	defer cancel()
	p, err := n.newProposal(op, from)
	if err != nil {
		return fsm.Result{}, err
	}
	if r := n.raft(); r == nil || !r.Gate.LeadsIn(term) {
		return fsm.Result{}, publicError(rpc.ErrNotLeader)
	}
	result, err := p.sendToLeader(ctx, n.ID())
	if err != nil {
		return fsm.Result{}, publicError(err)
	}
	return result, result.Err()
}

// proposal is one change in flight. Once command.Repeat is set, the command may be in some node's log.
type proposal struct {
	n       *Node
	command fsm.Command
	data    []byte // the encoded command

	lastLeader string    // the target of the last attempt
	lastErr    error     // the error of the last attempt
	inDoubt    error     // the error of the first attempt that may have reached a log
	fullSince  time.Time // when a leader first refused for lack of disk space
	// submitted is set during a call to a leader, and stays set if that leader may have received the command.
	submitted atomic.Bool
}

func (n *Node) newProposal(op fsm.Op, from string) (*proposal, error) {
	p := &proposal{n: n, command: fsm.Command{Base: n.View().Index, Time: time.Now().UnixNano(), From: from, Op: op}}
	rand.Read(p.command.Request[:]) // never fails
	return p, p.encode()
}

func (p *proposal) encode() (err error) {
	p.data, err = p.command.EncodeFor(p.n.View().Version)
	return err
}

// slowestLink is the rate, in bytes per second, that a proposal's deadline allows for.
const slowestLink = 32 << 10

// withDeadline adds a deadline if the caller set none. The proposal gets DefaultTimeout to reach a leader. If a
// client's change has reached a leader by then, it gets more time for as long as a majority of the voters responds. The
// extra time is enough to cross a slow link, and to replace a leader whose disk hangs.
func (p *proposal) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	_, given := ctx.Deadline()
	kind := p.command.Op.Kind()
	forClient := fromClient(p.command.Op) || kind == fsm.KindStageRoutes || kind == fsm.KindStageRestore
	if given || !forClient || len(p.n.View().Servers) < 2 {
		return rpc.WithTimeout(ctx)
	}
	transfer := time.Duration(len(p.data)) * time.Second / slowestLink
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout+DefaultDiskStall+transfer)
	ctx, expire := context.WithCancelCause(ctx)
	review := time.AfterFunc(DefaultTimeout-replyMargin-p.n.self.PollTimeout, func() {
		for p.submitted.Load() && p.n.reachesMajority(ctx) && wake.After(ctx, time.Second) {
		}
		expire(context.DeadlineExceeded)
	})
	return ctx, func() { review.Stop(); cancel() }
}

func (p *proposal) run(ctx context.Context) (fsm.Result, error) {
	ctx, cancel := reservePollTime(ctx, p.n.self.PollTimeout)
	defer cancel()
	for start := time.Now(); ; {
		changed := p.n.leaders.Changed.Next()
		send, err := p.route(ctx, start)
		if err != nil {
			return fsm.Result{}, p.giveUp(ctx, err)
		}
		p.submitted.Store(true)
		result, err := send()
		if err == nil {
			return result, nil
		}
		if retry := p.recordFailure(err); !retry {
			return fsm.Result{}, p.outcome(err)
		}
		p.submitted.Store(p.command.Repeat)
		if !wake.After(ctx, rpc.RetryInterval, changed) {
			return fsm.Result{}, p.giveUp(ctx, nil)
		}
	}
}

// recordFailure reports whether to retry after err. If the attempt may have reached a log, it marks the command as a
// repeat.
func (p *proposal) recordFailure(err error) (retry bool) {
	p.lastErr = err
	switch code := rpc.CodeOf(err); {
	case code == CodeNoSpace: // the leader may yet hand over to a node that has space
		if p.fullSince.IsZero() {
			p.fullSince = time.Now()
		}
		return len(p.n.voters()) > 1 && time.Since(p.fullSince) < p.n.cfg.Timing.noLeaderAfter()
	case code == rpc.CodeNotLeader, code == CodeOtherCluster, rpc.NotSent(err):
		return true
	case code == rpc.CodeInvalid, code == CodeUnknownMethod:
		return false
	}
	if !p.command.Repeat {
		p.command.Repeat, p.inDoubt = true, err
	}
	return p.encode() == nil
}

// outcome returns the error to report for a proposal whose last attempt failed with err. If an earlier attempt may have
// reached a log, that is an *Unknown, which names the errors of that attempt and of the last one.
func (p *proposal) outcome(err error) error {
	switch {
	case !p.command.Repeat:
		return err
	case errors.Is(p.inDoubt, err):
		return &Unknown{Cause: publicError(p.inDoubt)}
	}
	return &Unknown{Cause: fmt.Errorf("%v; %w", p.inDoubt, publicError(err))}
}

// giveUp returns the error of a proposal that found no leader or, if err is nil, ran out of time.
func (p *proposal) giveUp(ctx context.Context, err error) error {
	switch {
	case !p.command.Repeat && rpc.CodeOf(p.lastErr) == CodeNoSpace:
		return p.lastErr
	case !p.command.Repeat && err == nil:
		return p.n.timeoutError(ctx, p.lastLeader, p.lastErr)
	}
	return p.outcome(cmp.Or(err, context.Cause(ctx)))
}

// route waits for a path to the leader and returns a function that sends the command along it.
func (p *proposal) route(ctx context.Context, start time.Time) (send func() (fsm.Result, error), err error) {
	n := p.n
	mayRelay := changesGraphOnly(p.command.Op) && (p.command.Repeat || n.health.ReplicaFault() == nil)
	if d := n.health.Detour(); d != nil && mayRelay && n.LeaderID() == "" {
		return func() (fsm.Result, error) { return p.sendThroughPeer(ctx, d.Peer) }, nil
	}
	leader, err := n.awaitLeader(ctx, start)
	if err == nil {
		return func() (fsm.Result, error) { return p.sendToLeader(ctx, leader) }, nil
	}
	if mayRelay && n.AwaitImpaired(ctx) != nil && ctx.Err() == nil {
		return p.route(ctx, start)
	}
	return nil, err
}

// sendToLeader makes one attempt, which is cancelled if this node's leader changes.
func (p *proposal) sendToLeader(ctx context.Context, leader string) (fsm.Result, error) {
	p.lastLeader = leader
	ctx, cancel := p.n.leaders.During(ctx, leader)
	defer cancel()
	if leader == p.n.ID() {
		return p.n.applyAsLeader(ctx, p.command.Op, p.data)
	}
	result, err := p.call(ctx, leader, "cluster.propose")
	if d := p.n.health.DetourAfter(err); d != nil {
		return p.call(ctx, d.Peer, "cluster.relay")
	}
	return result, err
}

// sendThroughPeer makes one attempt, which is cancelled if this node finds a leader.
func (p *proposal) sendThroughPeer(ctx context.Context, peer string) (fsm.Result, error) {
	p.lastLeader = ""
	ctx, cancel := p.n.leaders.During(ctx, "")
	defer cancel()
	return p.call(ctx, peer, "cluster.relay")
}

func (p *proposal) call(ctx context.Context, id, method string) (fsm.Result, error) {
	reply, err := p.n.rpc.Call(ctx, id, method, p.data)
	if err != nil {
		return fsm.Result{}, err
	}
	return fsm.DecodeResult(reply)
}

// fromClient reports whether op is a change that a client requested, rather than one that a node makes by itself.
func fromClient(op fsm.Op) bool { return fsm.OriginOf(op) == fsm.OriginClient }

// changesGraphOnly reports whether op changes only topics, links or subscriptions. An impaired node can acknowledge
// such a change, because the response needs no local replica.
func changesGraphOnly(op fsm.Op) bool {
	switch op := op.(type) {
	case fsm.CreateTopic, fsm.DestroyTopic, fsm.Link, fsm.Unlink, fsm.Subscribe, fsm.Unsubscribe:
		return true
	case fsm.Batch:
		return !slices.ContainsFunc(op.Ops, func(part fsm.Op) bool { return !changesGraphOnly(part) })
	}
	return false
}
