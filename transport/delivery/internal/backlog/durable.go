package backlog

import (
	"math"
	"slices"

	"floe/transport/delivery/internal/spool"
)

// A durable cursor delivers at least once. The manifest always lists it, with an entry that trails the reader: it has the
// taken events too, until the reader confirms them. The cursor takes only synced events, so each has a place on disk.

// durability is the state of a durable cursor.
type durability struct {
	durable  bool
	awaiting bool   // it is in Log.awaiting
	loans    []loan // in the order taken
	// retained is what its entry on disk lists. Deleting that would look like damage after a crash.
	retained []need
}

// loan is an event that was taken, and is neither confirmed nor returned.
type loan struct {
	Entry
	disk     *spool.Log
	from, to spool.Pos
}

// need is events that have to stay on disk.
type need struct {
	disk *spool.Log
	spool.Interval
}

// MakeDurable keeps each event of a cursor in a surviving log until [Cursor.Confirm], through any crash and any lack of space.
// Call [Store.Admit] before each further append. It has no effect if the spool is off.
func (c *Cursor) MakeDurable() {
	l := c.lock()
	defer l.mu.Unlock()
	if c.durable || c.closed || l.store.config.SpoolBytes == 0 {
		return
	}
	c.setDurable(true)
	for s := range c.live.spans {
		s.tape.needSecuring(0)
	}
	c.needListing()
	l.store.securer.wake()
}

// EndDurable undoes MakeDurable, unless the cursor may still have an event that arrived up to the given time, or has lent one
// that is only on disk. It reports whether the cursor is now an ordinary one.
func (c *Cursor) EndDurable(until int64) bool {
	l := c.lock()
	defer l.mu.Unlock()
	if !c.durable {
		return true
	}
	lent := slices.ContainsFunc(c.loans, func(o loan) bool { return o.At <= until || o.Event.IsPlaceholder() })
	inLog := l.durables > 0 && min(c.live.main.oldest(), c.live.own.oldest()) <= until
	if lent || len(c.parts) > 0 || inLog {
		return false
	}
	c.setDurable(false)
	c.droppedUntil = c.limit + 1 // until the next commit, a restart would read the log beyond its recorded end
	c.setBehind(c.behind() && l.survivesCrash)
	c.starved = false
	l.needCommit()
	return true
}

// Durable reports whether the cursor is durable.
func (c *Cursor) Durable() bool {
	defer c.lock().mu.Unlock()
	return c.durable
}

func (c *Cursor) setDurable(on bool) {
	l := c.log
	if c.awaiting {
		l.awaiting = slices.DeleteFunc(l.awaiting, func(other *Cursor) bool { return other == c })
	}
	switch {
	case l.store.config.SpoolBytes == 0: // only closed parts are durable, so the log stays an ordinary one
	case on:
		l.durables++
	default:
		l.durables--
	}
	c.durability = durability{durable: on}
	c.setEntry(true)
	c.limit = c.passed
	c.entryOutdated = true
	c.adopted++
}

// needListing makes the next acknowledgement wait for the cursor's entry.
func (c *Cursor) needListing() {
	c.entryOutdated = true
	c.log.markDirty()
	c.log.store.listingDue.Store(true)
}

// noteProgress has the entry of a durable cursor updated soon.
func (c *Cursor) noteProgress() {
	if c.durable {
		c.entryOutdated = true
		c.log.markDirty()
		c.log.store.scheduleCheckpoint()
	}
}

func (s *span) synced() bool { return s.tape == nil || s.at.Events < s.tape.synced.Events }

// awaitSync arranges a call of [Reader.Changed] once the first event is synced.
func (c *Cursor) awaitSync() {
	if !c.awaiting {
		c.awaiting, c.log.awaiting = true, append(c.log.awaiting, c)
	}
}

// appendSynced appends the cursors whose wait for a sync is over.
func (l *Log) appendSynced(woken []*Cursor) []*Cursor {
	l.awaiting = slices.DeleteFunc(l.awaiting, func(c *Cursor) bool {
		if s, run := c.front().next(); s != nil && (run == 0 || s.synced()) {
			c.awaiting, c.starved, woken = false, false, append(woken, c)
		}
		return !c.awaiting
	})
	return woken
}

// Confirm reports that taken entries need not be delivered again.
func (c *Cursor) Confirm(entries []Entry) {
	defer c.lock().mu.Unlock()
	for _, e := range entries {
		c.endLoan(e)
	}
	c.noteProgress()
}

func (c *Cursor) indexOfLoan(ev *Event) int {
	return IndexFromEnds(c.loans, func(o *loan) bool { return o.Event == ev })
}

func (c *Cursor) endLoan(e Entry) (ended loan, found bool) {
	i := c.indexOfLoan(e.Event)
	if i < 0 {
		return ended, false
	}
	ended = c.loans[i]
	if i > len(c.loans)/2 { // move the shorter part
		c.loans = slices.Delete(c.loans, i, i+1)
		return ended, true
	}
	copy(c.loans[1:], c.loans[:i])
	c.loans[0], c.loans = loan{}, c.loans[1:]
	return ended, true
}

// returnLoans makes returned entries the first parts. The result has those taken before the cursor became durable.
func (c *Cursor) returnLoans(entries []Entry) (others []Entry) {
	var returned []loan
	for _, e := range entries {
		if o, found := c.endLoan(e); found {
			returned = append(returned, o)
			c.log.store.Release(e.Event)
		} else {
			others = append(others, e)
		}
	}
	c.prepend(c.partsOf(returned)...)
	c.passed, c.starved = c.passed-int64(len(returned)), false
	return others
}

func (c *Cursor) partsOf(loans []loan) (parts []*part) {
	for i, o := range loans {
		if i > 0 && loans[i-1].disk == o.disk && loans[i-1].to == o.from {
			parts[len(parts)-1].main.fixed.To = o.to
		} else {
			parts = append(parts, &part{main: c.log.store.closedSpan(o.disk, o.from, o.to, o.At)})
		}
	}
	return parts
}

// durableEntry describes the loans and the waiting events.
func (c *Cursor) durableEntry() *spool.Backlog {
	b := &spool.Backlog{Durable: true}
	for _, p := range c.partsOf(c.loans) {
		b.Parts = append(b.Parts, p.asPart(0))
	}
	b.Parts = append(b.Parts, c.entry(0).Parts...)
	return b
}

// needs yields the events on disk that the cursor may still deliver.
func (c *Cursor) needs(yield func(need) bool) {
	for _, p := range c.partsOf(c.loans) {
		if !yield(p.main.need()) {
			return
		}
	}
	for p := range c.allParts {
		for s := range p.spans {
			n := s.need()
			if s == p.own && c.hasEntry() {
				n.From = min(n.From, p.ownListed)
			}
			if n.disk != nil && n.From < n.To && !yield(n) {
				return
			}
		}
	}
}

func (s *span) need() need {
	if s.tape != nil {
		return need{s.tape.disk, spool.Interval{From: s.at.Events, To: math.MaxInt64}}
	}
	return need{s.disk, spool.Interval{From: s.at.Events, To: s.fixed.To.Events}}
}
