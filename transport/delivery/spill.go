package delivery

import (
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// spill moves the oldest events of a queue's tail to the spool, at most one segment's worth. They stay in the queue
// during the write, so that a hung disk does not delay their delivery. The caller holds b.writing.
func (b *Budget) spill(q *Queue) error {
	q.owner.Lock.Lock()
	batch, first := b.batchOf(&q.tail), q.tail.popped
	end, private := q.spoolEnd(), q.spooled.sharing.private
	q.owner.Lock.Unlock()

	for len(batch) > 0 {
		span, n, err := b.store(q, batch, end, &private)
		if err != nil {
			return err
		}
		q.owner.Lock.Lock()
		q.spooled.sharing.private = private
		q.replaceTail(span, batch[:n], q.tail.popped-first)
		batch, first = batch[n:], first+n
		end, private = q.spoolEnd(), q.spooled.sharing.private
		q.owner.Lock.Unlock()
	}
	return nil
}

// segmentSize limits a segment, so that a small spool is still freed in small steps.
func (b *Budget) segmentSize() int64 { return min(spool.MaxSegment, b.capacity.Load()/16) }

// batchOf returns the oldest events of d: as many as one write should take, and at least one.
func (b *Budget) batchOf(d *deque) (batch []slot) {
	space := min(b.segmentSize(), b.config.Memory/16)
	for s := range d.all() {
		space -= int64(s.ev.size())
		if space < 0 && len(batch) > 0 {
			break
		}
		s.ev.Keep()
		batch = append(batch, s)
	}
	return batch
}

// spoolEnd returns the location after the queue's last spooled event, or the zero value.
func (q *Queue) spoolEnd() spool.Location {
	if spans := q.spooled.spans; len(spans) > 0 {
		return spans[len(spans)-1].End()
	}
	return spool.Location{}
}

// store returns a span for the first n events of batch, where n is at least 1. It shares the copy of another queue if
// it can, and otherwise writes the events. end is the end of the queue's last span. It sets private if the queue turns
// out to differ from those that it shares a log with.
func (b *Budget) store(q *Queue, batch []slot, end spool.Location, private *bool) (span *spool.Span, n int, err error) {
	start, n := storedPrefix(q, batch)
	size := sizeOf(batch[:n])
	// A queue moves to another log only if it is not private, and if no other queues follow the log that it can extend.
	// It then writes only the events before the last stored range, which later events are likely to continue.
	mayMove := !*private && !end.Meets(start) && !(end.Shared() && end.AtEnd())
	before := len(batch)
	if mayMove {
		before = lastStoredRange(q, batch)
	}
	if n > 0 && (end.Meets(start) || mayMove && (before == 0 || size.Offset >= minShared)) {
		if span := start.Span(size); span != nil {
			return span, n, nil
		}
	}

	if before > 0 {
		batch = batch[:before]
	}
	if end.Shared() && (*private || hasPrivateEvent(q, batch)) {
		*private, end = true, spool.Location{}
	}
	if span, err = b.write(batch, end); err != nil {
		return nil, 0, err
	}
	if !*private {
		recordLocations(q, batch, span.Start())
	}
	return span, len(batch), nil
}

// replaceTail replaces the events at the front of the tail with the span that holds them. The first gone of them were
// taken or dropped during the write.
func (q *Queue) replaceTail(span *spool.Span, stored []slot, gone int) {
	if gone >= len(stored) {
		span.Release()
		return
	}
	span.Seek(span.From.Add(sizeOf(stored[:gone])))
	q.moveToSpan(&q.tail, len(stored)-gone, span)
	before := len(q.spooled.spans)
	q.appendSpan(span)
	if before > 0 && len(q.spooled.spans) > before {
		q.countBreak()
	}
}

// moveToSpan removes the first n events from d, and accounts for them in the span that holds them.
func (q *Queue) moveToSpan(d *deque, n int, span *spool.Span) {
	span.At = d.front().at
	for range n {
		ev := d.popFront().ev
		span.Bytes += ev.size()
		q.budget.release(ev)
	}
	if q.receiver != nil {
		q.budget.manifestChanged()
	}
}

// spillHead moves the queue's head to the front of its spooled events, unless the sender changes it meanwhile. The
// caller holds b.writing.
func (b *Budget) spillHead(q *Queue) error {
	q.owner.Lock.Lock()
	batch := slices.Collect(q.head.all())
	for _, s := range batch {
		s.ev.Keep()
	}
	q.owner.Lock.Unlock()
	if len(batch) == 0 {
		return nil
	}
	span, err := b.write(batch, spool.Location{})
	if err != nil {
		return err
	}
	q.owner.Lock.Lock()
	defer q.owner.Lock.Unlock()
	if !slices.Equal(batch, slices.Collect(q.head.all())) {
		span.Release()
		return nil
	}
	q.moveToSpan(&q.head, len(batch), span)
	q.prependSpan(span)
	return nil
}

func sizeOf(batch []slot) (size spool.Pos) {
	for _, s := range batch {
		size = size.Add(s.ev.recordSize())
	}
	return size
}

// write appends the events to the log that ends at after. If there is none, it starts a new log.
func (b *Budget) write(batch []slot, after spool.Location) (*spool.Span, error) {
	size := sizeOf(batch)
	switch need, capacity := spool.Footprint(size.Offset), b.capacity.Load(); {
	case b.config.SpoolBytes == 0:
		return nil, errSpoolOff
	case need > capacity:
		return nil, errNoFit
	case need > capacity-b.spool.Used() || b.space.Files <= 0 && b.spool.Used() > 0:
		return nil, errSpoolFull
	case need > b.space.Bytes || b.space.Files <= 0:
		return nil, errDiskFull
	case time.Now().Before(b.retryAt):
		return nil, b.writeErr
	}
	span, newFile := b.spool.Allocate(after, size, b.segmentSize())
	b.space.Bytes -= size.Offset
	if newFile {
		b.space.Files--
	}
	records := func(yield func(spool.Record) bool) {
		for _, s := range batch {
			if !yield(s.record()) {
				return
			}
		}
	}
	// The write has its own span, so that a hung write cannot create a file after its deletion.
	writing := span.Start().Span(size)
	if err := b.writes.do(func() error { return b.spool.Write(writing, records) }, writing.Release); err != nil {
		span.Seal()
		span.Release()
		b.writeErr, b.retryAt = err, time.Now().Add(recheck)
		b.health.failed(err)
		return nil, err
	}
	return span, nil
}

func (s slot) record() spool.Record {
	if s.ev.IsBundle() {
		return spool.Record{At: s.at, Tag: s.tag | bundleTag, Cost: s.ev.bundled, Data: s.ev.Tail}
	}
	return spool.Record{At: s.at, Tag: s.tag, Cost: s.ev.Cost, Data: s.ev.Tail}
}
