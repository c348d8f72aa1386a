package delivery

import (
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"floe/transport/delivery/internal/backlog"
)

// Queue holds the events of one receiver. An event is either waiting or in flight, which means taken and not yet
// delivered, lost or returned. The limits apply to waiting events; the sender limits those in flight. A Queue is not
// safe for concurrent use, and none of its methods touches the disk.
type Queue struct {
	limits Limits
	window int     // see Windowed
	budget *Budget // if nil, only the limits apply
	store  *backlog.Store
	owner  Owner
	// receiver is set if the queue belongs to a Hub. Publishers then append to its log without calling the queue.
	receiver *Receiver

	// The waiting events are those after the cursor.
	log    *backlog.Log
	cursor *backlog.Cursor
	ref    *queueRef
	// A queue with a log of its own keeps known up to date through offers and takes, which saves locking the log. stale
	// is set when anything else has changed the cursor.
	known backlog.State
	stale atomic.Bool

	sent     *sentList // in flight, kept to account for their memory; nil if there are none
	inFlight int
	// holdsValues is set while those in flight are latest values, which are in no log; see value_feed.go.
	holdsValues bool
	outcomes    Counts // only Delivered and Dropped, without what the budget dropped
	// overrun is set when events were dropped under the policy RemoveSubscriber.
	overrun bool
	durable bool
	// inOrder is set for a link. It reports on its oldest events and returns its newest. It keeps those that it may still read.
	inOrder bool
	maxAge  time.Duration

	followed map[*Event]*followed // traced events; usually nil
}

// queueRef implements [backlog.Reader] for the queue that currently has a cursor.
type queueRef struct{ atomic.Pointer[Queue] }

func (r *queueRef) Changed() {
	q := r.Load()
	q.stale.Store(true)
	q.owner.Changed()
}

func (r *queueRef) Owner() json.RawMessage { return r.Load().receiver.savedOwner() }

func (r *queueRef) Lost(events int, cause error) {
	q := r.Load()
	q.owner.Lock.Lock()
	if q.limits.Policy == RemoveSubscriber {
		q.overrun, events = true, events+q.Waiting()
		q.Clear(QueueFull)
	}
	q.read()
	q.owner.Lock.Unlock()
	q.budget.reportDrop(&q.owner, events, cause)
}

// NewQueue returns an empty queue outside any budget; see [Budget.NewQueue].
func NewQueue(l Limits) *Queue {
	q := &Queue{limits: l}
	q.attach(q.store.NewLog(false))
	return q
}

// attach gives the queue a cursor at the end of a log.
func (q *Queue) attach(log *backlog.Log) {
	q.log, q.ref = log, new(queueRef)
	q.ref.Store(q)
	q.cursor = log.Follow(q.ref)
	q.itemize()
}

// itemize makes the cursor list dropped events while the owner or a trace wants to know them.
func (q *Queue) itemize() {
	q.cursor.Itemize(q.owner.DroppedEntry != nil || q.followed != nil)
}

// read returns the cursor's state, after passing on the events that were dropped for lack of space.
func (q *Queue) read() backlog.State { return q.readAfter(QueueFull) }

func (q *Queue) readAfter(reason Reason) backlog.State {
	q.stale.Store(false)
	s := q.cursor.State()
	q.known = backlog.State{Events: s.Events, Bytes: s.Bytes, Lost: s.Lost, Expired: s.Expired}
	for _, e := range s.Dropped {
		if q.tooOld(e) {
			q.markExpired((*Event)(e.Event))
		}
		q.markDropped((*Event)(e.Event), reason)
		if q.owner.DroppedEntry != nil {
			q.owner.DroppedEntry((*Event)(e.Event), e.Tag)
		}
	}
	return s
}

// state returns the size of the waiting events, with the limits applied.
func (q *Queue) state() *backlog.State {
	if q.receiver != nil || q.stale.Load() {
		q.refresh()
	}
	return &q.known
}

func (q *Queue) refresh() {
	q.enforce()
	q.read()
}

// Offer adds an event with its arrival time in nanoseconds, taken from [Budget.Now] if the queue has a budget. If the
// queue is full and the policy is RemoveSubscriber, it drops the event and returns false.
func (q *Queue) Offer(ev *Event, at int64) bool { return q.OfferTagged(ev, at, 0) }

// OfferTagged is like Offer, and stores a tag below 1<<63 that [Queue.TakeTagged] returns.
func (q *Queue) OfferTagged(ev *Event, at int64, tag uint64) bool {
	if q.limits.Policy == RemoveSubscriber && q.full(ev) {
		q.outcomes.Dropped[QueueFull] += uint64(ev.Count())
		return false
	}
	q.log.Append(backlog.Entry{Event: ev.core(), At: at, Tag: tag}, nil)
	q.known.Events, q.known.Bytes = q.known.Events+ev.Count(), q.known.Bytes+ev.size()
	q.trim()
	return true
}

// Take appends the oldest waiting events to dst and marks them as in flight. It takes at most maxEvents, with at most
// maxBytes of tails, except that the first event may have any size. It stops at events that are still in the spool;
// [Owner.Changed] is called once they have been read.
func (q *Queue) Take(dst []*Event, maxEvents, maxBytes int) []*Event {
	had := len(dst)
	for _, e := range q.take(maxEvents, maxBytes) {
		dst = append(dst, (*Event)(e.Event))
	}
	if q.followed != nil {
		q.markMoved(dst[had:], Sent)
	}
	return dst
}

// TakeTagged takes one event and returns it with its tag. ev is nil if no event is available now.
func (q *Queue) TakeTagged() (ev *Event, tag uint64) {
	if taken := q.take(1, 0); len(taken) > 0 {
		return (*Event)(taken[0].Event), taken[0].Tag
	}
	return nil, 0
}

func (q *Queue) take(maxEvents, maxBytes int) []backlog.Entry {
	q.enforce()
	if q.sent == nil {
		q.sent = sentLists.Get().(*sentList)
	}
	had := len(q.sent.array)
	q.sent.array = q.cursor.Take(q.sent.array, maxEvents, maxBytes)
	taken := q.sent.array[had:]
	for _, e := range taken {
		ev := (*Event)(e.Event)
		q.inFlight += ev.Count()
		q.known.Events, q.known.Bytes = q.known.Events-ev.Count(), q.known.Bytes-ev.size()
	}
	if q.known.Events == 0 {
		q.known.Bytes = 0 // the sizes of events that were dropped unread are estimates
	}
	q.recycleSent()
	return taken
}

// recycleSent gives up the list of entries in flight if it is empty.
func (q *Queue) recycleSent() {
	if len(q.sent.entries()) == 0 {
		sentLists.Put(q.sent)
		q.sent = nil
	}
}

// Done counts n in-flight events as delivered.
func (q *Queue) Done(n int) {
	q.markOldest(n, true, 0)
	q.finish(n, q.inOrder || n == q.inFlight)
	q.outcomes.Delivered += uint64(n)
	if q.followed != nil {
		q.markReported(n, true, 0)
	}
}

// Lose counts n in-flight events as dropped.
func (q *Queue) Lose(n int, reason Reason) {
	q.markOldest(n, false, reason)
	q.finish(n, false)
	q.outcomes.Dropped[reason] += uint64(n)
	if q.followed != nil {
		q.markReported(n, false, reason)
	}
}

// finish releases n in-flight events. They are the oldest, unless moveToFront has chosen one. They may be
// reused only if the sender is known to be finished with all.
func (q *Queue) finish(n int, reuse bool) {
	q.enforce() // before the window opens
	q.inFlight -= n
	if q.sent == nil {
		return
	}
	if q.holdsValues || q.receiver != nil && q.receiver.feed != nil {
		defer q.receiver.noteFinished(n)
	}
	sent, i := q.sent.entries(), 0
	if q.durable && !q.holdsValues {
		q.cursor.Confirm(sent[:min(n, len(sent))])
	}
	for ; n > 0 && i < len(sent); i++ {
		ev := sent[i].Event
		if n -= ev.Count(); !reuse {
			ev.Keep()
		}
		q.store.Release(ev)
	}
	q.sent.removeOldest(i)
	q.recycleSent()
}

// moveToFront makes the next report apply to an in-flight event, and reports whether the queue has its entry.
func (q *Queue) moveToFront(ev *Event) bool {
	i := q.indexOfSent(ev)
	if i <= 0 {
		return i == 0
	}
	sent := q.sent.entries()
	e := sent[i]
	if q.servesGroup() { // it keeps no order, and may have many repeats at the front
		sent[i] = sent[0]
	} else {
		copy(sent[1:], sent[:i])
	}
	sent[0] = e
	return true
}

// servesGroup reports whether the queue is a durable queue group's, whose sender names each event that it reports on.
func (q *Queue) servesGroup() bool { return q.receiver != nil && q.receiver.group != "" }

func (q *Queue) indexOfSent(ev *Event) int {
	if q.sent == nil {
		return -1
	}
	return backlog.IndexFromEnds(q.sent.entries(), func(e *backlog.Entry) bool { return e.Event == ev.core() })
}

// recall returns all in-flight events.
func (q *Queue) recall() {
	if q.sent == nil {
		return
	}
	var events []*Event
	for _, e := range q.sent.entries() {
		events = append(events, (*Event)(e.Event))
	}
	q.Return(events, 0)
}

// Return puts in-flight events back at the front of the queue. They must be in the order in which they were taken. They
// keep their arrival times; at is used if a time is unknown.
func (q *Queue) Return(events []*Event, at int64) {
	if q.holdsValues {
		q.receiver.returnValues(len(events))
		return
	}

	q.enforce()
	entries := make([]backlog.Entry, len(events))
	for i, ev := range slices.Backward(events) {
		q.store.Retain(ev.core())
		entries[i].At = at
		if q.sent != nil {
			last := len(q.sent.entries()) - 1
			if !q.inOrder && q.sent.entries()[last].Event != ev.core() && q.moveToFront(ev) {
				last = 0
			}
			entries[i] = q.sent.entries()[last]
			entries[i].Event.Keep()
			q.store.Release(entries[i].Event)
			q.sent.remove(last)
			q.recycleSent()
		}
		entries[i].Event = ev.core()
		q.inFlight -= ev.Count()
	}
	q.cursor.Return(entries)
	q.stale.Store(true)
	if q.followed != nil {
		q.markMoved(events, Waiting)
	}
	q.trim()
}

// Clear drops all waiting events.
func (q *Queue) Clear(reason Reason) { q.dropAll(q.cursor.Clear, reason) }

func (q *Queue) dropAll(drop func() int, reason Reason) {
	q.refresh()
	q.outcomes.Dropped[reason] += uint64(drop())
	q.readAfter(reason)
}

// Close drops all waiting and in-flight events, and removes the queue from its budget. Nothing may be offered
// afterwards.
func (q *Queue) Close(reason Reason) {
	q.dropAll(q.cursor.Close, reason)
	q.Lose(q.inFlight, reason)
}

// Waiting returns the number of waiting events.
func (q *Queue) Waiting() int { return q.state().Events }

// Bytes returns the size of the waiting events, as [Limits] counts it.
func (q *Queue) Bytes() int { return q.state().Bytes }

// Oldest returns the arrival time of the oldest waiting event, if there is one.
func (q *Queue) Oldest() (at int64, found bool) {
	q.enforce()
	return q.cursor.Oldest()
}

// Counts returns the counters.
func (q *Queue) Counts() (c Counts) {
	s := q.state()
	c = q.outcomes
	c.Dropped[QueueFull] += s.Lost
	c.Queued = uint64(s.Events + q.inFlight)
	c.Expired += s.Expired
	c.Offered = c.Delivered + c.Queued + c.Expired
	for _, n := range &c.Dropped {
		c.Offered += n
	}
	return c
}
