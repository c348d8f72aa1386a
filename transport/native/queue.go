package native

import (
	"context"
	"maps"
	"sync"

	"floe/topics"
	"floe/transport/delivery"
)

// Limits for [Native.SetQueue] that suit subscribers who prefer fresh events to
// all events. By default only the budget limits a queue.
const (
	DefaultQueueEvents = 10_000
	DefaultQueueBytes  = 16 << 20
)

// maxGap bounds the text about gaps that waits, in bytes.
const maxGap = 1024

// The low bits of a tag are the topic. The others are the slot of a client's subscription.
const (
	topicBits = 40
	topicMask = 1<<topicBits - 1
)

// item is one event of one topic.
type item struct {
	topic topics.ID
	event *delivery.Event
}

// queue is a [delivery.Queue] for one reader, who is told what it missed.
type queue struct {
	wake       chan struct{}
	everMissed *counter

	mu       sync.Mutex
	events   *delivery.Queue
	taken    int    // by the last take; they count against the budget until the next
	position uint64 // events ever taken
	meter    pressureMeter
	items    []item // of the last take
	dropped  uint64 // by events, as far as that is in missed and everMissed
	missed   uint64 // since the last take
	gap      string
	closed   bool // nothing goes in any more
	// byTopic has the topics of a subscriber; nil on the way to another node.
	byTopic map[topics.ID]*tally
	// untallied counts drops from the spool, whose topics are not known.
	untallied uint64
}

// tally is what a queue counted of one topic.
type tally struct{ put, taken, dropped uint64 }

// newQueue returns a queue of the owner's kind and names; n.mu is held.
func (n *Native) newQueue(owner delivery.Owner, missed *counter) *queue {
	q := &queue{wake: make(chan struct{}, 1), everMissed: missed}
	changed := owner.Changed
	owner.Lock, owner.Changed = &q.mu, func() {
		if q.note(0, ""); changed != nil {
			changed()
		}
	}
	owner.Dropped = func(tag uint64) {
		if t := q.byTopic[topics.ID(tag&topicMask)]; t != nil {
			t.dropped++
			q.untallied-- // countDrops adds it
		}
	}
	q.events = n.budget.NewQueue(n.limits, owner)
	return q
}

// put adds an event. One that comes after close counts as missed: whoever
// looked up the subscriber just before does not know yet.
func (q *queue) put(i item, now int64) {
	q.mu.Lock()
	q.offer(i.event, uint64(i.topic), now)
	q.mu.Unlock()
	q.signal()
}

// offer is put without waking the reader; mu is held.
func (q *queue) offer(ev *delivery.Event, tag uint64, now int64) pressure {
	if q.closed {
		q.everMissed.add(uint64(ev.Count()))
		return pressure{stalled: true}
	}
	if q.byTopic != nil {
		q.tally(tag).put += uint64(ev.Count())
	}
	q.events.OfferTagged(ev, now, tag)
	q.countDrops()
	return q.meter.measure(q.position, int(q.events.Bytes()), now)
}

func (q *queue) tally(tag uint64) *tally {
	id := topics.ID(tag & topicMask)
	t := q.byTopic[id]
	if t == nil {
		t = new(tally)
		q.byTopic[id] = t
	}
	return t
}

// mark returns the position behind the waiting events; mu is held.
func (q *queue) mark() uint64 { return q.position + uint64(q.events.Waiting()) }

// passed reports whether no event before a mark waits; mu is held. Drops make it
// true later than need be, never earlier.
func (q *queue) passed(mark uint64) bool { return q.position >= mark || q.events.Waiting() == 0 }

// countDrops takes note of what the limits or the budget dropped; mu is held.
func (q *queue) countDrops() {
	if n := q.events.Counts().Dropped[delivery.QueueFull] - q.dropped; n > 0 && !q.closed {
		q.dropped += n
		q.missed += n
		q.untallied += n
		q.everMissed.add(n)
	}
}

func (q *queue) setLimits(l delivery.Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.events.SetLimits(l)
	q.countDrops()
}

// close ends the queue; what waits in it counts as missed.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.countDrops()
	q.everMissed.add(uint64(q.events.Waiting()))
	q.events.Close(delivery.Removed)
	q.closed, q.taken = true, 0
}

// note counts events that were missed elsewhere, or says why some may be.
func (q *queue) note(missed uint64, gap string) {
	q.mu.Lock()
	q.countDrops()
	q.missed += missed
	if gap != "" && q.gap != "" && len(q.gap) < maxGap {
		gap = q.gap + "; " + gap
	}
	if gap != "" {
		q.gap = gap
	}
	q.mu.Unlock()
	q.signal()
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default: // it will look anyway
	}
}

// batch is what is to be told at once.
type batch struct {
	items  []item
	missed uint64
	gap    string
}

func (b batch) empty() bool { return len(b.items) == 0 && b.missed == 0 && b.gap == "" }

// batchBytes is the size at which a batch ends.
const batchBytes = 256 << 10

// take returns up to most events or bundles, and what was missed before them. The
// result is valid until the next call.
func (q *queue) take(most int) batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.finish()
	clear(q.items)
	b := batch{items: q.items[:0], missed: q.missed, gap: q.gap}
	for size := 0; len(b.items) < most && size < batchBytes; {
		ev, topic := q.next()
		if ev == nil {
			break
		}
		b.items, size = append(b.items, item{topics.ID(topic), ev}), size+len(ev.Tail)
	}
	q.items, q.missed, q.gap = b.items, 0, ""
	return b
}

// finish releases the events that were taken; mu is held.
func (q *queue) finish() {
	if q.taken > 0 {
		q.events.Done(q.taken)
		q.taken = 0
	}
	q.countDrops()
}

// next takes one event or bundle, nil if there is none now; mu is held.
func (q *queue) next() (*delivery.Event, uint64) {
	ev, tag := q.events.TakeTagged()
	if ev != nil {
		q.taken += ev.Count()
		q.position += uint64(ev.Count())
		if q.byTopic != nil {
			q.tally(tag).taken += uint64(ev.Count())
		}
	}
	if q.untallied > 0 && q.events.Waiting() == 0 {
		for _, t := range q.byTopic {
			t.dropped = t.put - t.taken
		}
		q.untallied = 0
	}
	return ev, tag
}

// wait is take, once there is something to take.
func (q *queue) wait(ctx context.Context, most int) (batch, error) {
	for {
		if b := q.take(most); !b.empty() {
			return b, nil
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
	return q.events.Waiting()
}

// unsent counts the events that wait or are being written.
func (q *queue) unsent() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.events.Waiting() + q.taken
}

// addTo adds what was counted, of the topics that had events. Until the queue
// is empty, drops from the spool are spread over its topics in proportion.
func (q *queue) addTo(all map[topics.ID]delivery.Counts) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.countDrops()
	waiting := uint64(q.events.Waiting())
	for id, t := range q.byTopic {
		if t.put == 0 || id == 0 {
			continue
		}
		queued := (t.put - t.taken - t.dropped) * waiting / max(1, waiting+q.untallied)
		c := all[id]
		c.Offered += t.put
		c.Delivered += t.taken
		c.Dropped[delivery.QueueFull] += t.put - t.taken - queued
		c.Queued += queued
		all[id] = c
	}
}

// forgetDestroyed drops the tallies of destroyed topics once they are the majority.
// A subscription with wildcards would otherwise collect them without limit.
func (q *queue) forgetDestroyed(g *topics.Graph) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.byTopic) > 2*g.Len()+1 {
		maps.DeleteFunc(q.byTopic, func(id topics.ID, t *tally) bool { return t.put == t.taken+t.dropped && g.ByID(id) == nil })
	}
}
