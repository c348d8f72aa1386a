package delivery

// Policy selects what happens when a receiver's queue is full.
type Policy int

const (
	// DropOldest drops the oldest events in favor of new ones.
	DropOldest Policy = iota
	// RemoveSubscriber removes the receiver, as a Hard failure does.
	RemoveSubscriber
)

// Limits restricts the size of one queue, in memory and in the spool together. A zero field means no limit. An empty
// queue accepts one event of any size.
type Limits struct {
	// Events is the maximum number of waiting events.
	Events int
	// Bytes is the maximum size of the waiting events. Each counts as the length of its tail plus 64.
	Bytes int
	// Policy applies when a limit is reached or the [Budget] is used up.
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

// full reports whether adding ev would exceed a limit.
func (q *Queue) full(ev *Event) bool {
	over := func() bool { return q.limits.exceeded(q.Waiting()+1, q.Bytes()+ev.size()) }
	if !over() {
		return false
	}
	defer q.putBack(q.setAside(make([]slot, 0, 8)))
	return over()
}

// trim drops the oldest events until the queue is within its limits.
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

// setAside removes the events that the sender would have taken if its connection were up. As in IceStorm, the limits do
// not apply to them.
func (q *Queue) setAside(aside []slot) []slot {
	for d := q.next(); d != nil && len(aside)+q.sent.n < q.window; d = q.next() {
		aside = append(aside, q.pop(d))
	}
	return aside
}

func (q *Queue) putBack(aside []slot) {
	for i := len(aside) - 1; i >= 0; i-- {
		q.head.pushFront(aside[i])
	}
}

// urgeBytes limits how much a sender holds back for batching. Larger batches save nothing and only use memory.
const urgeBytes = 256 << 10

// shouldFlush reports whether a batching sender should send now, because the queue is half full or holds urgeBytes.
func (q *Queue) shouldFlush() bool {
	bytes := q.Bytes()
	return bytes >= urgeBytes || q.limits.exceeded(2*q.Waiting()+1, 2*bytes+1)
}
