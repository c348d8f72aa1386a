package delivery

// Queue holds the events of one receiver: those that wait, and those under way
// (taken and not yet delivered, lost or returned). The bounds are on what
// waits; what is under way the taker bounds. It keeps no lock, and none of its
// methods touches the disk.
type Queue struct {
	limits Limits
	window int     // see Windowed
	budget *Budget // nil: only the limits apply
	owner  Owner
	order  int // in which the budget made its queues

	// The events, from the oldest to the newest.
	sent    deque // under way; kept for the memory they take
	head    deque // returned, or read back from the spool
	spooled spooled
	tail    deque

	counts Counts
	// overrun: the budget dropped events, and the policy is RemoveSubscriber.
	overrun bool

	followed map[*Event]*followed // those that traces follow; nil as a rule
}

// NewQueue returns an empty queue outside any budget; see [Budget.NewQueue].
func NewQueue(l Limits) *Queue { return &Queue{limits: l} }

// Offer adds an event that came at the given time (nanoseconds; by
// [Budget.Now] if the queue has a budget). It reports false where the policy
// is RemoveSubscriber and the queue is full; the event is dropped then.
func (q *Queue) Offer(ev *Event, at int64) bool { return q.OfferTagged(ev, at, 0) }

// OfferTagged is Offer with a number below 1<<63 that [Queue.TakeTagged] gives back.
func (q *Queue) OfferTagged(ev *Event, at int64, tag uint64) bool {
	q.pass(ev.Count())
	if q.limits.Policy == RemoveSubscriber && q.full(ev) {
		q.left(ev, QueueFull)
		q.drop(ev.Count(), QueueFull)
		return false
	}
	q.tail.pushBack(slot{ev, at, tag})
	q.budget.admit(ev, q)
	q.trim()
	return true
}

// pass counts n events as offered and queued.
func (q *Queue) pass(n int) {
	q.counts.Offered += uint64(n)
	q.counts.Queued += uint64(n)
}

// next returns the part that holds the oldest waiting event; nil if that is in
// the spool, or none waits.
func (q *Queue) next() *deque {
	switch {
	case q.head.n > 0:
		return &q.head
	case q.tail.n > 0 && q.spooled.events == 0:
		return &q.tail
	}
	return nil
}

// drop counts n events that left the queue, or what is under way.
func (q *Queue) drop(n int, reason Reason) {
	q.counts.Queued -= uint64(n)
	q.counts.Dropped[reason] += uint64(n)
}

// dropFront drops the oldest event of head or tail.
func (q *Queue) dropFront(d *deque, reason Reason) {
	s := d.popFront()
	q.left(s.ev, reason)
	q.drop(s.ev.Count(), reason)
	q.budget.release(s.ev)
	if q.owner.Dropped != nil {
		for range s.ev.Count() {
			q.owner.Dropped(s.tag)
		}
	}
}

// Take moves the oldest events to dst until there are none, or maxEvents of
// them, or one more would pass maxBytes of tails; the first one is taken
// whatever its size. They are under way then. Take stops short of events that
// are still in the spool; [Owner.Changed] says when they have been read.
func (q *Queue) Take(dst []*Event, maxEvents, maxBytes int) []*Event {
	had := len(dst)
	for d := q.next(); d != nil && len(dst)-had < maxEvents; d = q.next() {
		if maxBytes -= len(d.front().ev.Tail); maxBytes < 0 && len(dst) > had {
			break
		}
		s := d.popFront()
		q.sent.pushBack(s)
		dst = append(dst, s.ev)
	}
	q.readAhead()
	if q.followed != nil {
		q.moved(dst[had:], Sent)
	}
	return dst
}

// TakeTagged takes one event, with its tag; nil if none can be taken now.
func (q *Queue) TakeTagged() (ev *Event, tag uint64) {
	if d := q.next(); d != nil {
		tag = d.front().tag
	}
	var one [1]*Event
	q.Take(one[:0], 1, 0)
	return one[0], tag
}

// Done counts n events under way as delivered.
func (q *Queue) Done(n int) {
	if n == q.sent.events {
		q.budget.recycle(&q.sent)
	}
	q.settle(n)
	q.counts.Queued -= uint64(n)
	q.counts.Delivered += uint64(n)
	if q.followed != nil {
		q.reported(n, true, 0)
	}
}

// Lose counts n events under way as dropped.
func (q *Queue) Lose(n int, reason Reason) {
	q.settle(n)
	q.drop(n, reason)
	if q.followed != nil {
		q.reported(n, false, reason)
	}
}

// settle stops charging for n events under way. Senders report by number, so
// the oldest stand in for whichever they mean.
func (q *Queue) settle(n int) {
	for n > 0 && q.sent.n > 0 {
		ev := q.sent.popFront().ev
		n -= ev.Count()
		q.budget.release(ev)
	}
}

// Return puts events under way back, in the order they were taken, before
// all that wait. They keep their arrival times; at stands in for unknown ones.
func (q *Queue) Return(events []*Event, at int64) {
	for i := len(events) - 1; i >= 0; i-- {
		q.budget.retain(events[i])
		s := slot{at: at}
		if q.sent.n > 0 {
			s = q.sent.popBack()
			q.budget.release(s.ev)
		}
		s.ev = events[i]
		q.head.pushFront(s)
	}
	if q.followed != nil {
		q.moved(events, Waiting)
	}
	q.trim()
}

// Clear drops all that wait.
func (q *Queue) Clear(reason Reason) {
	for q.spooled.events > 0 {
		q.dropSpooled(q.spooled.runs[0].Events, reason)
	}
	for d := q.next(); d != nil; d = q.next() {
		q.dropFront(d, reason)
	}
}

// Close drops all that wait or are under way, and leaves the budget. Nothing
// may be offered afterwards.
func (q *Queue) Close(reason Reason) {
	q.Clear(reason)
	q.Lose(int(q.counts.Queued), reason)
	q.budget.remove(q)
}

// Waiting returns the number of events that wait.
func (q *Queue) Waiting() int {
	return q.head.events + q.spooled.events + q.spooled.extra + q.tail.events
}

// Bytes returns what the waiting events count for.
func (q *Queue) Bytes() int { return q.head.bytes + q.spooled.bytes + q.tail.bytes }

// Oldest returns when the oldest waiting event came, false where none waits.
func (q *Queue) Oldest() (at int64, found bool) {
	if d := q.next(); d != nil {
		return d.front().at, true
	}
	if q.spooled.events > 0 {
		return q.spooled.runs[0].At, true
	}
	return 0, false
}

// Counts returns the counters.
func (q *Queue) Counts() Counts { return q.counts }
