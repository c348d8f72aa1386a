package backlog

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"floe/transport/delivery/internal/spool"
)

const (
	// minRead and maxRead limit how much of one backlog is read at once, unless its reader takes larger batches.
	minRead = 1 << 10
	maxRead = 512 << 10
	// maxBatch is the largest batch that is read ahead.
	maxBatch = 2 << 20
	// firstRead is the size of a cursor's first read. Each further one may double, so that a reader which stalls again at
	// once costs little.
	firstRead = 32 << 10
	// readPatience is how long the read of a large event waits for free memory. It then proceeds anyway, since stalled
	// connections may hold that memory for a long time.
	readPatience = 100 * time.Millisecond
	// retryRead is the delay after a failed read.
	retryRead = 250 * time.Millisecond
	// maxUnreadable is how long all reads of a segment have to fail before its events are dropped.
	maxUnreadable = time.Minute
)

// readState is a cursor's relation to the reader, the worker that fills caches.
type readState struct {
	requested bool
	at        int64 // time of the last read
	size      int64 // its size
	batch     int64 // the bytes that the last Take requested
	failures  int   // consecutive ones
}

// readSize divides a small part of the memory among the backlogs that are being read. A cache is refilled when half of
// it is left, so a read of two batches keeps the next batch ready.
func (s *Store) readSize(batch int64) int64 {
	share := max(s.config.Memory/32/(1+s.caches.Load()), minRead)
	return min(share, max(maxRead, 2*min(batch, maxBatch)))
}

// toRead returns the span that should be read next, or nil.
func (c *Cursor) toRead() *span {
	s, _ := c.front().next()
	switch {
	case s == nil || s.inMemory():
		return nil
	case len(s.cache) == 0:
		return s
	case s.damaged || s.cacheEnd.Events >= s.diskEnd().Events || s.cacheEnd.Offset-s.at.Offset >= c.reads.size/2:
		return nil
	}
	return s
}

func (c *Cursor) readAhead() {
	if !c.reads.requested && c.toRead() != nil {
		c.reads.requested = true
		c.log.store.requestRead(c)
	}
}

func (c *Cursor) discardCaches() {
	c.reads.size = 0
	for s := range c.front().spans {
		s.discardCache()
	}
}

func (s *Store) requestRead(c *Cursor) {
	s.toRead.add(c)
	s.reader.wake()
}

func (s *Store) readStep() time.Duration {
	for _, c := range s.toRead.take() {
		if !s.reader.isStopped() {
			s.readFor(c)
		}
	}
	return noWork
}

// unread returns the number of the first event after the cache, and its extent.
func (s *span) unread() (int64, spool.Extent) {
	if len(s.cache) > 0 {
		return s.cacheEnd.Events, s.locate(s.cacheEnd.Events, s.cacheEnd)
	}
	return s.at.Events, s.locate(s.at.Events, s.boundary)
}

// readFor fills a cursor's cache, and drops events that are proven to be lost.
func (s *Store) readFor(c *Cursor) {
	l := c.lock()
	var result loss
	if from := c.toRead(); from == nil {
		result = c.lose(nil, func() {})
	} else {
		event, extent := from.unread()
		size := min(max(firstRead, 2*c.reads.size), s.readSize(c.reads.batch))
		c.reads.size = size
		l.mu.Unlock()
		b, err := s.read(extent, event, size, l.survivesStop)
		defer b.release()
		l.mu.Lock()
		if c.retries(from, extent, err) {
			l.mu.Unlock()
			if !s.reads.isAborted() {
				s.config.Failed(err)
				time.AfterFunc(retryRead, func() { s.requestRead(c) })
			}
			return
		}
		result = c.finishRead(from, extent, b, err)
	}
	c.reads = readState{at: s.Now(), size: c.reads.size, batch: c.reads.batch}
	l.mu.Unlock()
	report(result)
}

// retries counts a failed read, and reports whether it is to be repeated.
func (c *Cursor) retries(s *span, extent spool.Extent, err error) bool {
	if _, proven := errors.AsType[*spool.CorruptError](err); err == nil || proven || s.at.Events >= extent.To.Events {
		return false
	}
	if c.durable {
		return true
	}
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM) {
		return true // these say nothing about the file
	}
	c.reads.failures++
	return c.reads.failures <= int(maxUnreadable/retryRead)
}

// finishRead applies the result of a read, as far as it still concerns the cursor's first events.
func (c *Cursor) finishRead(s *span, extent spool.Extent, b block, err error) loss {
	next := extent.To
	if corrupt, proven := errors.AsType[*spool.CorruptError](err); proven {
		next = corrupt.Next
	} else if err != nil {
		err = fmt.Errorf("unreadable for %v: %w", maxUnreadable, err)
	}
	result := c.lose(err, func() {
		switch p := c.front(); {
		case s != &p.main && s != p.own, s.empty(), s.inMemory():
		case err == nil:
			s.fill(b)
		case len(s.cache) > 0:
			s.damaged = true
		case s.at.Events >= extent.From.Events:
			s.passBoundary(next)
		}
	})
	if err == nil {
		result.events = 0 // the rest of a bundle, whose drop has been reported
	} else if result.events > 0 {
		s.store.config.Corrupt()
	}
	return result
}

// passBoundary gives up the events before a record boundary.
func (s *span) passBoundary(p spool.Pos) {
	if p.Events >= s.at.Events {
		s.moveTo(p)
	} else if p.Events > s.boundary.Events {
		s.boundary = p
	}
}

// block is the result of a read: borrowed entries, from the first record boundary at or after an event.
type block struct {
	event   int64
	from    spool.Pos
	entries []Entry
}

func (b block) release() {
	for _, e := range b.entries {
		e.Event.Release()
	}
}

var buffers = sync.Pool{New: func() any { return new(spool.Buffer) }}

// read reads about size bytes from an event on. The block is empty if the read ended before that event.
func (s *Store) read(extent spool.Extent, event, size int64, survivesStop bool) (block, error) {
	b := block{event: event, from: extent.From}
	all := extent.To.Sub(extent.From)
	if all.Events <= 0 { // a gap follows the cache
		return b, nil
	}
	large := all.Offset/max(1, all.Records()) > size
	for began := time.Now(); large && s.used.Load() > s.config.Memory && time.Since(began) < readPatience; {
		time.Sleep(time.Millisecond)
	}
	skipped := min(maxRead, extent.Estimate(event).Offset-extent.From.Offset)
	s.reading.Lock()
	defer s.reading.Unlock()
	err := s.reads.do(func() error {
		buffer := buffers.Get().(*spool.Buffer)
		defer buffers.Put(buffer)
		records, err := extent.Read(buffer, skipped+size)
		for i, at := 0, extent.From; i < len(records); i++ {
			r := &records[i]
			next := at.Add(sizeOf(len(r.Data), max(1, bundledIn(r))))
			if next.Events > extent.To.Events {
				if i == 0 {
					b.from = extent.To
				}
				break
			}
			if at.Events < event {
				b.from = next
			} else {
				if b.entries == nil {
					b.entries = make([]Entry, 0, len(records)-i)
				}
				b.entries = append(b.entries, entryOf(r, survivesStop))
			}
			at = next
		}
		return err
	}, nil)
	if err != nil {
		return block{}, err
	}
	return b, nil
}

// fill adds the entries of a block that continue the cache. The span may have moved or lost its cache since the read.
func (s *span) fill(b block) {
	at, entries := b.from, b.entries
	if len(s.cache) > 0 {
		s.damaged = len(entries) == 0
	} else if s.at.Events >= b.event {
		for ; len(entries) > 0 && at.Events < s.at.Events; entries = entries[1:] {
			at = at.Add(entries[0].Event.size())
		}
		s.passBoundary(at)
		s.cacheEnd = s.at
	} else {
		return
	}
	if at.Events != s.cacheEnd.Events || len(entries) == 0 {
		return
	}
	if len(s.cache) == 0 {
		s.store.caches.Add(1)
	}
	shift := s.store.shift(s.disk)
	for i := range entries {
		s.store.Retain(entries[i].Event)
		entries[i].At += shift
	}
	s.cache, s.cacheEnd = append(s.cache, entries...), at.Add(totalSize(entries))
}
