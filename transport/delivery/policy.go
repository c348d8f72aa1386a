package delivery

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/backlog"
)

// receiverPolicy is the policy of a receiver's topic, as far as it applies. Changes need the locks of hub and receiver.
type receiverPolicy struct {
	durable atomic.Bool
	// keep is the topic's [fsm.View.GraceOf]. It does not apply while unlimited is set, which only a current policy does.
	// Saved backlogs and parcels therefore carry only keep.
	keep      atomic.Int64
	unlimited atomic.Bool
	retry     atomic.Int64 // a time.Duration
	maxAge    atomic.Int64 // a time.Duration
	// durableUntil is set if the topic is no longer durable. The receiver stays so for the events up to that time.
	durableUntil int64
	maxTail      int // of a durable receiver
}

// topicPolicy is what the policies of a view say about one topic.
type topicPolicy struct {
	fsm.Policy
	grace time.Duration
}

func policyOf(v *fsm.View, topic string) topicPolicy {
	return topicPolicy{v.PolicyOf(topic), v.GraceOf(topic)}
}

// datagramSender is a [Sender] that may be unable to get replies.
type datagramSender interface{ Datagram() bool }

func (r *Receiver) canBeDurable() bool {
	s, ok := r.sender.(datagramSender)
	return !ok || !s.Datagram()
}

// Durable reports whether the receiver gets its events at least once. Its sender must then request a reply for each, and
// return those that have none. Once a taken event is durable, the result stays true until the sender has reported on it.
func (r *Receiver) Durable() bool { return r.durable.Load() }

// storesNewEvents reports whether an event must be stored before the receiver gets it. If the policy has ended and the
// spool is off, new events wait in memory behind the stored ones. The hub's lock must be held.
func (r *Receiver) storesNewEvents() bool {
	return r.Durable() && !r.CarriesValues() && (r.durableUntil == 0 || r.hub.budget.config.SpoolBytes > 0)
}

// Retry returns how long an event that the receiver fails on is repeated, or 0 if its policy sets no time.
func (r *Receiver) Retry() time.Duration { return time.Duration(r.retry.Load()) }

// MaxAge returns how long the receiver's events may wait, or 0 if there is no limit.
func (r *Receiver) MaxAge() time.Duration { return time.Duration(r.maxAge.Load()) }

// policiesOf identifies the policies of a view. Each change copies the list.
func policiesOf(v *fsm.View) *fsm.Policy {
	if len(v.Policies) == 0 {
		return nil
	}
	return &v.Policies[0]
}

// followPolicies applies changed policies to the open receivers. h.mu must be held.
func (h *Hub) followPolicies(v *fsm.View) {
	var followed *fsm.Policy
	if len(h.policies) > 0 {
		followed = &h.policies[0]
	}
	if followed == policiesOf(v) || v.ClusterID == "" {
		return
	}
	h.policies = v.Policies
	for t := range h.open {
		p := policyOf(v, t.name)
		for _, r := range t.receivers {
			r.setPolicy(p)
		}
	}
}

// setPolicy needs the hub's lock.
func (r *Receiver) setPolicy(p topicPolicy) {
	if unaffected := p == (topicPolicy{}) && !r.Durable() && r.MaxAge() == 0 && !r.CarriesValues(); unaffected {
		return
	}
	if p.Durable && r.canBeDurable() {
		r.makeDurable(p.grace, p.Retry, 0)
		r.setUnlimited(p.Unlimited() && (r.link || !r.id.IsUUID()))
	} else if r.Durable() && r.durableUntil == 0 {
		r.setUnlimited(false)
		r.durableUntil = r.hub.budget.Now()
		r.endDurable()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followLatest(p.Latest)
	r.maxAge.Store(int64(p.MaxAge))
	r.queue.maxAge = p.MaxAge
	r.queue.cursor.SetMaxAge(p.MaxAge)
	r.hub.policyWork.Notify()
}

// setUnlimited lifts or restores the limit on the receiver's absence. An absence counts only while there is a limit, so
// the end of a policy, which may be undone, removes no receiver at once. The hub's lock must be held.
func (r *Receiver) setUnlimited(unlimited bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unlimited.Swap(unlimited) == unlimited {
		return
	}

	r.hub.reaper.withdraw(r)
	r.act(r.failures.countAgain(r.situation()))
}

// makeDurable needs the hub's lock.
func (r *Receiver) makeDurable(keep, retry time.Duration, until int64) {
	r.maxTail, r.durableUntil = maxTailOf([]*Receiver{r}), until
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.link && r.failures.state == condemned {
		r.hub.reaper.withdraw(r)
		r.act(r.failures.reconsider(r.situation()))
	}
	r.keep.Store(int64(keep))
	r.retry.Store(int64(retry))
	r.durable.Store(true)
	q := r.queue
	q.SetLimits(Limits{})
	q.durable, q.overrun = true, false
	q.cursor.MakeDurable()
}

// inheritDurable prepares the receiver for a backlog that was acknowledged under a policy which may be gone by now. The
// hub's lock must be held.
func (r *Receiver) inheritDurable(keep, retry time.Duration) {
	if h := r.hub; !r.Durable() || r.durableUntil != 0 {
		r.makeDurable(keep, retry, h.budget.Now())
		h.dropFanouts()
		h.policyWork.Notify()
	}
}

// endDurable makes the receiver an ordinary one if it has no acknowledged event left. The hub's lock must be held.
func (r *Receiver) endDurable() bool {
	h := r.hub
	r.mu.Lock()
	defer r.mu.Unlock()
	if h.adoptions > 0 || r.failures.repeats.rejected+len(r.refused) > 0 || !r.queue.cursor.EndDurable(r.durableUntil) {
		return false
	}
	r.durable.Store(false)
	r.retry.Store(0)
	r.failures.forgetRepeats()
	r.durableUntil, r.queue.durable = 0, false
	if r.link {
		r.queue.SetLimits(h.config.LinkQueue)
	} else {
		r.queue.SetLimits(*h.limits.Load())
	}
	r.setAlarm(true)
	time.AfterFunc(0, r.wakeIfQueued) // the sender must not be called under the hub's lock
	return true
}

// Outlasting maps the serials of the receivers that still have a durable backlog on this node, although their policy has ended,
// to their topics.
func (h *Hub) Outlasting() map[uint64]topics.ID {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[uint64]topics.ID{}
	for t := range h.open {
		for _, r := range t.receivers {
			if r.durableUntil != 0 {
				all[r.serial] = t.id
			}
		}
	}
	return all
}

// releaseUnstored lets the events in memory follow once the stored ones are delivered, if the spool is off. They would
// otherwise wait for a sync if the policy has returned. It reports whether stored events remain. r.mu must be held.
func (r *Receiver) releaseUnstored() (waiting bool) {
	cursor := r.queue.cursor
	if r.hub.budget.config.SpoolBytes > 0 || !cursor.Durable() {
		return false
	}
	if !cursor.EndDurable(math.MaxInt64) {
		return true
	}

	time.AfterFunc(0, r.wakeIfQueued)
	return false
}

// dropFanouts makes publishers notice that a receiver has changed. h.mu must be held.
func (h *Hub) dropFanouts() {
	h.topics.Range(func(_, t any) bool {
		t.(*Topic).fanout.Store(nil)
		return true
	})
}

// policyCheck is how often the events of stalled receivers expire.
const policyCheck = time.Second

// checkPolicies does what is due as time passes, until ctx is done. It sleeps while no receiver needs that.
func (h *Hub) checkPolicies(ctx context.Context) {
	h.policyWork.Repeat(ctx.Done(), policyCheck, func(time.Time) (again bool) {
		again = h.replaceRetired()
		ended := false
		for _, r := range h.receivers() {
			r.mu.Lock()
			r.queue.expire()
			again = r.releaseUnstored() || again
			r.mu.Unlock()
			h.mu.Lock()
			ended = r.durableUntil != 0 && r.endDurable() || ended
			again = again || r.durableUntil != 0 || r.MaxAge() > 0
			h.mu.Unlock()
		}
		if ended {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.dropFanouts()
		}
		return again
	})
}

// DropExpired drops those of the taken events that have become too old to be sent again, and returns the others.
func (r *Receiver) DropExpired(events []*Event) []*Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.queue
	if q.maxAge == 0 || q.holdsValues || r.failures.state == closed {
		return events
	}
	return slices.DeleteFunc(events, func(ev *Event) bool {
		e := backlog.Entry{At: math.MinInt64} // it was held through a restart
		if i := q.indexOfSent(ev); i >= 0 {
			e = q.sent.entries()[i]
		}
		expired := q.tooOld(e)
		if expired {
			q.moveToFront(ev)
			q.markExpired(ev)
			q.finish(1, false)
			q.outcomes.Expired++
		}
		return expired
	})
}

func (q *Queue) tooOld(e backlog.Entry) bool {
	return q.maxAge > 0 && e.At < q.store.Now()-int64(q.maxAge)
}

func (q *Queue) expire() {
	if q.maxAge > 0 {
		q.cursor.Expire()
	}
}
