package delivery

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
)

// Under a policy with Retry, an event that a subscriber fails on returns to the front of its queue. A crash does not show
// which of several events in flight caused it, so all are suspects, and are then sent one at a time. One that keeps
// failing alone is set aside in a file.

// repeats is a durable subscriber's record of the events that it has failed on.
type repeats struct {
	// rejected has the failed events that stay in flight until the others have an outcome, and failure the last cause.
	rejected []*Event
	failure  Failure
	// suspects is the number of events that remain to be sent one at a time.
	suspects int

	// These describe the first event of the queue. attempts is 0 unless it has failed.
	event    uint32 // its checksum
	attempts int
	spent    time.Duration // counts towards Retry
	last     time.Time     // of the last attempt
	absent   bool          // the subscriber has been unreachable since then
}

// Retry returns how long an event that the receiver fails on is repeated, or 0 if its policy sets no time.
func (r *Receiver) Retry() time.Duration { return time.Duration(r.retry.Load()) }

// Reject reports events in flight that a subscriber of a durable topic has failed on. The class is Unwilling for an
// exception, which drops the events unless the policy repeats them, and Unreachable if there was no reply.
func (r *Receiver) Reject(f Failure, events ...*Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed {
		return
	}
	f.Err = truncateError(withoutTraceback(f.Err))
	if f.Class != Unwilling || r.Retry() > 0 {
		r.repeats.rejected = append(r.repeats.rejected, events...)
		r.repeats.failure = f
		r.repeatRejected()
		return
	}
	for _, ev := range events {
		r.queue.moveToFront(ev)
		r.lose(1, Refused)
	}
	r.lastErr = f.Err
	r.hub.refusals.add(r, len(events), f.Err)
	r.reached()
	r.noteOutcome()
}

// withoutTraceback keeps the first and the last line of a long exception. Languages name its cause in one or the other.
func withoutTraceback(err error) error {
	lines := strings.Split(strings.TrimSpace(fmt.Sprint(err)), "\n")
	if len(lines) <= 3 {
		return err
	}
	return &truncatedError{fmt.Sprintf("%.250s ... %s", lines[0], lines[len(lines)-1]), err}
}

// awaitsSuspect reports whether the events in flight must have an outcome before the next is taken. r.mu must be held.
func (r *Receiver) awaitsSuspect() bool {
	return r.queue.inFlight > 0 && r.repeats.suspects+len(r.repeats.rejected) > 0
}

// noteOutcome follows the delivery or the drop of an event. r.mu must be held.
func (r *Receiver) noteOutcome() {
	p := &r.repeats
	if len(p.rejected) > 0 {
		r.repeatRejected()
		return
	}
	p.attempts = 0
	if p.suspects > 0 {
		p.suspects--
		time.AfterFunc(0, r.wakeIfQueued) // the sender has rested, and holds its lock now
	}
}

// repeatRejected decides about the rejected events, once no other is in flight. r.mu must be held.
func (r *Receiver) repeatRejected() {
	p, retry := &r.repeats, r.Retry()
	if len(p.rejected) == 0 || len(p.rejected) < r.queue.inFlight {
		return
	}
	wasAlone := p.suspects > 0 && len(p.rejected) == 1
	p.countAttempt(p.rejected[0], retry)
	if retry > 0 {
		p.suspects = max(p.suspects, len(p.rejected))
		r.counting = time.Now() // it is not absent
	}
	if retry > 0 && wasAlone && p.spent >= retry {
		r.hub.reaper.addExhausted(r, p.failure)
		return
	}
	r.requeueRejected(p.failure)
}

// requeueRejected needs r.mu.
func (r *Receiver) requeueRejected(f Failure) {
	r.repeats.rejected = nil
	r.queue.recall()
	r.fail(f)
}

func (p *repeats) countAttempt(ev *Event, retry time.Duration) {
	now, event := time.Now(), crc32.ChecksumIEEE(ev.Tail)
	switch gap := now.Sub(p.last); {
	case p.attempts == 0 || event != p.event:
		p.attempts, p.spent = 0, 0
	case p.absent && retry > 0: // one long absence must not use up the time
		p.spent += min(gap, retry/2)
	default:
		p.spent += gap
	}
	p.attempts++
	p.event, p.last, p.absent = event, now, false
}

func (p *reaper) addExhausted(r *Receiver, f Failure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exhausted[r] = f
	p.exhaustedAdded.Notify()
}

func setAsideAll(ctx context.Context, exhausted map[*Receiver]Failure) {
	for r, f := range exhausted {
		if ctx.Err() == nil {
			r.setAside(f)
		}
	}
}

var errNoRecord = errors.New("this node keeps no failed events")

// setAside writes the rejected event to a file, and only then removes it from the backlog.
func (r *Receiver) setAside(f Failure) {
	ev, at := r.exhaustedEvent()
	if ev == nil {
		return
	}
	path, err := r.hub.budget.failed.Path(r.name, r.label()), errNoRecord
	if record := r.hub.config.Record; record != nil {
		err = r.hub.budget.setAside(path, record(r.name, at, ev.Parts()))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.state == closed || !slices.Contains(r.repeats.rejected, ev):
	case err != nil:
		r.requeueRejected(Failure{f.Class, fmt.Errorf("the event cannot be set aside (%v): %w", err, f.Err)})
	default:
		r.log.Error("an event that a subscriber kept failing on is set aside", "topic", r.name, "receiver", r.label(),
			"attempts", r.repeats.attempts, "error", f.Err, "file", path)
		r.repeats.rejected = nil
		r.lose(1, Refused)
		r.reached()
		r.notified = false
		r.noteOutcome()
	}
}

// exhaustedEvent returns the rejected event with its arrival time, or nil if the receiver no longer has it.
func (r *Receiver) exhaustedEvent() (*Event, time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state == closed || len(r.repeats.rejected) != 1 || r.queue.inFlight != 1 {
		return nil, time.Time{}
	}
	e := (*r.queue.sent)[0]
	e.Event.Keep()
	return (*Event)(e.Event), time.Unix(0, e.At+r.queue.store.Correction())
}
