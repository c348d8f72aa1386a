package delivery

import (
	"errors"
	"syscall"
	"time"

	"floe/transport/delivery/internal/spool"
)

const (
	// minRead and maxRead limit how much of one backlog is read at once.
	minRead = 1 << 10
	maxRead = 512 << 10
	// readPatience is how long the read of a large event waits for free memory. It then proceeds anyway, since stalled
	// connections may hold that memory for a long time.
	readPatience = 100 * time.Millisecond
)

// readSize divides a small part of the budget among the spooled backlogs.
func (b *Budget) readSize() int64 {
	return min(max(b.config.Memory/32/max(1, b.spooling.Load()), minRead), maxRead)
}

// requestRead asks the reader to load the queue's oldest spooled events.
func (b *Budget) requestRead(q *Queue) {
	b.mu.Lock()
	b.toRead = append(b.toRead, q)
	b.mu.Unlock()
	b.reader.wake()
}

// readNext is one step of the reader. It serves the oldest request.
func (b *Budget) readNext() time.Duration {
	b.mu.Lock()
	if len(b.toRead) == 0 {
		b.toRead = nil
		b.mu.Unlock()
		return noWork
	}
	q := b.toRead[0]
	b.mu.Unlock()
	if err := b.read(q); err != nil {
		b.health.failed(err)
		return recheck
	}
	b.mu.Lock()
	b.toRead = b.toRead[1:]
	b.mu.Unlock()
	return 0
}

// read loads spooled events into a queue, and drops any that are corrupt. An error means that the read should be
// retried later.
func (b *Budget) read(q *Queue) error {
	q.owner.Lock.Lock()
	if q.spooled.events == 0 {
		q.spooled.reading = false
		q.owner.Lock.Unlock()
		q.owner.Changed()
		return nil
	}
	span, extent, size := q.spooled.spans[0], q.unread(), b.readSize()
	large := int64(span.Bytes/span.Events()) > size
	if span.Skip > 0 {
		size = max(size, min(maxRead, span.Skip*int64(span.Bytes/span.Events()-eventOverhead))) // skip in few reads
	}
	q.owner.Lock.Unlock()

	for began := time.Now(); large && b.used.Load() > b.config.Memory && time.Since(began) < readPatience; {
		time.Sleep(time.Millisecond)
	}
	var records []spool.Record
	err := b.reads.do(func() (err error) { records, err = extent.Read(size); return err }, nil)
	if errors.Is(err, errHung) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) ||
		errors.Is(err, syscall.ENOMEM) {
		return err
	}
	b.applyDrop(q, err, func(q *Queue) {
		s := &q.spooled
		s.reading, s.corrupt = false, false
		switch {
		case s.events == 0 || s.spans[0] != span || !q.unread().SameStart(extent): // dropped during the read
		case err == nil:
			q.fillCache(records)
		case s.cache.n > 0:
			s.corrupt = true
		default:
			corrupt := new(spool.CorruptError)
			errors.As(err, &corrupt)
			q.skipUnreadable(corrupt.Size)
			b.health.errors.Add(1)
		}
	})
	return nil
}
