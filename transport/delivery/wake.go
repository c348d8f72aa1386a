package delivery

import (
	"math"

	"floe/transport/delivery/internal/backlog"
)

// A publisher appends an event to one log, and visits only the receivers that asked for it: those whose sender is idle,
// and those whose alarm is due because their queue may have reached a limit or the size of a batch.

// offerToAll adds an event to the log that the receivers share.
func offerToAll(receivers []*Receiver, ev *Event, now int64, b *Burst, t *Traced) {
	if len(receivers) == 0 {
		return
	}
	if t != nil {
		ev = t.beginOffers(ev, receivers)
		defer t.endOffers()
	}
	receivers[0].events.Append(backlog.Entry{Event: ev.core(), At: now}, func(r backlog.Reader) {
		r.(*queueRef).Load().receiver.notice(b, false)
	})
}

// offer adds an event for this receiver alone.
func (r *Receiver) offer(ev *Event, now int64, b *Burst, t *Traced) {
	if t != nil {
		ev = t.beginOffers(ev, []*Receiver{r})
		defer t.endOffers()
	}
	r.cursor.Append(backlog.Entry{Event: ev.core(), At: now})
	r.notice(b, false)
}

// queueChanged is called after the budget read events back or dropped some.
func (r *Receiver) queueChanged() { r.notice(nil, true) }

// notice wakes the sender for waiting events, and handles an overflow.
func (r *Receiver) notice(b *Burst, urge bool) {
	r.mu.Lock()
	if r.failures.state == closed {
		r.mu.Unlock()
		return
	}
	q := r.queue
	ready := r.sending() && !r.notified
	r.notified = r.notified || ready
	overflows := false
	if urge || r.batches || q.limits.set() {
		s := q.state()
		if overflows = q.outcomes.Dropped[QueueFull]+s.Lost > r.episode; overflows {
			r.episode = inEpisode
		}
		urge = urge || q.limits.shouldFlush(s)
		r.setAlarm(!urge)
	}
	overrun, err, address := q.overrun, r.failures.last.failure.Err, r.address
	r.mu.Unlock()
	if ready {
		r.sender.Ready(b)
	}
	if urge {
		r.sender.Urge()
	}
	if overrun {
		r.Fail(Failure{Class: Hard, Err: errQueueLimit})
	}
	if overflows {
		r.log.Warn("queue full, events are dropped",
			"topic", r.name, "receiver", r.label(), "last_error", err, "address", address)
	}
}

// A queue that is already overflowing is trimmed whenever it is used, and otherwise after this many events or bytes.
const (
	trimEvents = 1024
	trimBytes  = 256 << 10
)

// setAlarm asks for a notice when the queue exceeds a limit or, if flush is set, when a batch is due. r.mu must be held.
func (r *Receiver) setAlarm(flush bool) {
	q := r.queue
	if flush = flush && r.batches; !flush && !q.limits.set() {
		return
	}
	events, bytes := q.limits.orUnlimited()
	switch exempt := q.preload(); {
	case flush:
		events, bytes = (events-1)/2, min((bytes-1)/2, urgeBytes-1)
	case r.episode == inEpisode && (q.overrun || q.limits.Policy == DropOldest):
		s := q.read()
		events, bytes = s.Events+trimEvents, s.Bytes+trimBytes
	case exempt.Events < q.window-q.inFlight && exempt.Events == q.read().Events:
		events, bytes = 0, math.MaxInt // the next event has to be set aside before it moves to disk
	default:
		events, bytes = events+exempt.Events, bytes+exempt.Bytes
	}
	q.cursor.SetAlarm(events, bytes)
}
