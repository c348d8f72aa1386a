package delivery

import (
	"slices"

	"floe/transport/delivery/internal/spool"
)

// spanBytes is the memory that a queue takes for each of its spans.
const spanBytes = 104

// spooled is the part of a queue that is on disk.
type spooled struct {
	spans         []*spool.Span // oldest first; none is empty
	events, bytes int           // totals of the spans

	// cache holds the first events of the first span, read ahead of the sender. They remain part of the span until they
	// are taken. While the cache has events, the span's From is the position of the first.
	cache   deque
	readAt  int64 // when the cache was last filled
	reading bool  // a read has been requested
	corrupt bool  // the record after the cache is unreadable; it is skipped once the cache is empty

	sharing sharing
	cursor  cursor
}

// appendSpan adds events after those in the spool, and takes over the span.
func (q *Queue) appendSpan(span *spool.Span) {
	s := &q.spooled
	s.events += span.Events()
	s.bytes += span.Bytes
	if len(s.spans) == 0 || !s.spans[len(s.spans)-1].Join(span) {
		q.insertSpan(len(s.spans), span)
	}
}

// prependSpan adds events before those in the spool, and takes over the span.
func (q *Queue) prependSpan(span *spool.Span) {
	s := &q.spooled
	q.discardCache()
	s.events += span.Events()
	s.bytes += span.Bytes
	s.cursor.front -= int64(span.Events())
	q.insertSpan(0, span)
}

func (q *Queue) insertSpan(i int, span *spool.Span) {
	s := &q.spooled
	if len(s.spans) == 0 {
		q.budget.spooling.Add(1)
	}
	s.spans = slices.Insert(s.spans, i, span)
	q.budget.spans.Add(1)
	q.budget.charge(spanBytes)
}

// shrinkFront calls change, which removes events from the front of the first span, and returns how many it removed.
// It releases the span once that is empty.
func (q *Queue) shrinkFront(change func(*spool.Span)) (removed int) {
	s := &q.spooled
	span := s.spans[0]
	events, bytes := span.Events(), span.Bytes
	change(span)
	if span.Events() == 0 || span.Bytes < 0 {
		span.Bytes = 0 // the sizes of dropped events were estimates
	}
	removed = events - span.Events()
	s.events -= removed
	s.bytes -= bytes - span.Bytes
	s.cursor.front += int64(removed)
	if span.Events() > 0 {
		return removed
	}
	span.Release()
	q.budget.spans.Add(-1)
	q.budget.refund(spanBytes)
	s.spans[0] = nil
	s.spans = s.spans[1:]
	if len(s.spans) == 0 {
		s.spans, s.sharing = nil, sharing{}
		q.budget.spooling.Add(-1)
	}
	return removed
}

// popCached removes the first event of the cache, and removes it from its span.
func (q *Queue) popCached() slot {
	s := q.spooled.cache.popFront()
	removed := q.shrinkFront(func(span *spool.Span) {
		span.Bytes, span.At = span.Bytes-s.ev.size(), s.at
		span.Seek(span.From.Add(s.ev.recordSize()))
	})
	// A corrupt bundle was counted as one event. Its other events show up as a surplus at the end of the segment.
	q.drop(removed-s.ev.Count(), QueueFull)
	return s
}

// dropSpooled drops up to n events of the first span, and at least one. It reads nothing.
func (q *Queue) dropSpooled(n int, reason Reason) {
	s := &q.spooled
	span := s.spans[0]
	for n > 0 && s.cache.n > 0 {
		n -= s.cache.front().ev.Count()
		q.dropFront(&s.cache, reason)
	}
	if n > 0 && span.Events() > 0 {
		q.drop(q.shrinkFront(func(span *spool.Span) { span.Drop(min(n, span.Events())) }), reason)
	}
}

// dropSegment drops the events of the first span that lie in its first segment.
func (q *Queue) dropSegment(reason Reason) {
	span := q.spooled.spans[0]
	q.dropSpooled(max(1, int(span.SegmentEnd().Events-span.From.Events-span.Skip)), reason)
}

// dropAllSpooled drops the events in the spool.
func (q *Queue) dropAllSpooled(reason Reason) {
	for q.spooled.events > 0 {
		q.dropSpooled(q.spooled.events, reason)
	}
}

// readAhead requests more spooled events when the sender has few left to take.
func (q *Queue) readAhead() {
	s := &q.spooled
	if s.events == 0 {
		return
	}
	q.reserveAhead()
	low := s.cache.n == 0 || !s.corrupt && int64(s.cache.bytes) < q.budget.readSize()/2
	if low && !s.reading && s.cache.events < s.spans[0].Events() {
		s.reading = true
		q.budget.requestRead(q)
	}
}

// unread returns the records of the first span that follow the cache.
func (q *Queue) unread() spool.Extent {
	s := &q.spooled
	data := s.cache.bytes - s.cache.n*eventOverhead
	return s.spans[0].Extent(s.spans[0].From.Offset + int64(data) + int64(s.cache.n)*spool.Size(0))
}

// fillCache adds records that were read at the start of q.unread() to the cache.
func (q *Queue) fillCache(records []spool.Record) {
	s := &q.spooled
	s.readAt = q.budget.Now()
	span, events := s.spans[0], make([]Event, len(records))
	for i := 0; i < len(records) && s.cache.events < span.Events(); i++ {
		record, ev := &records[i], &events[i]
		ev.Tail, ev.Cost = record.Data, record.Cost
		if record.Tag&bundleTag != 0 {
			ev.bundled, ev.Cost = record.Cost, 0
		}
		if q.receiver != nil {
			ev.flags = int32(record.Tag & foreign)
		}
		if span.Skip > 0 { // dropped or delivered already; a bundle is dropped as a unit
			q.drop(q.shrinkFront(func(span *spool.Span) { span.Seek(span.From.Add(ev.recordSize())) }), QueueFull)
			continue
		}
		q.budget.retain(ev)
		s.cache.pushBack(slot{ev, record.At, record.Tag &^ bundleTag})
	}
}

// discardCache frees the memory of the cache. Its events are read again when the sender wants them.
func (q *Queue) discardCache() {
	for cache := &q.spooled.cache; cache.n > 0; {
		q.budget.release(cache.popFront().ev)
	}
}

// skipUnreadable drops the first record of the first span, which has the given size. If the size is 0, which means
// unknown, it drops the rest of the segment. The cache must be empty.
func (q *Queue) skipUnreadable(size int64) {
	if size == 0 {
		q.dropSegment(QueueFull)
		return
	}
	q.drop(q.shrinkFront(func(span *spool.Span) {
		next := span.From.Add(spool.Pos{Offset: size, Events: 1})
		if span.Skip == 0 {
			span.Trim(1)
		}
		span.Seek(next)
	}), QueueFull)
}

// recordSize returns the space that the event takes in a log.
func (e *Event) recordSize() spool.Pos {
	return spool.Pos{Offset: spool.Size(len(e.Tail)), Events: int64(e.Count())}
}
