package delivery

// Policy says what happens to a receiver whose queue is full.
type Policy int

const (
	// DropOldest drops the oldest events to make room for the newest.
	DropOldest Policy = iota
	// RemoveSubscriber removes the receiver: a hard failure.
	RemoveSubscriber
)

// Limits bound one receiver's queue, in memory and in the spool together. A
// zero field sets no limit. One event of any size fits an empty queue.
type Limits struct {
	// Events is the most events that wait.
	Events int
	// Bytes is the most bytes of events that wait; each event counts 64
	// more than its tail.
	Bytes int
	// Policy says what happens at the bound, and when the [Budget] is used up.
	Policy Policy
}

func (l Limits) exceeded(events, bytes int) bool {
	return events > 1 && (l.Events > 0 && events > l.Events || l.Bytes > 0 && bytes > l.Bytes)
}

// SetLimits changes the limits, and drops the oldest events that no longer fit.
func (q *Queue) SetLimits(l Limits) {
	q.limits = l
	q.trim()
}

// full tells whether one more event would pass a bound.
func (q *Queue) full(ev *Event) bool {
	over := func() bool { return q.limits.exceeded(q.Waiting()+1, q.Bytes()+ev.size()) }
	if !over() {
		return false
	}
	defer q.putBack(q.setAside(make([]slot, 0, 8)))
	return over()
}

// trim drops the oldest events until the bounds are kept.
func (q *Queue) trim() {
	if !q.limits.exceeded(q.Waiting(), q.Bytes()) {
		return
	}
	defer q.putBack(q.setAside(make([]slot, 0, 8)))
	for q.limits.exceeded(q.Waiting(), q.Bytes()) {
		if d := q.next(); d != nil {
			q.dropFront(d, QueueFull)
		} else {
			q.dropSpooled(1, QueueFull)
		}
	}
}

// setAside removes the events that the sender would have taken if its
// connection were up. As in IceStorm, the limits do not apply to them.
func (q *Queue) setAside(aside []slot) []slot {
	for d := q.next(); d != nil && len(aside)+q.sent.n < q.window; d = q.next() {
		aside = append(aside, d.popFront())
	}
	return aside
}

func (q *Queue) putBack(aside []slot) {
	for i := len(aside) - 1; i >= 0; i-- {
		q.head.pushFront(aside[i])
	}
}

// urgeBytes is how much is held back at most to be sent together: more than
// that saves nothing, and only keeps memory busy.
const urgeBytes = 256 << 10

// pressed tells whether what is held back should be sent now: the queue is
// half full, or holds a lot.
func (q *Queue) pressed() bool {
	bytes := q.Bytes()
	return bytes >= urgeBytes || q.limits.exceeded(2*q.Waiting()+1, 2*bytes+1)
}
