package delivery

import (
	"cmp"
	"math"

	"floe/transport/delivery/internal/backlog"
)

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

func (l Limits) set() bool { return l.Events > 0 || l.Bytes > 0 }

// orUnlimited returns the limits, with a huge number for none.
func (l Limits) orUnlimited() (events, bytes int) {
	const huge = math.MaxInt / 2
	return min(cmp.Or(max(0, l.Events), huge), huge), min(cmp.Or(max(0, l.Bytes), huge), huge)
}

// SetLimits changes the limits, and drops the oldest events that no longer fit.
func (q *Queue) SetLimits(l Limits) {
	q.enforce()
	q.limits = l
	q.preload()
	q.trim()
}

// preload keeps in memory the events that the sender would have taken if its connection were up, and returns their size.
// As in IceStorm, the limits do not apply to them.
func (q *Queue) preload() backlog.State {
	if !q.limits.set() {
		return q.cursor.Preload(0)
	}
	return q.cursor.Preload(max(0, q.window-q.inFlight))
}

// full reports whether adding ev would exceed a limit.
func (q *Queue) full(ev *Event) bool {
	exempt, s := q.preload(), q.read()
	return q.limits.exceeded(s.Events-exempt.Events+1, s.Bytes-exempt.Bytes+ev.size())
}

// trim drops the oldest events until the queue is within its limits, and reports whether it dropped any.
func (q *Queue) trim() bool {
	if !q.limits.set() {
		return false
	}
	n := q.cursor.Trim(max(0, q.window-q.inFlight), q.limits.Events, q.limits.Bytes)
	if n > 0 {
		q.outcomes.Dropped[QueueFull] += uint64(n)
		q.read()
	}
	return n > 0
}

// enforce applies the limits to the events that publishers have added to a receiver's log since the last call.
func (q *Queue) enforce() {
	q.expire()
	if q.limits.set() && q.receiver != nil && q.trim() && q.limits.Policy == RemoveSubscriber {
		q.overrun = true
	}
}

// urgeBytes limits how much a sender holds back for batching. Larger batches save nothing and only use memory.
const urgeBytes = 256 << 10

// shouldFlush reports whether a batching sender should send now, because the queue is half full or holds urgeBytes.
func (l Limits) shouldFlush(s *backlog.State) bool {
	return s.Bytes >= urgeBytes || l.exceeded(2*s.Events+1, 2*s.Bytes+1)
}
