package native

import (
	"context"
	"io"
	"sync"
	"sync/atomic"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/latest"
)

// maxGap limits the accumulated text of unread gap notices, in bytes.
const maxGap = 1024

// A queue tag is the topic id. In a client's queue, the slot of the subscription replaces all but the low topicBits, which
// there serve only to find the counters.
const (
	topicBits = 40
	topicMask = 1<<topicBits - 1
)

// linkedBit is added to the topic id of an event that came over a link: in the queues of subscribers and outlets, and in
// frames. No topic id reaches it.
const linkedBit topics.ID = 1 << 60

// item is one event of one topic.
type item struct {
	topic topics.ID
	event *delivery.Event
}

// queue is a [delivery.Queue] with a single reader. It counts drops so that they can be reported to the reader.
type queue struct {
	wake         wake.Signal
	budget       *delivery.Budget
	totalMissed  *atomic.Uint64
	totalRemoved *atomic.Uint64           // counts what a departed reader left behind; may equal totalMissed
	identity     atomic.Pointer[identity] // nil until the client is known
	limited      atomic.Bool              // newQueue or setLimits has given it limits; changed under mu
	unlimited    atomic.Bool              // see endLimits; changed under mu

	values    *latest.Store
	totals    *counts
	longTurns *sync.Mutex // of the node; see yieldToPublishers
	// reading is held while the reader takes values from the store. It precedes mu, which publishers need meanwhile.
	reading sync.Mutex
	// hasMoreValues is set if the last take has left values that were due.
	hasMoreValues atomic.Bool

	mu       sync.Mutex
	events   *delivery.Queue
	open     *parcel // follows the entries of events; nil if there is none. See sealed
	taken    int     // events returned by the last take; they count against the budget until the next take
	position uint64  // total number of events and turns taken
	meter    pressureMeter
	items    []item // result of the last take; its array is reused
	dropped  uint64 // drops of q.events already added to missed and totalMissed
	missed   uint64 // drops since the last take
	gap      string
	noted    uint64 // total number of events dropped elsewhere
	stopped  bool   // new events are ignored
	closed   bool
	tooSlow  bool // this node disconnects the reader for not reading
	// byTopic holds a subscriber's counters by the low topicBits of the id. It is nil in a queue for another node.
	byTopic map[topics.ID]*tally
	// untallied counts drops from the spool, whose topics are not known.
	untallied uint64
	copies    copies

	turns                   []turn // see turns.go
	turnsTaken, valuesTaken uint64
}

// tally holds a queue's counters for one topic.
type tally struct {
	topic               topics.ID
	put, taken, dropped uint64
}

// newQueue returns a queue that the budget attributes to owner. Its drops are added to missed, except for the events
// that a subscriber leaves behind. n.mu must be held.
func (n *Native) newQueue(owner delivery.Owner, missed *atomic.Uint64) *queue {
	q := &queue{wake: wake.NewSignal(), budget: n.budget, totalMissed: missed, totalRemoved: missed,
		values: n.values, totals: &n.counts, longTurns: &n.longTurns}
	changed := owner.Changed
	owner.Lock, owner.Changed = &q.mu, func() {
		q.note(0, "")
		if changed != nil {
			changed()
		}
	}
	owner.DroppedEntry = q.tallyDropped
	if owner.Kind == "stream" {
		owner.Client = q.client
		q.totalRemoved = &n.counts.removed
	}
	q.events = n.budget.NewQueue(n.limits, owner)
	q.limited.Store(n.limits != delivery.Limits{})
	return q
}

// put adds an event. An event that arrives after close counts as dropped; this happens if a publisher looked up the
// subscriber just before it closed.
func (q *queue) put(i item, now int64) {
	q.mu.Lock()
	q.offer(i, uint64(i.topic), now)
	q.mu.Unlock()
	q.wake.Notify()
}

// offer is like put, but does not wake the reader. q.mu must be held.
func (q *queue) offer(i item, tag uint64, now int64) pressure {
	if admitted := q.admit(i.topic, tag, i.event.Count()); !admitted {
		return pressure{stalled: true}
	}
	q.sealed().OfferTagged(i.event, now, tag)
	q.countDrops()
	return q.meter.measure(q.position, q.events.Bytes(), now)
}

// offerInParcel is like offer for a bundle of r's messages that no other queue gets. If that fills the parcel, it returns the
// parcel's entry, which the caller must pass to [router.release]. q.mu must be held.
func (q *queue) offerInParcel(r *router, tag uint64, e *envelope, msgs []Msg, now int64) (_ pressure, full *delivery.Event) {
	if admitted := q.admit(r.topic, tag, len(msgs)); !admitted {
		return pressure{stalled: true}, nil
	}
	if q.open == nil {
		q.open = newParcel(now)
		r.unsealed = append(r.unsealed, q)
	}
	q.open.add(tag, e, msgs)
	if q.open.isFull() {
		full = q.seal()
	}
	return q.meter.measure(q.position, q.events.Bytes(), now), full
}

// admit counts offered events, and reports whether they are to be queued. q.mu must be held.
func (q *queue) admit(topic topics.ID, tag uint64, events int) bool {
	if q.stopped {
		return false
	}
	if q.closed {
		q.countAbandoned(events)
		return false
	}
	if q.byTopic != nil {
		t := q.tally(tag)
		t.topic = topic &^ linkedBit
		t.put += uint64(events)
	}
	return true
}

// seal moves the open parcel to q.events, and returns its entry, which the caller must release. It returns nil if no
// parcel is open. q.mu must be held.
func (q *queue) seal() *delivery.Event {
	if q.open == nil {
		return nil
	}
	since := q.open.since
	entry, tag := q.open.seal()
	q.open = nil
	q.events.OfferTagged(entry, since, tag)
	q.countDrops()
	return entry
}

// sealed returns q.events, after moving the open parcel there. Whatever reads, counts or follows the queued events
// must use it. q.mu must be held.
func (q *queue) sealed() *delivery.Queue {
	if entry := q.seal(); entry != nil {
		entry.Release()
	}
	return q.events
}

func (q *queue) tally(tag uint64) *tally {
	id := topics.ID(tag & topicMask)
	t := q.byTopic[id]
	if t == nil {
		t = &tally{topic: id}
		q.byTopic[id] = t
	}
	return t
}

// mark returns the position that follows the last queued event or turn. q.mu must be held.
func (q *queue) mark() uint64 { return q.position + uint64(q.sealed().Waiting()+len(q.turns)) }

// passed reports whether all events before mark have left the queue. After drops it may become true late, but never
// early. q.mu must be held.
func (q *queue) passed(mark uint64) bool {
	return q.position >= mark || q.events.Waiting()+len(q.turns) == 0
}

// countDrops counts the events that the limits or the budget dropped since the last call. q.mu must be held.
func (q *queue) countDrops() {
	if n := q.events.Counts().Dropped[delivery.QueueFull] - q.dropped; n > 0 && !q.closed {
		q.dropped += n
		q.missed += n
		q.untallied += n
		q.totalMissed.Add(n)
	}
}

// setLimits does nothing after endLimits.
func (q *queue) setLimits(l delivery.Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.unlimited.Load() {
		return
	}
	q.sealed().SetLimits(l)
	q.limited.Store(l != delivery.Limits{})
	q.countDrops()
}

// endLimits permanently leaves the queue to the budget alone.
func (q *queue) endLimits() {
	if q.unlimited.Load() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.events.SetLimits(delivery.Limits{})
	q.countDrops()
	q.unlimited.Store(true)
}

// stop makes the queue ignore new events. It returns the number of events that the reader will have taken or missed
// in all, once the queue is exhausted.
func (q *queue) stop() uint64 {
	defer q.wake.Notify()
	q.reading.Lock()
	defer q.reading.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	end := q.position - q.turnsTaken + uint64(q.sealed().Waiting()) + q.valuesTaken + q.fixTurns()
	q.countDrops()
	q.stopped = true
	return end + q.dropped + q.noted
}

// exhausted reports whether the queue is stopped, and has neither events nor losses left for the reader.
func (q *queue) exhausted() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.stopped && q.events.Waiting()+len(q.turns) == 0 && q.missed == 0 && q.gap == "" &&
		q.dropped == q.events.Counts().Dropped[delivery.QueueFull]
}

// close closes the queue and counts the queued events as dropped.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.countDrops()
	q.countAbandoned(q.sealed().Waiting())
	q.events.Close(delivery.Removed)
	q.closed, q.taken = true, 0
	q.turns = nil
	q.releaseCopies()
}

// countAbandoned counts events that are dropped because the queue is closed. They count as an overflow only if the
// reader was too slow. q.mu must be held.
func (q *queue) countAbandoned(events int) {
	if q.tooSlow {
		q.totalMissed.Add(uint64(events))
		return
	}
	q.totalRemoved.Add(uint64(events))
}

// note wakes the reader, and gives it a number of events dropped elsewhere or the reason for a gap of unknown size.
func (q *queue) note(missed uint64, gap string) {
	q.mu.Lock()
	q.countDrops()
	q.missed += missed
	q.noted += missed
	if gap != "" && q.gap != "" && len(q.gap) < maxGap {
		gap = q.gap + "; " + gap
	}
	if gap != "" {
		q.gap = gap
	}
	q.mu.Unlock()
	q.wake.Notify()
}

// takeLosses returns the losses since the last call, for a reader that does not use take.
func (q *queue) takeLosses() Line {
	q.mu.Lock()
	defer q.mu.Unlock()
	line := Line{Missed: q.missed, Gap: q.gap}
	q.missed, q.gap = 0, ""
	return line
}

// batch is the result of one take: events, and the losses that preceded them.
type batch struct {
	items []item
	// areValues is set if the items are latest values, which are already counted as delivered.
	areValues bool
	missed    uint64
	gap       string
}

func (b batch) empty() bool { return len(b.items) == 0 && b.missed == 0 && b.gap == "" }

// batchBytes limits the size of a batch.
const batchBytes = 256 << 10

// takeLimit returns how many events an HTTP stream takes at once. With limits that is one, because they must count nearly
// all events that wait.
func (q *queue) takeLimit() int {
	if q.limited.Load() {
		return 1
	}
	return bundleEvents
}

// take dequeues up to limit events or bundles. The result is valid until the next call.
func (q *queue) take(limit int) batch {
	for {
		b, due := q.takeEvents(limit)
		if due == nil || !b.empty() {
			return b
		}
		if b = q.takeValues(due, limit); !b.empty() {
			return b
		}
	}
}

// takeValues takes the next values of the turn that is due.
func (q *queue) takeValues(due *place, limit int) batch {
	defer q.yieldToPublishers()()
	q.reading.Lock()
	defer q.reading.Unlock()

	b := batch{areValues: true}
	for _, v := range q.readTurn(nil, due, latest.Batch{Values: limit, Bytes: q.valueBytes()}) {
		b.items = append(b.items, item{due.topic.ID(), delivery.EventOf(v)})
	}
	q.hasMoreValues.Store(due.continues)
	return b
}

// takeEvents takes no event that follows a turn. It also returns the place of that turn, once it is due.
func (q *queue) takeEvents(limit int) (batch, *place) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.finish()
	clear(q.items)
	b := batch{items: q.items[:0], missed: q.missed, gap: q.gap}
	for size := 0; len(b.items) < limit && size < batchBytes && q.dueTurn() == nil; {
		ev, topic := q.next() // a parcel has parcelTag as its topic
		if ev == nil {
			break
		}
		b.items, size = append(b.items, item{topics.ID(topic), ev}), size+len(ev.Tail)
	}
	q.items, q.missed, q.gap = b.items, 0, ""
	q.releaseCopies()
	return b, q.dueTurn()
}

// finish releases the events of the last take. q.mu must be held.
func (q *queue) finish() {
	if q.taken > 0 {
		q.events.Done(q.taken)
		q.taken = 0
	}
	q.countDrops()
}

// next dequeues one event or bundle with its tag, or returns nil if none is available. q.mu must be held.
func (q *queue) next() (*delivery.Event, uint64) {
	ev, tag := q.sealed().TakeTagged()
	if ev != nil {
		q.taken += ev.Count()
		q.position += uint64(ev.Count())
		q.tallyTaken(ev, tag)
	}
	if q.untallied > 0 && q.events.Waiting() == 0 {
		for _, t := range q.byTopic {
			t.dropped = t.put - t.taken
		}
		q.untallied = 0
	}
	return ev, tag
}

func (q *queue) tallyTaken(entry *delivery.Event, tag uint64) {
	if q.byTopic == nil {
		return
	}
	for c := range contentsOf(entry, tag) {
		q.tally(c.tag).taken += uint64(c.count)
	}
}

func (q *queue) tallyDropped(entry *delivery.Event, tag uint64) {
	for c := range contentsOf(entry, tag) {
		if t := q.byTopic[topics.ID(c.tag&topicMask)]; t != nil {
			t.dropped += uint64(c.count)
			q.untallied -= uint64(c.count) // cancels the increment that countDrops will make
		}
	}
}

// wait is like take, but blocks until the batch is not empty. It returns io.EOF once the queue is exhausted.
func (q *queue) wait(ctx context.Context, limit int) (batch, error) {
	for {
		if b := q.take(limit); !b.empty() {
			return b, nil
		}
		if q.exhausted() {
			return batch{}, io.EOF
		}
		select {
		case <-q.wake:
		case <-ctx.Done():
			return batch{}, ctx.Err()
		}
	}
}

func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sealed().Waiting()
}

// unsent returns the number of events that are queued or being written.
func (q *queue) unsent() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sealed().Waiting() + q.taken
}
