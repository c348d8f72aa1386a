package delivery

// Queue holds the events of one receiver. An event is either waiting or in flight, which means taken and not yet
// delivered, lost or returned. The limits apply to waiting events; the sender limits those in flight. A Queue is not
// safe for concurrent use, and none of its methods touches the disk.
type Queue struct {
	limits Limits
	window int     // see Windowed
	budget *Budget // if nil, only the limits apply
	owner  Owner
	order  int // creation order within the budget
	// receiver is set if the queue belongs to a Hub, and so is saved across a restart.
	receiver *Receiver

	// The events, from the oldest to the newest.
	sent    deque // in flight; kept to account for their memory
	head    deque // returned, or exempt from the limits
	spooled spooled
	tail    deque

	counts Counts
	// overrun is set when the budget has dropped events under the policy RemoveSubscriber.
	overrun bool

	followed map[*Event]*followed // traced events; usually nil
}

// NewQueue returns an empty queue outside any budget; see [Budget.NewQueue].
func NewQueue(l Limits) *Queue { return &Queue{limits: l} }

// Offer adds an event with its arrival time in nanoseconds, taken from [Budget.Now] if the queue has a budget. If the
// queue is full and the policy is RemoveSubscriber, it drops the event and returns false.
func (q *Queue) Offer(ev *Event, at int64) bool { return q.OfferTagged(ev, at, 0) }

// OfferTagged is like Offer, and stores a tag below 1<<63 that [Queue.TakeTagged] returns.
func (q *Queue) OfferTagged(ev *Event, at int64, tag uint64) bool {
	q.countOffered(ev.Count())
	if q.limits.Policy == RemoveSubscriber && q.full(ev) {
		q.markDropped(ev, QueueFull)
		q.drop(ev.Count(), QueueFull)
		return false
	}
	q.tail.pushBack(slot{ev, at, tag})
	q.budget.admit(ev, q)
	q.trim()
	q.watch()
	return true
}

// countOffered counts n events as offered and queued.
func (q *Queue) countOffered(n int) {
	q.counts.Offered += uint64(n)
	q.counts.Queued += uint64(n)
}

// watch makes sure that the events which now wait in memory reach the disk if they keep waiting.
func (q *Queue) watch() {
	if q.synced() {
		q.budget.watchBacklogs()
	}
}

// next returns the deque that holds the oldest waiting event. It returns nil if no event is waiting, or if that event
// has yet to be read from the spool or reserved.
func (q *Queue) next() *deque {
	switch s := &q.spooled; {
	case q.head.n > 0:
		return &q.head
	case q.tail.n > 0 && s.events == 0:
		return &q.tail
	case s.cache.n > 0 && q.reserved():
		return &s.cache
	}
	return nil
}

// pop removes the oldest event of head, tail or the spool's cache.
func (q *Queue) pop(d *deque) slot {
	if d == &q.spooled.cache {
		return q.popCached()
	}
	return d.popFront()
}

// drop counts n waiting or in-flight events as dropped.
func (q *Queue) drop(n int, reason Reason) {
	q.counts.Queued -= uint64(n)
	q.counts.Dropped[reason] += uint64(n)
}

// dropFront drops the oldest event of d.
func (q *Queue) dropFront(d *deque, reason Reason) {
	s := q.pop(d)
	q.markDropped(s.ev, reason)
	q.drop(s.ev.Count(), reason)
	q.budget.release(s.ev)
	if q.owner.Dropped != nil {
		for range s.ev.Count() {
			q.owner.Dropped(s.tag)
		}
	}
}

// Take appends the oldest waiting events to dst and marks them as in flight. It takes at most maxEvents, with at most
// maxBytes of tails, except that the first event may have any size. It stops at events that are still in the spool;
// [Owner.Changed] is called once they have been read.
func (q *Queue) Take(dst []*Event, maxEvents, maxBytes int) []*Event {
	had := len(dst)
	for d := q.next(); d != nil && len(dst)-had < maxEvents; d = q.next() {
		maxBytes -= len(d.front().ev.Tail)
		if maxBytes < 0 && len(dst) > had {
			break
		}
		s := q.pop(d)
		q.sent.pushBack(s)
		dst = append(dst, s.ev)
	}
	q.readAhead()
	if q.followed != nil {
		q.markMoved(dst[had:], Sent)
	}
	return dst
}

// TakeTagged takes one event and returns it with its tag. ev is nil if no event is available now.
func (q *Queue) TakeTagged() (ev *Event, tag uint64) {
	if d := q.next(); d != nil {
		tag = d.front().tag
	}
	var one [1]*Event
	q.Take(one[:0], 1, 0)
	return one[0], tag
}

// Done counts n in-flight events as delivered.
func (q *Queue) Done(n int) {
	if n == q.sent.events {
		q.budget.recycle(&q.sent)
	}
	q.releaseSent(n)
	q.counts.Queued -= uint64(n)
	q.counts.Delivered += uint64(n)
	if q.followed != nil {
		q.markReported(n, true, 0)
	}
}

// Lose counts n in-flight events as dropped.
func (q *Queue) Lose(n int, reason Reason) {
	q.releaseSent(n)
	q.drop(n, reason)
	if q.followed != nil {
		q.markReported(n, false, reason)
	}
}

// releaseSent refunds the memory of n in-flight events. Senders do not say which events they mean, so it releases the
// oldest.
func (q *Queue) releaseSent(n int) {
	for n > 0 && q.sent.n > 0 {
		ev := q.sent.popFront().ev
		n -= ev.Count()
		q.budget.release(ev)
	}
}

// Return puts in-flight events back at the front of the queue. They must be in the order in which they were taken. They
// keep their arrival times; at is used if a time is unknown.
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
		q.markMoved(events, Waiting)
	}
	q.trim()
	q.watch()
}

// Clear drops all waiting events.
func (q *Queue) Clear(reason Reason) {
	if q.spooled.events > 0 {
		q.dropAllSpooled(reason)
		q.budget.manifestChanged()
	}
	for d := q.next(); d != nil; d = q.next() {
		q.dropFront(d, reason)
	}
}

// Close drops all waiting and in-flight events, and removes the queue from its budget. Nothing may be offered
// afterwards.
func (q *Queue) Close(reason Reason) {
	q.Clear(reason)
	q.Lose(int(q.counts.Queued), reason)
	q.budget.remove(q)
}

// Waiting returns the number of waiting events.
func (q *Queue) Waiting() int {
	return q.head.events + q.spooled.events + q.tail.events
}

// Bytes returns the size of the waiting events, as [Limits] counts it.
func (q *Queue) Bytes() int { return q.head.bytes + q.spooled.bytes + q.tail.bytes }

// Oldest returns the arrival time of the oldest waiting event, if there is one.
func (q *Queue) Oldest() (at int64, found bool) {
	if d := q.next(); d != nil {
		return d.front().at, true
	}
	if q.spooled.events > 0 {
		return q.spooled.spans[0].At, true
	}
	return 0, false
}

// Counts returns the counters.
func (q *Queue) Counts() Counts { return q.counts }
