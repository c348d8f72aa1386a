package delivery

import "time"

// failures decides what follows from the outcomes of a receiver's deliveries: to retry, to wait, to set an event aside or
// to remove the receiver. It has no lock, clock or I/O. Its methods take what happened, and return what to do.
// Only they change its fields.
//
// This file has the states of the receiver, and failures_event.go those of its events. DESIGN.md has the diagrams.
type failures struct {
	state state
	rules Rules

	outage Outage
	down   time.Time // start of the outage
	// counting is since when the outage counts towards a removal.
	counting time.Time
	// graceUntil is set for a saved backlog. Its receiver may have been restarted together with this node, so it may be
	// unreachable until then.
	graceUntil time.Time
	verdict    error // why this node wants the receiver removed

	last    lastOutcomes
	repeats repeats
}

// state is a receiver's delivery state.
type state int

const (
	working   state = iota
	waiting         // in an outage, until the backoff ends
	retrying        // in an outage, and sending
	condemned       // the reaper is removing it
	suspended       // the node is stopping
	closed
)

// lastOutcomes is what the status shows of recent deliveries.
type lastOutcomes struct {
	failure           Failure
	failed, succeeded time.Time
	owed              time.Time // since when a durable receiver owes a reply
}

// situation is what a decision depends on, besides the outcomes.
type situation struct {
	now time.Time
	// present is since when this node has been neither cut off nor paused. Earlier failures may be its own.
	present time.Time
	// leastDelay is a lower limit for the backoff.
	leastDelay time.Duration

	link, durable bool
	keep, retry   time.Duration // of a durable receiver's policy
	unlimited     bool          // keep does not apply: only a user removes the receiver
	held          bool          // see Hub.holds
	overrun       bool          // see Queue.overrun
	inFlight      int
}

// action is a decision. The zero value means to carry on.
type action struct {
	verb verb
	// requeue returns all events in flight to the queue first.
	requeue bool
	delay   time.Duration // of backOff
	// failure is set if a delivery has failed, and first if that began an outage.
	failure *Failure
	first   bool
}

type verb int

const (
	carryOn             verb = iota
	backOff                  // stop sending, and call resume after the delay
	sendNext                 // wake the sender
	setAsideInSpareRoom      // set the rejected events aside while later ones go on; call kept if they have to stay
	setAside                 // write the event in flight to a file, and call stored or notStored
	remove                   // have the reaper remove the receiver
)

// active reports whether the receiver may be sent events.
func (m *failures) active() bool { return m.state == working || m.state == retrying }

// failing reports whether the receiver is in an outage.
func (m *failures) failing() bool {
	return m.state == waiting || m.state == retrying || m.state == condemned
}

// setRetries sets Rules.Retry. With -1, an unreachable receiver is never removed.
func (m *failures) setRetries(n int) { m.rules.Retry = n }

// excuseUntil lets the receiver of a saved backlog be unreachable until the given time.
func (m *failures) excuseUntil(end time.Time) { m.graceUntil = end }

// expectReply records that a durable receiver owes a reply from now on.
func (m *failures) expectReply(now time.Time) { m.last.owed = now }

// noteError records an error for the status. It begins no outage.
func (m *failures) noteError(err error, now time.Time) {
	m.last.failure.Err = err
	m.last.failed = now
}

// succeed records a reply, and reports whether it ends an outage.
func (m *failures) succeed(now time.Time) (recovered bool) {
	m.last.succeeded = now
	m.graceUntil = time.Time{}
	if m.state != retrying {
		return false
	}
	m.state = working
	m.verdict = nil
	m.outage.Success()
	return true
}

// miss records a delivery that did not reach the receiver's object.
func (m *failures) miss(f Failure, s situation) action {
	m.repeats.absent = true
	return m.fail(f, s)
}

// fail records a failed delivery or ping.
func (m *failures) fail(f Failure, s situation) action {
	targetJustGone := s.durable && s.link && f.Class == Hard && m.last.failure.Class != Hard
	m.last.failure, m.last.failed = f, s.now
	if targetJustGone {
		m.counting = s.now
	}
	f.Class = m.classOf(f, s)
	cutsBackoffShort := m.state == waiting && f.Class == Hard
	if !m.active() && !cutsBackoffShort {
		return action{}
	}
	first := m.state == working
	if first {
		m.down = s.now
	}
	if !m.counts(s) {
		m.counting = s.now
		m.outage.counted = 0
	}
	next, exhausted := m.count(f, s)
	if exhausted {
		m.state = condemned
		m.verdict = f.Err
		return action{verb: remove, failure: &f, first: first}
	}
	a := m.wait(next, s)
	a.failure, a.first = &f, first
	return a
}

// counts reports whether there is an outage whose failures so far count towards a removal.
func (m *failures) counts(s situation) bool {
	return m.state != working && !m.counting.Before(s.present)
}

// classOf returns the class with which a failure counts. A durable subscriber that restarts may not have added its object
// yet, and the target of a durable link may be created again within the policy's Keep.
func (m *failures) classOf(f Failure, s situation) Class {
	goneForKeep := s.link && !s.unlimited && m.counts(s) && s.now.Sub(m.counting) >= s.keep
	if f.Class == Hard && s.durable && !goneForKeep {
		return Unwilling
	}
	return f.Class
}

// count adds a failure to the outage. It returns the time of the next attempt, unless the receiver is to be removed.
func (m *failures) count(f Failure, s situation) (next time.Time, exhausted bool) {
	rules := m.paced(s)
	switch {
	case s.unlimited, f.Class == Unsupported, f.Class == Unreachable && s.now.Before(m.graceUntil):
		rules.Retry = -1
	case !m.graceUntil.IsZero() && rules.Retry >= 0: // the failures so far do not count
		m.graceUntil = time.Time{}
		m.outage = Outage{}
	}
	next, exhausted = m.outage.Fail(s.now, f.Class == Hard, rules)
	keptUntil := m.counting.Add(s.keep)
	switch {
	case !exhausted:
		return next, false
	case s.durable && !s.link && s.now.Before(keptUntil):
		return m.outage.extend(s.now, keptUntil, rules), false
	case s.held:
		return m.outage.Pardon(s.now, rules), false
	}
	return next, true
}

func (m *failures) paced(s situation) Rules {
	rules := m.rules
	rules.FirstDelay = max(rules.FirstDelay, s.leastDelay)
	rules.MaxDelay = max(rules.MaxDelay, s.leastDelay)
	return rules
}

// wait begins a backoff, which drops any verdict.
func (m *failures) wait(until time.Time, s situation) action {
	m.state = waiting
	m.verdict = nil
	return action{verb: backOff, delay: until.Sub(s.now)}
}

// resume ends a backoff, and reports whether there was one.
func (m *failures) resume() bool {
	if m.state != waiting {
		return false
	}
	m.state = retrying
	return true
}

// acquit drops a verdict that was vetoed. Failures can bring it back after one discard interval.
func (m *failures) acquit(s situation) action {
	if m.state != condemned {
		return action{}
	}
	return m.wait(m.outage.Pardon(s.now, m.rules), s)
}

// startOver drops a verdict that the cluster could not confirm or commit. The failures so far may be this node's own, so
// the outage counts from now.
func (m *failures) startOver(s situation) action {
	if m.state != condemned {
		return action{}
	}
	m.counting = s.now
	return m.wait(m.outage.restart(s.now, m.paced(s)), s)
}

// reconsider drops a verdict, so that the next failure is judged by a new policy.
func (m *failures) reconsider(s situation) action {
	if m.state != condemned {
		return action{}
	}
	return m.wait(s.now, s)
}

// countAgain is reconsider for an outage that counts towards a removal only from now on.
func (m *failures) countAgain(s situation) action {
	m.counting = s.now
	return m.reconsider(s)
}

// propose checks a verdict just before the reaper proposes it, and reports whether to do so.
func (m *failures) propose(s situation) (bool, action) {
	if !m.verdictIsFinal(s) && !m.counts(s) {
		return false, m.startOver(s)
	}
	return m.state == condemned, action{}
}

// verdictIsFinal reports whether the receiver has lost events under the policy RemoveSubscriber. That evidence does not
// age: the receiver must get no event after the gap.
func (m *failures) verdictIsFinal(s situation) bool { return m.state == condemned && s.overrun }

// end enters the state suspended or closed.
func (m *failures) end(final state) { m.state = max(m.state, final) }
