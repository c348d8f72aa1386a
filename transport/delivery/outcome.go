package delivery

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// A sender reports the outcome of each event that it took. The receiver passes that to its failures, and carries out the
// action that they return. The unexported methods of this file need r.mu, except decide and resume.

// Done reports n events as delivered. It ends an outage.
func (r *Receiver) Done(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.queue.Done(n)
		r.reached()
		r.settle()
	}
}

// DoneWith is like Done for one event, which need not be the oldest in flight.
func (r *Receiver) DoneWith(ev *Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.queue.moveToFront(ev)
		r.queue.Done(1)
		r.reached()
		r.settle()
	}
}

// Lose reports n events as dropped.
func (r *Receiver) Lose(n int, reason Reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.lose(n, reason)
	}
}

func (r *Receiver) lose(n int, reason Reason) {
	r.queue.Lose(n, reason)
	switch {
	case n == 0:
	case r.Durable():
		r.reportLoss(lostFromQueue, n, reason.String())
	case reason == TooLarge && r.link:
		r.reportLoss(lostFromQueue, n, "too large for the link's target; publish smaller events, or raise the message size limit of both sides")
	case reason == TooLarge:
		r.hub.budget.health.warn("dropping an event that is too large for a receiver", "topic", r.name, "receiver", r.label())
	}
}

// Drop is like Lose for one event, which need not be the oldest in flight. A refusal ends a durable receiver's outage.
func (r *Receiver) Drop(ev *Event, reason Reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state == closed {
		return
	}
	r.queue.moveToFront(ev)
	r.lose(1, reason)
	if reason == Refused && r.Durable() {
		r.reached()
	}
	r.settle()
}

// Return puts events that were certainly not executed, or are durable, back at the front of the queue.
// Pass them oldest first.
func (r *Receiver) Return(events []*Event) {
	if len(events) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state != closed {
		r.queue.Return(events, r.hub.budget.Now())
		r.setAlarm(true)
		r.review()
	}
}

// Fail reports a failed delivery attempt. If the receiver has retries left, it backs off, and [Sender.Ready] is called
// when the next attempt is due. Otherwise its removal begins.
func (r *Receiver) Fail(f Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f.Err = truncateError(f.Err)
	r.act(r.failures.miss(f, r.situation()))
}

// Reject reports events in flight that a subscriber of a durable topic has failed on. The class is Unwilling for an
// exception, which sets the events aside unless the policy repeats them, and Unreachable if there was no reply.
func (r *Receiver) Reject(f Failure, events ...*Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures.state == closed || len(events) == 0 {
		return
	}
	f.Err = truncateError(withoutTraceback(f.Err))
	a := r.failures.reject(f, events[0].core().Checksum(), len(events), r.situation())
	if a.verb != setAsideInSpareRoom {
		r.act(a)
		return
	}
	for _, ev := range events {
		r.refuse(Refusal{ev, f.Err})
	}
}

// Oversized reports an event in flight that does not fit in the receiver's message size limit. It is dropped, or set aside if
// it is durable. A durable link must have no other event in flight.
func (r *Receiver) Oversized(ev *Event, limit int) {
	if !r.Durable() || r.hub.config.Record == nil {
		r.Drop(ev, TooLarge)
		return
	}
	r.Reject(Failure{Unsupported, fmt.Errorf("%w: it has %d bytes, and the limit of a message is %d",
		ErrTooLarge, len(ev.Tail), limit)}, ev)
}

// Unanswered reports how long the reply to a durable subscriber's oldest event has been due. If that is too long, it returns
// the error with which the sender should call [Receiver.Reject].
func (r *Receiver) Unanswered(due, sendTimeout time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failures.unanswered(due, sendTimeout, r.situation())
}

// withoutTraceback keeps the first and the last line of a long exception. Languages name its cause in one or the other.
func withoutTraceback(err error) error {
	lines := strings.Split(strings.TrimSpace(fmt.Sprint(err)), "\n")
	if len(lines) <= 3 {
		return err
	}
	return &truncatedError{fmt.Sprintf("%.250s ... %s", lines[0], lines[len(lines)-1]), err}
}

// reached follows a reply.
func (r *Receiver) reached() {
	if recovered := r.failures.succeed(time.Now()); recovered {
		r.countFailing()
		r.queue.window = r.window
		r.hub.reaper.withdraw(r)
		r.logRecovery()
	}
}

// logOutage logs the first failure of an outage.
func (r *Receiver) logOutage(cause error) {
	if r.group != "" {
		r.log.Info("queue group takes no events, retrying", "topic", r.name, "group", r.group, "error", cause)
		return
	}
	r.log.Info("delivery failed, retrying", "topic", r.name, "receiver", r.label(), "link", r.link, "error", cause)
}

func (r *Receiver) logRecovery() {
	if r.group != "" {
		r.log.Info("queue group takes events again", "topic", r.name, "group", r.group)
		return
	}
	r.log.Info("receiver recovered", "topic", r.name, "receiver", r.label(), "link", r.link)
}

// settle follows the delivery or the drop of an event.
func (r *Receiver) settle() {
	r.act(r.failures.settle())
	r.review()
}

func (r *Receiver) review() {
	if r.failures.repeats.stage == collecting { // a healthy receiver does not pay for the situation
		r.act(r.failures.review(r.situation()))
	}
}

// Each failing receiver beyond unpacedFailing adds retryPace to the shortest delay between a subscriber's attempts. A node
// with thousands of dead subscribers thus dials a few hundred times per second.
const (
	unpacedFailing = 1000
	retryPace      = 3 * time.Millisecond
)

func (r *Receiver) situation() situation {
	s := situation{
		now: time.Now(), present: r.hub.config.Presence.Since(),
		link: r.link, durable: r.Durable(), keep: time.Duration(r.keep.Load()), retry: r.Retry(),
		unlimited: r.unlimited.Load(), held: r.hub.holds(r), overrun: r.queue.overrun, inFlight: r.queue.inFlight,
	}
	if !r.link {
		s.leastDelay = time.Duration(r.hub.failing.Load()-unpacedFailing) * retryPace
	}
	return s
}

// decide makes one transition, for the reaper.
func (r *Receiver) decide(transition func(*failures, situation) action) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.act(transition(&r.failures, r.situation()))
}

func (r *Receiver) act(a action) {
	q := r.queue
	if a.requeue {
		q.recall()
	}
	if a.failure != nil && a.failure.Class != Hard && q.limits.Policy == DropOldest {
		q.window = 0 // nothing is in flight, so the limits now cover the oldest events too
		q.trim()
		r.setAlarm(false)
	}
	r.countFailing()
	switch a.verb {
	case backOff:
		if a.first {
			r.logOutage(a.failure.Err)
		}
		r.notified = true
		r.finish = false
		r.stopTimer()
		r.timer = time.AfterFunc(a.delay, r.resume)
	case sendNext:
		time.AfterFunc(0, r.wakeIfQueued) // the sender has rested, and may hold its lock now
	case setAside:
		r.hub.reaper.addExhausted(r, r.failures.repeats.failure)
	case remove:
		neverConnected := q.inFlight == 0 && r.address == ""
		r.finish = a.first && neverConnected && errors.Is(a.failure.Err, errQueueLimit)
		r.notified = true
		r.stopTimer()
		r.hub.reaper.condemn(r, *a.failure)
	}
}

// countFailing keeps Hub.failing up to date.
func (r *Receiver) countFailing() {
	failing := r.failures.failing()
	switch {
	case failing && !r.counted:
		r.hub.failing.Add(1)
	case !failing && r.counted:
		r.hub.failing.Add(-1)
	}
	r.counted = failing
}

func (r *Receiver) stopTimer() {
	if r.timer != nil {
		r.timer.Stop()
	}
}

// resume ends a backoff.
func (r *Receiver) resume() {
	r.mu.Lock()
	if r.failures.resume() {
		r.notified = false
		r.watchAbsence()
		r.watchLink()
	}
	r.mu.Unlock()
	r.wakeIfQueued()
}
