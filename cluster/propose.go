package cluster

import (
	"cmp"
	"context"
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
// An op that needs a higher cluster version is refused with [fsm.ErrVersion], and never reaches the log.
//
// Errors: after a *fsm.Refusal, a *[NoQuorum] or a *[Refused] with [CodeNoSpace], the change will never take effect.
// After an *[Unknown] it may. Other errors (from encoding, or from ctx) occur before anything is sent.
func (n *Node) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	return n.ProposeWhile(ctx, op, from, func() bool { return false })
}

// ProposeWhile is like [Node.Propose], but outlasts the loss of the quorum: after each attempt that ends in a
// *[NoQuorum] or an *[Unknown], it tries again if patient returns true. The change still takes effect at most once.
func (n *Node) ProposeWhile(ctx context.Context, op fsm.Op, from string, patient func() bool) (fsm.Result, error) {
	if err := n.checkProposable(op); err != nil {
		return fsm.Result{}, err
	}
	p, err := n.newProposal(ctx, from, op)
	if err != nil {
		return fsm.Result{}, err
	}
	for {
		attempt, cancel := p.withDeadline(ctx)
		results, err := p.run(attempt)
		if err == nil {
			defer cancel()
			return p.finish(attempt, results[0])
		}
		cancel()
		err = publicError(err)
		inconclusive := errors.As(err, new(*NoQuorum)) || errors.As(err, new(*Unknown))
		if !inconclusive || !patient() || !wake.After(ctx, rpc.RetryInterval) {
			return fsm.Result{}, err
		}
	}
}

// ProposeEach is like calling [Node.Propose] for one op after the other until one fails, but needs only one commit for
// many changes of topics, links or subscriptions. Each has its own index and history entry.
//
// It returns the results and errors of the first few ops, at least one. The other ops never take effect, and the caller
// may propose them again. Only the last error can be a definite failure, but several can be an *[Unknown].
func (n *Node) ProposeEach(ctx context.Context, ops []fsm.Op, from string) (results []fsm.Result, errs []error) {
	if p := n.newSequence(ctx, from, ops); p != nil {
		if results, errs = p.runSequence(ctx); len(results) > 0 {
			return results, errs
		}
	}
	if len(ops) == 0 {
		return nil, nil
	}
	result, err := n.Propose(ctx, ops[0], from)
	return []fsm.Result{result}, []error{err}
}

// runSequence returns the outcomes for ProposeEach. It returns none if the leader rejects one of the commands.
func (p *proposal) runSequence(ctx context.Context) (results []fsm.Result, errs []error) {
	ctx, cancel := p.withDeadline(ctx)
	defer cancel()
	all, err := p.run(ctx)
	switch {
	case err != nil && p.repeat:
		return make([]fsm.Result, len(p.convoy)), slices.Repeat([]error{publicError(err)}, len(p.convoy))
	case rpc.CodeOf(err) == rpc.CodeInvalid:
		return nil, nil
	case err != nil:
		return []fsm.Result{{}}, []error{publicError(err)}
	}
	for _, result := range all {
		if errors.Is(result.Err(), fsm.ErrChanged) { // an earlier command has failed
			break
		}
		if p.baseTooOld(result) {
			break
		}
		result, err := p.finish(ctx, result)
		results, errs = append(results, result), append(errs, err)
	}
	return results, errs
}

// finish waits until this node's View has a committed change, and returns the outcome.
func (p *proposal) finish(ctx context.Context, result fsm.Result) (fsm.Result, error) {
	if errors.Is(result.Err(), fsm.ErrForgotten) {
		return fsm.Result{}, &Unknown{Cause: result.Err()}
	}
	_, err := p.n.awaitApplied(ctx, result.Index)
	if err == nil || result.Refused != nil || changesGraphOnly(p.op()) && errors.As(err, new(*NoQuorum)) {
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
	if err := n.checkRaised(); err != nil {
		return fsm.Result{}, err
	}
	p, err := n.newProposal(ctx, from, op)
	if err != nil {
		return fsm.Result{}, err
	}
	if r := n.raft(); r == nil || !r.Gate.LeadsIn(term) {
		return fsm.Result{}, publicError(rpc.ErrNotLeader)
	}
	if err := n.ensureVersion(ctx, op); err != nil {
		return fsm.Result{}, err
	}
	results, err := n.submit(ctx, n.ID(), p.convoy)
	if err != nil {
		return fsm.Result{}, publicError(err)
	}
	return results[0], results[0].Err()
}

// proposal is one change in flight, or a sequence in which each change depends on the success of the previous one.
type proposal struct {
	n        *Node
	commands []fsm.Command
	convoy   convoy // the encoded commands
	repeat   bool   // the commands may be in some node's log

	lastLeader string    // the target of the last attempt
	lastErr    error     // the error of the last attempt
	inDoubt    error     // the error of the first attempt that may have reached a log
	fullSince  time.Time // when a leader first refused for lack of disk space
	// submitted is set during a call to a leader, and stays set if that leader may have received the command.
	submitted atomic.Bool
}

// op returns the first op. The ops of a sequence are all routed alike.
func (p *proposal) op() fsm.Op { return p.commands[0].Op }

func (p *proposal) encode() error {
	p.convoy = make(convoy, len(p.commands))
	for i, c := range p.commands {
		data, err := c.EncodeFor(p.n.state.View().Version)
		if err != nil {
			return err
		}
		p.convoy[i] = entry{c.Op, data}
	}
	return nil
}

// slowestLink is the rate, in bytes per second, that a proposal's deadline allows for.
const slowestLink = 32 << 10

// withDeadline adds a deadline if the caller set none. The proposal gets DefaultTimeout to reach a leader. If a
// client's change has reached a leader by then, it gets more time for as long as a majority of the voters responds. The
// extra time is enough to cross a slow link, and to replace a leader whose disk hangs.
func (p *proposal) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	_, given := ctx.Deadline()
	kind := p.op().Kind()
	forClient := fromClient(p.op()) || kind == fsm.KindStageRoutes || kind == fsm.KindStageRestore
	if given || !forClient || len(p.n.state.View().Servers) < 2 {
		return rpc.WithTimeout(ctx)
	}
	transfer := time.Duration(p.convoy.size()) * time.Second / slowestLink
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout+DefaultDiskStall+transfer)
	ctx, expire := context.WithCancelCause(ctx)
	review := time.AfterFunc(DefaultTimeout-replyMargin-p.n.self.PollTimeout, func() {
		for p.submitted.Load() && p.n.reachesMajority(ctx) && wake.After(ctx, time.Second) {
		}
		expire(context.DeadlineExceeded)
	})
	return ctx, func() { review.Stop(); cancel() }
}

func (p *proposal) run(ctx context.Context) ([]fsm.Result, error) {
	ctx = fsm.WithAuthority(ctx, 0) // the commands carry it, so that a retry still gets the result of an applied copy
	if err := p.n.ensureVersion(ctx, p.op()); err != nil {
		return nil, p.outcome(err)
	}
	ctx, cancel := reservePollTime(ctx, p.n.self.PollTimeout)
	defer cancel()
	for start := time.Now(); ; {
		changed := p.n.leaders.Changed.Next()
		send, err := p.route(ctx, start)
		if err != nil {
			return nil, p.giveUp(ctx, err)
		}
		p.submitted.Store(true)
		results, err := send()
		if err == nil && p.baseTooOld(results[0]) {
			p.submitted.Store(false)
			if err := p.rebase(results[0].Index); err != nil {
				return nil, err
			}
			continue
		}
		if err == nil {
			return results, nil
		}
		if retry := p.recordFailure(err); !retry {
			return nil, p.outcome(err)
		}
		p.submitted.Store(p.repeat)
		if !wake.After(ctx, rpc.RetryInterval, changed) {
			return nil, p.giveUp(ctx, nil)
		}
	}
}

// baseTooOld reports whether the only copy of a command was refused because this node's replica lags. The command has
// then certainly not taken effect.
func (p *proposal) baseTooOld(r fsm.Result) bool {
	return !p.repeat && errors.Is(r.Err(), fsm.ErrForgotten)
}

// rebase prepares another attempt after the refusal at index.
func (p *proposal) rebase(index uint64) error {
	for i := range p.commands {
		p.commands[i].Base = max(p.commands[i].Base, index)
	}
	return p.encode()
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
	case code == rpc.CodeNotLeader, code == CodeOtherCluster, code == CodeNotMember, rpc.NotSent(err):
		return true
	case code == rpc.CodeInvalid, code == CodeUnknownMethod:
		return false
	}
	if !p.repeat {
		p.repeat, p.inDoubt = true, err
	}
	return true
}

// outcome returns the error to report for a proposal whose last attempt failed with err. If an earlier attempt may have
// reached a log, that is an *Unknown, which names the errors of that attempt and of the last one.
func (p *proposal) outcome(err error) error {
	switch {
	case !p.repeat:
		return err
	case errors.Is(p.inDoubt, err):
		return &Unknown{Cause: publicError(p.inDoubt)}
	}
	return &Unknown{Cause: fmt.Errorf("%v; %w", p.inDoubt, publicError(err))}
}

// giveUp returns the error of a proposal that found no leader or, if err is nil, ran out of time.
func (p *proposal) giveUp(ctx context.Context, err error) error {
	switch {
	case !p.repeat && rpc.CodeOf(p.lastErr) == CodeNoSpace:
		return p.lastErr
	case !p.repeat && err == nil:
		return p.n.timeoutError(ctx, p.lastLeader, p.lastErr)
	}
	return p.outcome(cmp.Or(err, context.Cause(ctx)))
}

// route waits for a path to the leader and returns a function that sends the command along it.
func (p *proposal) route(ctx context.Context, start time.Time) (send func() ([]fsm.Result, error), err error) {
	n := p.n
	mayRelay := changesGraphOnly(p.op()) && (p.repeat || n.health.ReplicaFault() == nil)
	if d := n.health.Detour(); d != nil && mayRelay && n.LeaderID() == "" {
		return func() ([]fsm.Result, error) { return p.sendThroughPeer(ctx, d.Peer) }, nil
	}
	leader, err := n.awaitLeader(ctx, start)
	if err == nil {
		return func() ([]fsm.Result, error) { return p.sendToLeader(ctx, leader) }, nil
	}
	if mayRelay && n.AwaitImpaired(ctx) != nil && ctx.Err() == nil {
		return p.route(ctx, start)
	}
	return nil, err
}

// sendToLeader makes one attempt, which is cancelled if this node's leader changes.
func (p *proposal) sendToLeader(ctx context.Context, leader string) ([]fsm.Result, error) {
	p.lastLeader = leader
	if len(p.convoy) == 1 && p.convoy[0].joinsConvoy() {
		return p.n.gatherer.send(ctx, leader, &p.convoy[0])
	}
	return p.n.submit(ctx, leader, p.convoy)
}

// sendThroughPeer makes one attempt, which is cancelled if this node finds a leader.
func (p *proposal) sendThroughPeer(ctx context.Context, peer string) ([]fsm.Result, error) {
	p.lastLeader = ""
	ctx, cancel := p.n.leaders.During(ctx, "")
	defer cancel()
	return p.n.forward(ctx, peer, "cluster.relay", p.convoy)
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
