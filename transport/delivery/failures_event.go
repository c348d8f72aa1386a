package delivery

import (
	"errors"
	"fmt"
	"time"
)

// Under a policy with Retry, an event that a subscriber fails on returns to the front of its queue. A crash does not show
// which of several events in flight caused it, so all are suspects, and are then sent one at a time. One that keeps
// failing alone is set aside in a file, and so is an event that is too large under any durable policy.

// repeats is a durable receiver's record of the events that it has failed on.
type repeats struct {
	stage stage
	// rejected counts the failed events in flight, and failure is the last cause.
	rejected int
	failure  Failure
	// suspects is the number of events that remain to be sent one at a time.
	suspects int

	// These describe the event that failed first. attempts is 0 if there is none.
	event    uint32 // its checksum
	attempts int
	spent    time.Duration // counts towards Retry
	last     time.Time     // of the last attempt
	absent   bool          // the subscriber has been unreachable since then
}

// stage is the state of a receiver's events.
type stage int

const (
	flowing    stage = iota
	collecting       // an event has failed, and stays in flight until the others have an outcome
	isolating        // the suspects are sent one at a time
	storing          // the only event in flight is being set aside
)

// room returns how many of the wanted events the sender may take.
func (m *failures) room(wanted, inFlight int) int {
	switch {
	case !m.active():
		return 0
	case m.repeats.stage == flowing:
		return wanted
	case inFlight == 0:
		return min(wanted, 1)
	}
	return 0
}

// unanswered records how long a reply has been due, and returns an error if the event has failed for that.
func (m *failures) unanswered(due, sendTimeout time.Duration, s situation) error {
	m.last.owed = s.now.Add(-due)
	if limit := max(sendTimeout, s.retry/2); s.retry > 0 && due >= limit {
		return fmt.Errorf("no reply within %v", limit)
	}
	return nil
}

// reject records events in flight that a subscriber has failed on. event is the checksum of the first.
func (m *failures) reject(f Failure, event uint32, events int, s situation) action {
	if f.Class == Unwilling && s.retry == 0 {
		m.last.failure = f
		return action{verb: setAsideInSpareRoom}
	}
	m.repeats.add(f, event, events)
	return m.review(s)
}

// kept records events that could neither be set aside in spare room, nor be dropped. They are repeated.
func (m *failures) kept(cause error, event uint32, events int, s situation) action {
	m.counting = s.now // it is not absent
	m.repeats.add(Failure{Unwilling, cause}, event, events)
	return m.review(s)
}

func (p *repeats) add(f Failure, event uint32, events int) {
	if p.rejected == 0 && event != p.event {
		p.event = event
		p.attempts = 0
	}
	p.stage = collecting
	p.rejected += events
	p.failure = f
}

// settle records that an event was delivered or dropped. While the stage is collecting, review must follow.
func (m *failures) settle() action {
	p := &m.repeats
	if p.rejected > 0 {
		return action{}
	}
	p.attempts = 0
	if p.stage == flowing {
		return action{}
	}
	p.suspects = max(0, p.suspects-1)
	p.release()
	return action{verb: sendNext}
}

// release enters the stage in which no rejected event is in flight.
func (p *repeats) release() {
	p.rejected = 0
	p.stage = flowing
	if p.suspects > 0 {
		p.stage = isolating
	}
}

// review decides about the rejected events, once no other is in flight.
func (m *failures) review(s situation) action {
	p := &m.repeats
	if p.stage != collecting || p.rejected < s.inFlight {
		return action{}
	}
	wasAlone := p.suspects > 0 && p.rejected == 1
	tooLarge := errors.Is(p.failure.Err, ErrTooLarge)
	p.countAttempt(s)
	if s.retry == 0 && !tooLarge {
		return m.repeat(p.failure, s)
	}
	p.suspects = max(p.suspects, p.rejected)
	m.counting = s.now // it is not absent
	exhausted := wasAlone && p.spent >= s.retry
	hopeless := tooLarge && p.rejected == 1
	if exhausted || hopeless {
		p.stage = storing
		return action{verb: setAside}
	}
	return m.repeat(p.failure, s)
}

func (p *repeats) countAttempt(s situation) {
	switch gap := s.now.Sub(p.last); {
	case p.attempts == 0:
		p.spent = 0
	case p.absent && s.retry > 0: // one long absence must not use up the time
		p.spent += min(gap, s.retry/2)
	default:
		p.spent += gap
	}
	p.attempts++
	p.last = s.now
	p.absent = false
}

// repeat has the rejected events sent again after a backoff.
func (m *failures) repeat(f Failure, s situation) action {
	m.repeats.release()
	a := m.fail(f, s)
	a.requeue = true
	return a
}

// stored records that the event was set aside.
func (m *failures) stored() action {
	m.repeats.rejected = 0
	return m.settle()
}

// notStored records that the event could not be set aside. It stays in the backlog.
func (m *failures) notStored(cause error, s situation) action {
	return m.repeat(Failure{m.repeats.failure.Class, cause}, s)
}

// inherit continues the record of a replaced receiver, whose events are all back in the queue. A subscriber that crashes on
// an event may return on a new port each time.
func (m *failures) inherit(old *failures) {
	m.repeats = old.repeats
	m.repeats.absent = true
	m.repeats.release()
}

// heldUpAfter is how long a subscriber that is present may make no progress before the status reports that.
const heldUpAfter = 30 * time.Second

// condition is how a durable subscriber is doing.
type condition int

const (
	healthy   condition = iota
	absent              // it cannot be reached
	silent              // it owes a reply
	withheld            // its certificate has expired
	repeating           // it fails on an event
	stuck               // it has done so for heldUpAfter
)

// condition describes a durable subscriber for the status.
func (m *failures) condition(now time.Time, queued, inFlight int) (c condition, cause error) {
	p := &m.repeats
	cause = m.last.failure.Err
	_, kept := errors.AsType[notSetAside](p.failure.Err) // a later refusal has no outcome until its write
	if cause == nil || p.absent || kept {
		cause = p.failure.Err
	}
	hasLeft := p.absent && now.Sub(p.last) > heldUpAfter
	failsOnEvent := p.attempts > 1 && !hasLeft && queued > 0
	switch {
	case failsOnEvent && p.spent >= heldUpAfter:
		return stuck, cause
	case failsOnEvent, kept && !p.absent && m.failing():
		return repeating, cause
	case inFlight > 0 && min(now.Sub(m.last.owed), now.Sub(m.last.succeeded)) > heldUpAfter:
		return silent, cause
	case m.failing():
		return absent, cause
	}
	return healthy, nil
}

// forgetRepeats ends the repetition of events, for a receiver that is no longer durable.
func (m *failures) forgetRepeats() { m.repeats = repeats{} }
