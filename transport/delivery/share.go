package delivery

import (
	"cmp"
	"slices"
	"sync/atomic"

	"floe/transport/delivery/internal/spool"
)

// The queues of one topic hold the same events in the same order, so they share one log. The first queue to spill an
// event writes it and records the location in the event. The others then only extend their spans.
//
// A queue that differs from the others has to start a new span at each difference. To limit its memory, it soon gets a
// private log instead.

const (
	// Each queue may start minBreaks new spans before it gets a private log. It may start up to maxBreaks while the
	// node has fewer than maxSpans in all, and they take less than a sixteenth of the budget.
	minBreaks = 8
	maxBreaks = 256
	maxSpans  = 32 << 10
	// minShared is the size of a stored range that is worth a new span even if a difference follows it.
	minShared = 256 << 10
	// maxLocations limits the copies that an event remembers. Links can bring it to the logs of many topics.
	maxLocations = 4
)

// sharing is a queue's state for sharing a log. It is reset when the queue has nothing left in the spool.
type sharing struct {
	breaks  int  // number of spans that did not continue the previous one
	private bool // the queue neither uses the copies of other queues nor offers its own
}

// group identifies the queues that may share a log.
type group struct{ kind, topic, link string }

func (o *Owner) group() group {
	if o.Kind == "link" { // links have different costs, and so carry different events
		return group{o.Kind, o.Topic, o.Name}
	}
	return group{kind: o.Kind, topic: o.Topic}
}

// byGroup orders queues so that those of one group are spilled one after another.
func byGroup(a, b *Queue) int {
	return cmp.Or(cmp.Compare(a.owner.Topic, b.owner.Topic), cmp.Compare(a.order, b.order))
}

// location is a copy of an event in the spool.
type location struct {
	spool.Location
	owner *Owner // of the queue that wrote it
	tag   uint64
	older *location
}

// storedFor returns the location of a copy of the event that q may share, or the zero value.
func (s slot) storedFor(q *Queue) spool.Location {
	for l := s.ev.stored; l != nil; l = l.older {
		if l.tag == s.tag && l.Live() && l.owner.group() == q.owner.group() {
			return l.Location
		}
	}
	return spool.Location{}
}

// recordLocations tells the other queues that hold the events where q has written them.
func recordLocations(q *Queue, batch []slot, at spool.Location) {
	for _, s := range batch {
		if s.ev.inSeveralQueues() {
			s.ev.stored = &location{at, &q.owner, s.tag, s.ev.stored}
			l := s.ev.stored
			for n := 1; l.older != nil && n < maxLocations; n++ {
				l = l.older
			}
			l.older = nil
		}
		at = at.Add(s.ev.recordSize())
	}
}

func (e *Event) inSeveralQueues() bool { return atomic.LoadInt32(&e.refs)&queued > 1 }

// storedPrefix returns the location of the first event of batch, and the number of events that follow one another in
// that segment.
func storedPrefix(q *Queue, batch []slot) (start spool.Location, n int) {
	start = batch[0].storedFor(q)
	for next := start; start.Live() && n < len(batch) && batch[n].storedFor(q) == next; n++ {
		next = next.Add(batch[n].ev.recordSize())
	}
	return start, n
}

// lastStoredRange returns the index at which the last contiguous range of stored events begins, or len(batch) if no
// event is stored.
func lastStoredRange(q *Queue, batch []slot) int {
	start, next := len(batch), spool.Location{}
	for i, s := range batch {
		at := s.storedFor(q)
		if at.Live() && !next.Meets(at) {
			start = i
		}
		next = at.Add(s.ev.recordSize())
	}
	return start
}

// hasPrivateEvent reports whether batch has an event that no other queue holds or has stored.
func hasPrivateEvent(q *Queue, batch []slot) bool {
	return slices.ContainsFunc(batch, func(s slot) bool { return !s.ev.inSeveralQueues() && !s.storedFor(q).Live() })
}

// countBreak records that the queue has started a new span, and ends its sharing if that happens too often.
func (q *Queue) countBreak() {
	s, b := &q.spooled.sharing, q.budget
	s.breaks++
	if s.breaks >= maxBreaks || s.breaks >= minBreaks && b.spans.Load() > min(maxSpans, b.config.Memory/16/spanBytes) {
		s.private = true
	}
}

// lockOrder serializes the publishers of a topic while there are backlogs, so that all queues of the topic get their
// events in the same order and can share a log. If it reports true, the caller must unlock t.order.
func (t *Topic) lockOrder() bool {
	b := t.hub.budget
	if b.spooling.Load() == 0 && !b.over(idleMark) {
		return false
	}
	t.order.Lock()
	return true
}
