package backlog

import (
	"encoding/json"
	"math"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Reader is the user of a cursor. Its methods are called without the log's lock, and must not wait for the store.
type Reader interface {
	// Changed signals that events have become available or were lost.
	Changed()
	// Lost reports that the store has dropped events. Changed follows.
	Lost(events int, cause error)
	// Owner returns the JSON that identifies the backlog of a surviving log after a restart.
	Owner() json.RawMessage
}

// Cursor is one reader's place in a [Log].
type Cursor struct {
	log    *Log
	reader Reader
	id     uint64 // in the manifest
	index  int    // in log.cursors

	// The waiting events, from the oldest to the newest.
	head  []Entry // returned or preloaded; the manifest never lists them
	parts []*part // closed and not empty: from an earlier process, another node or the head
	live  part

	headSize, laterParts spool.Pos // sizes of head and parts[1:]
	preloaded            int       // a head of this length stays in memory while the store runs
	reordered            uint64    // counts the changes other than appending, returning and passing events

	maxAge   time.Duration
	expired  uint64
	lost     uint64
	itemized bool
	dropped  []Entry

	alarm                    alarm
	resting, alarmed, closed bool
	starved                  bool // the last Take stopped for the disk, and Changed has not been called since
	importsInMemory          bool // see Import

	reads readState
	manifestEntry
	reservation
	durability
}

func (c *Cursor) lock() *Log {
	c.log.mu.Lock()
	return c.log
}

// front returns the part that has the oldest event after the head, if there is one.
func (c *Cursor) front() *part {
	if len(c.parts) > 0 {
		return c.parts[0]
	}
	return &c.live
}

func (c *Cursor) allParts(yield func(*part) bool) {
	for _, p := range c.parts {
		if !yield(p) {
			return
		}
	}
	yield(&c.live)
}

func (c *Cursor) setParts(parts []*part) {
	c.log.store.charge((len(parts) - len(c.parts)) * partBytes)
	c.parts, c.laterParts = parts, spool.Pos{}
	for _, p := range parts[min(1, len(parts)):] {
		c.laterParts = c.laterParts.Add(p.size())
	}
}

// settle restores the invariants of the parts after events have left them.
func (c *Cursor) settle() {
	for c.front().settle(); len(c.parts) > 0 && c.parts[0].size().Events == 0; c.front().settle() {
		c.parts[0], c.parts = nil, c.parts[1:]
		c.log.store.refund(partBytes)
		if len(c.parts) > 0 {
			c.laterParts = c.laterParts.Sub(c.parts[0].size())
		}
	}
}

func (c *Cursor) closedSize() spool.Pos {
	if len(c.parts) == 0 {
		return spool.Pos{}
	}
	return c.parts[0].size().Add(c.laterParts)
}

func (c *Cursor) size() spool.Pos { return c.live.size().Add(c.headSize).Add(c.closedSize()) }

// diskSize returns the size of the events that are only on disk.
func (c *Cursor) diskSize() spool.Pos { return c.closedSize().Add(c.live.sizeUntil((*span).diskEnd)) }

// State describes the waiting events of a cursor.
type State struct {
	Events, Bytes int
	// Lost counts all events that the store has dropped, apart from those in Expired.
	Lost, Expired uint64
	// Dropped lists the entries that were dropped from memory since the last call; see [Cursor.Itemize].
	Dropped []Entry
}

// State returns the cursor's state.
func (c *Cursor) State() State {
	l := c.lock()
	size, dropped, lost, expired := c.size(), c.dropped, c.lost, c.expired
	c.dropped = nil
	l.mu.Unlock()
	return State{int(size.Events), size.Bytes(), lost, expired, dropped}
}

// Itemize sets whether [State] lists dropped entries. Dropping then takes time for each.
func (c *Cursor) Itemize(on bool) {
	defer c.lock().mu.Unlock()
	c.itemized = on
}

// SpooledBytes returns the part of State.Bytes that is only on disk.
func (c *Cursor) SpooledBytes() int {
	defer c.lock().mu.Unlock()
	return c.diskSize().Bytes()
}

// Oldest returns the arrival time of the first waiting event, if there is one.
func (c *Cursor) Oldest() (at int64, found bool) {
	defer c.lock().mu.Unlock()
	if len(c.head) > 0 {
		return c.head[0].At, true
	}
	p := c.front()
	if at = min(p.main.oldest(), p.own.oldest()); at == math.MaxInt64 {
		return 0, false
	}
	return at, true
}

// Append adds an event for this cursor of a surviving log alone. It wakes no cursor.
func (c *Cursor) Append(e Entry) {
	defer c.lock().mu.Unlock()
	c.appendOwn(e)
}

func (c *Cursor) appendOwn(e Entry) {
	if c.closed {
		return
	}
	if c.live.own == nil {
		c.live.own, c.entryOutdated = new((&tape{log: c.log, owner: c}).open()), true
		if c.durable {
			c.needListing()
		}
	}
	e.Tag = uint64(c.log.tape.end.Events) << placeShift
	c.live.own.tape.append(e)
}

// available returns the first entry after the head with its span, or nil if none can be taken now.
func (c *Cursor) available() (*Entry, *span) {
	s, run := c.front().next()
	if run == 0 || !c.mayPass(s) {
		return nil, s
	}
	return s.front(), s
}

// pass removes the entry that available returned, and makes the caller its holder.
func (c *Cursor) pass(first *Entry, s *span) Entry {
	e := *first
	c.log.store.Retain(e.Event)
	size := e.Event.size()
	if c.durable {
		c.loans = append(c.loans, loan{e, s.stored(), s.at, s.at.Add(size)})
	}
	s.moveTo(s.at.Add(size))
	c.passed += size.Events
	if len(c.parts) > 0 {
		c.settle()
	}
	return e
}

func (c *Cursor) popHead() Entry {
	e := c.head[0]
	c.head[0], c.head = Entry{}, c.head[1:]
	c.headSize = c.headSize.Sub(e.Event.size())
	return e
}

// Take removes the oldest entries and appends them to dst: at most maxEntries, with at most maxBytes of tails, except
// that the first may have any size. The caller becomes their holder. If Take has to stop for the disk, it arranges a
// call of [Reader.Changed].
func (c *Cursor) Take(dst []Entry, maxEntries, maxBytes int) []Entry {
	l := c.lock()
	defer l.mu.Unlock()
	c.expire()
	had, passed := len(dst), c.passed
	if keepsUp := !c.hasEntry() && len(c.head)+len(c.parts) == 0 && c.live.own.empty() && c.live.main.inMemory(); keepsUp {
		from := c.live.main.at.Events
		dst = l.tape.take(&c.live.main, dst, maxEntries, maxBytes)
		c.passed += c.live.main.at.Events - from
		c.starved = false
		if l.survivesCrash {
			c.reserveAhead(c.passed-passed, 0)
		}
		return dst
	}
	c.reads.batch = int64(maxBytes)
	c.noteTurn(maxEntries, maxBytes)
	fits := func(e *Entry) bool {
		maxBytes -= len(e.Event.Tail)
		return maxBytes >= 0 || len(dst) == had
	}
	c.starved = false
	for len(dst)-had < maxEntries {
		if c.expire(); len(c.head) > 0 {
			if !fits(&c.head[0]) {
				break
			}
			dst = append(dst, c.popHead())
			continue
		}
		e, s := c.available()
		if c.starved = e == nil && s != nil; e == nil || !fits(e) {
			break
		}
		dst = append(dst, c.pass(e, s))
	}
	if c.durable && c.starved {
		c.awaitSync()
	}
	if c.passed > passed || c.starved {
		c.readAhead()
		c.reserveAhead(c.passed-passed, int64(maxEntries-(len(dst)-had)))
	}
	return dst
}

// Return puts taken entries back at the front, and becomes their holder.
func (c *Cursor) Return(entries []Entry) {
	l := c.lock()
	defer l.mu.Unlock()
	if c.closed {
		l.store.releaseAll(entries)
		return
	}
	if len(c.loans) > 0 {
		entries = c.returnLoans(entries)
	}
	c.head, c.headSize = slices.Concat(entries, c.head), c.headSize.Add(totalSize(entries))
	c.taken.undo(int64(len(entries)))
	l.watch()
}

// Preload keeps the first n entries in memory, as far as they can be taken now, and returns their size.
func (c *Cursor) Preload(n int) State {
	defer c.lock().mu.Unlock()
	size := totalSize(c.preload(n))
	return State{Events: int(size.Events), Bytes: size.Bytes()}
}

func (c *Cursor) preload(n int) []Entry {
	c.preloaded = max(0, n)
	for len(c.head) < n {
		first, s := c.available()
		if first == nil {
			break
		}
		e := c.pass(first, s)
		c.head = append(c.head, e)
		c.headSize = c.headSize.Add(e.Event.size())
		c.reordered++
	}
	return c.head[:min(c.preloaded, len(c.head))]
}

// excess returns a number of events that certainly have to be dropped to meet the limits, or 0 if they are met.
func (c *Cursor) excess(exempt spool.Pos, maxEvents, maxBytes int) int64 {
	size := c.size().Sub(exempt)
	switch {
	case size.Events <= 1:
		return 0
	case maxEvents > 0 && size.Events > int64(maxEvents):
		return size.Events - int64(maxEvents)
	case maxBytes > 0 && size.Bytes() > maxBytes:
		return 1
	}
	return 0
}

// Trim calls Preload, drops the oldest of the other events until they meet the limits, and returns their number. A
// limit of 0 means none, and a single event meets any.
func (c *Cursor) Trim(preloaded, maxEvents, maxBytes int) (dropped int) {
	defer c.lock().mu.Unlock()
	before, exempt := c.size().Events, c.preload(preloaded)
	for size := totalSize(exempt); ; {
		n := c.excess(size, maxEvents, maxBytes)
		switch {
		case n == 0:
			return int(before - c.size().Events)
		case len(c.head) > len(exempt):
			c.dropHead(len(exempt), len(exempt)+1)
		default:
			c.countDrops(n)
			c.drop(n)
		}
	}
}

// Clear drops all waiting events, and returns their number.
func (c *Cursor) Clear() int {
	defer c.lock().mu.Unlock()
	return c.clear()
}

func (c *Cursor) clear() int {
	n := c.size().Events
	c.dropHead(0, len(c.head))
	c.drop(n)
	return int(n)
}

// Close is like Clear, and also removes the cursor from its log and from the manifest.
func (c *Cursor) Close() int {
	defer c.lock().mu.Unlock()
	n := c.clear()
	if ids := c.detach(); len(ids) > 0 {
		c.log.store.unlist(ids)
	}
	return n
}

// detach closes a cursor without events, and returns the ids that the manifest may have for it.
func (c *Cursor) detach() (ids []uint64) {
	if c.closed {
		return nil
	}
	for s := range c.live.spans {
		s.close()
	}
	if c.durable {
		c.setDurable(false)
	}
	c.closed = true
	c.log.remove(c)
	if c.hasEntry() {
		return append(c.replaces, c.id)
	}
	return nil
}

func (c *Cursor) dropHead(from, to int) {
	for _, e := range c.head[from:to] {
		c.itemize(e)
		c.headSize = c.headSize.Sub(e.Event.size())
		c.log.store.Release(e.Event)
		c.reordered++
	}
	c.head = slices.Delete(c.head, from, to)
}

func (c *Cursor) itemize(e Entry) {
	if c.itemized {
		e.Event.Keep()
		c.dropped = append(c.dropped, e)
	}
}

// drop passes up to n events after the head without reading them, or a few more to finish a bundle.
func (c *Cursor) drop(n int64) {
	defer c.noteDrop(c.recordedEvents())
	for n > 0 {
		p := c.front()
		before := p.size().Events
		if before == 0 {
			break
		}
		step := min(n, before)
		if s, run := p.next(); c.itemized && run > 0 {
			if e := s.front(); e != nil {
				c.itemize(*e)
				step = 1
			} else {
				step = min(step, run, s.sizeUntil(s.diskEnd()).Events)
			}
		}
		p.skip += step
		p.settle()
		gone := before - p.size().Events
		n, c.passed = n-gone, c.passed+gone
		c.settle()
	}
	c.noteProgress()
	c.log.watch()
}

// loss is a report that is due to a reader once the log's lock is released.
type loss struct {
	cursor *Cursor
	events int64
	cause  error
}

// lose calls remove, which takes events out of the cursor's first or live part, and counts them as lost.
func (c *Cursor) lose(cause error, remove func()) loss {
	defer c.noteDrop(c.recordedEvents())
	before := c.size().Events
	remove()
	return c.lostSince(before, cause)
}

// lostSince counts the events that are missing of the given number. Counting them all as passed can only shorten the
// reservation, and so is safe even if they were not the first.
func (c *Cursor) lostSince(before int64, cause error) loss {
	c.live.settle()
	c.settle()
	n := before - c.size().Events
	c.starved = false
	if n > 0 {
		c.lost, c.passed, c.entryOutdated = c.lost+uint64(n), c.passed+n, true
		c.reordered++
		c.noteProgress()
		c.log.watch()
	}
	return loss{c, n, cause}
}

func report(losses ...loss) {
	for _, l := range losses {
		if l.events > 0 {
			l.cursor.reader.Lost(int(l.events), l.cause)
		}
		l.cursor.reader.Changed()
	}
}
