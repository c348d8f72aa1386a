package delivery

import (
	"context"
	"strings"
	"sync"
	"time"

	"floe/fsm"
)

// reaper removes dead receivers from the replicated state. Before it removes an unreachable receiver, it has another
// voter probe it.
//
// Lock order: a receiver's lock comes before the reaper's.
type reaper struct {
	hub *Hub

	mu          sync.Mutex
	suspects    map[*Receiver]Failure // waiting for a second opinion
	confirmed   map[*Receiver]Failure // ready for their removal to be proposed
	partitioned bool

	suspectAdded, confirmedAdded chan struct{} // notified when the sets above grow
}

func newReaper(h *Hub) *reaper {
	return &reaper{
		hub: h, suspects: make(map[*Receiver]Failure), confirmed: make(map[*Receiver]Failure),
		suspectAdded: make(chan struct{}, 1), confirmedAdded: make(chan struct{}, 1),
	}
}

// condemn schedules the removal of a receiver that has no retries left.
func (p *reaper) condemn(r *Receiver, f Failure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.Class == Unreachable && p.hub.config.Confirm != nil {
		p.suspects[r] = f
		nudge(p.suspectAdded)
		return
	}
	p.confirmed[r] = f
	nudge(p.confirmedAdded)
}

// withdraw cancels the removal of a receiver that has recovered or was closed.
func (p *reaper) withdraw(r *Receiver) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.suspects, r)
	delete(p.confirmed, r)
}

func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// retryProposal is the delay after a failed proposal, which usually means that there is no quorum.
const retryProposal = time.Second

func (p *reaper) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { p.processBatches(ctx, p.suspectAdded, &p.suspects, p.confirm) })
	p.processBatches(ctx, p.confirmedAdded, &p.confirmed, p.propose)
	wg.Wait()
}

// processBatches waits for additions to a set, lets more accumulate for ReapEvery, and passes the batch to work.
func (p *reaper) processBatches(ctx context.Context, added chan struct{}, set *map[*Receiver]Failure, work func(context.Context, map[*Receiver]Failure)) {
	for {
		select {
		case <-added:
		case <-ctx.Done():
			return
		}
		rest(ctx, p.hub.config.ReapEvery)
		if taken := p.take(set, added); len(taken) > 0 && ctx.Err() == nil {
			work(ctx, taken)
		}
	}
}

// maxVerdicts limits the removals in one proposal.
const maxVerdicts = 1000

// take removes up to maxVerdicts entries from a set. If more remain, it notifies added.
func (p *reaper) take(set *map[*Receiver]Failure, added chan struct{}) map[*Receiver]Failure {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := make(map[*Receiver]Failure, min(len(*set), maxVerdicts))
	for r, f := range *set {
		if len(taken) == maxVerdicts {
			nudge(added)
			break
		}
		taken[r] = f
		delete(*set, r)
	}
	return taken
}

// propose proposes the removal of the receivers. If that fails they resume retrying, and their removal is proposed
// again unless they recover.
func (p *reaper) propose(ctx context.Context, ripe map[*Receiver]Failure) {
	op := fsm.Reap{Verdicts: make([]fsm.Verdict, 0, len(ripe))}
	for r, f := range ripe {
		op.Verdicts = append(op.Verdicts, fsm.Verdict{Topic: r.topic, Identity: r.id, Serial: r.serial, Reason: reasonText(f)})
	}
	limit, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	result, err := p.hub.group.Propose(limit, op, "delivery")
	if err != nil {
		p.hub.log.Warn("dead receivers could not be removed, trying again", "receivers", len(ripe), "error", err)
		p.postpone(ripe)
		time.AfterFunc(retryProposal, func() { nudge(p.confirmedAdded) })
		return
	}
	for r, f := range ripe {
		p.hub.log.Info("dead receiver removed", "topic", r.name, "receiver", r.label(), "link", r.link, "reason", f.Err, "index", result.Index)
	}
}

// postpone keeps the removals for the next proposal. Meanwhile the receivers retry, except after a Hard failure.
func (p *reaper) postpone(ripe map[*Receiver]Failure) {
	for r, f := range ripe {
		p.requeue(r, f)
		if f.Class != Hard {
			r.pardon()
		}
	}
}

// requeue schedules a removal again, unless the receiver recovered or was closed during the proposal.
func (p *reaper) requeue(r *Receiver, f Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed || r.state != condemned && r.outage.Over() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confirmed[r] = f
}

func reasonText(f Failure) string {
	if f.Err == nil {
		return ""
	}
	const longest = 200
	text := f.Err.Error()
	return strings.ToValidUTF8(text[:min(len(text), longest)], "")
}
