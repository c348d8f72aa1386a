package delivery

import (
	"context"
	"strings"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
)

// reaper removes dead receivers from the replicated state. Before it removes an unreachable receiver, it has the other
// voters probe it.
//
// Lock order: a receiver's lock comes before the reaper's.
type reaper struct {
	hub *Hub

	mu          sync.Mutex
	suspects    map[*Receiver]Failure // waiting for a second opinion
	confirmed   map[*Receiver]Failure // ready for their removal to be proposed
	idle        map[*Receiver]Failure // waiting for a ping
	exhausted   map[*Receiver]Failure // waiting for their event to be set aside
	refusing    map[*Receiver]Failure // waiting for their refused events to be set aside
	partitioned bool
	vouched     bool // another voter has reached the address that was checked last

	suspectAdded, confirmedAdded, idleAdded, exhaustedAdded, refusingAdded wake.Signal // notified when the sets above grow
}

func newReaper(h *Hub) *reaper {
	return &reaper{
		hub: h, suspects: make(map[*Receiver]Failure), confirmed: make(map[*Receiver]Failure),
		suspectAdded: wake.NewSignal(), confirmedAdded: wake.NewSignal(),
		idle: make(map[*Receiver]Failure), idleAdded: wake.NewSignal(),
		exhausted: make(map[*Receiver]Failure), exhaustedAdded: wake.NewSignal(),
		refusing: make(map[*Receiver]Failure), refusingAdded: wake.NewSignal(),
	}
}

// condemn schedules the removal of a receiver that has no retries left.
func (p *reaper) condemn(r *Receiver, f Failure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.Class == Unreachable && p.hub.config.Confirm != nil {
		p.suspects[r] = f
		p.suspectAdded.Notify()
		return
	}
	p.confirmed[r] = f
	p.confirmedAdded.Notify()
}

// withdraw cancels the removal of a receiver that has recovered or was closed.
func (p *reaper) withdraw(r *Receiver) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.suspects, r)
	delete(p.confirmed, r)
}

// retryProposal is the delay after a failed proposal, which usually means that there is no quorum.
const retryProposal = time.Second

func (p *reaper) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { p.processBatches(ctx, p.suspectAdded, &p.suspects, p.confirm) })
	wg.Go(func() { p.processBatches(ctx, p.idleAdded, &p.idle, p.ping) })
	wg.Go(func() { p.processBatches(ctx, p.exhaustedAdded, &p.exhausted, setAsideAll) })
	wg.Go(func() { p.processBatches(ctx, p.refusingAdded, &p.refusing, setAllRefusedAside) })
	p.processBatches(ctx, p.confirmedAdded, &p.confirmed, p.propose)
	wg.Wait()
}

// processBatches waits for additions to a set, lets more accumulate for ReapEvery, and passes the batch to work.
func (p *reaper) processBatches(ctx context.Context, added wake.Signal, set *map[*Receiver]Failure,
	work func(context.Context, map[*Receiver]Failure)) {
	for wake.On(ctx, added) {
		wake.After(ctx, p.hub.config.ReapEvery)
		if taken := p.take(set, added); len(taken) > 0 && ctx.Err() == nil {
			work(ctx, taken)
		}
	}
}

// maxVerdicts limits the removals in one proposal.
const maxVerdicts = 1000

// take removes up to maxVerdicts entries from a set. If more remain, it notifies added.
func (p *reaper) take(set *map[*Receiver]Failure, added wake.Signal) map[*Receiver]Failure {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := make(map[*Receiver]Failure, min(len(*set), maxVerdicts))
	for r, f := range *set {
		if len(taken) == maxVerdicts {
			added.Notify()
			break
		}
		taken[r] = f
		delete(*set, r)
	}
	return taken
}

// propose proposes the removal of the receivers whose verdicts still stand.
func (p *reaper) propose(ctx context.Context, confirmed map[*Receiver]Failure) {
	since := p.hub.config.Presence.Since()
	var outlasting map[uint64]topics.ID
	if ask := p.hub.config.Outlasting; ask != nil && len(confirmed) > 0 {
		outlasting = ask(ctx)
	}

	var op fsm.Reap
	for r, f := range confirmed {
		if v, stands := r.verdict(f, since, outlasting[r.serial] != 0); stands {
			op.Verdicts = append(op.Verdicts, v)
			continue
		}
		delete(confirmed, r)
		if requeued := p.requeueOverrun(r, f); requeued {
			time.AfterFunc(retryProposal, p.confirmedAdded.Notify)
		}
	}
	if len(confirmed) == 0 {
		return
	}
	ctx, release := p.hub.config.Presence.During(ctx, since)
	defer release()
	limit, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	result, err := p.hub.cluster.Propose(limit, op, "delivery")
	if err != nil {
		p.hub.log.Warn("failed to remove dead receivers, retrying", "receivers", len(confirmed), "error", err)
		p.postpone(confirmed)
		time.AfterFunc(retryProposal, p.confirmedAdded.Notify)
		return
	}
	for r, f := range confirmed {
		p.hub.log.Info("dead receiver removed", "topic", r.name, "receiver", r.label(), "link", r.link,
			"reason", f.Err, "index", result.Index)
	}
}

// verdict returns the receiver's removal, if that is still due when only the failures from since on count. outlasts is set
// if some node has a durable backlog for it from a policy that has ended.
func (r *Receiver) verdict(f Failure, since time.Time, outlasts bool) (v fsm.Verdict, stands bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.situation()
	s.present = since
	if outlasts && !s.durable { // left to the nodes that still have a durable backlog for it
		r.hub.budget.health.warn("failing receiver is not removed, because another node may have durable events for it",
			"topic", r.name, "receiver", r.label())
		if !r.failures.verdictIsFinal(s) {
			r.act(r.failures.acquit(s))
		}
		return v, false
	}

	stands, a := r.failures.propose(s)
	r.act(a)
	return fsm.Verdict{Topic: r.topic, Identity: r.id, Serial: r.serial, TakenOver: r.takenOver, Reason: reasonText(f)}, stands
}

// postpone handles removals that were not committed. Their receivers start over, because they may have recovered by the
// time there is a quorum.
func (p *reaper) postpone(confirmed map[*Receiver]Failure) {
	for r, f := range confirmed {
		if requeued := p.requeueOverrun(r, f); !requeued {
			r.decide((*failures).startOver)
		}
	}
}

// requeueOverrun schedules the removal again if its verdict is final.
func (p *reaper) requeueOverrun(r *Receiver, f Failure) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failures.verdictIsFinal(r.situation()) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confirmed[r] = f
	return true
}

func reasonText(f Failure) string {
	if f.Err == nil {
		return ""
	}
	const maxLength = 200
	text := f.Err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxLength)], "")
}
