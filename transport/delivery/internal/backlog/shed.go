package backlog

import (
	"cmp"
	"slices"

	"floe/transport/delivery/internal/spool"
)

// shed drops the oldest events in memory of the tapes that have most there, until usage falls to mark. It keeps their
// spooled events, since dropping those would free no memory. Tapes of nearly equal size take turns, as an event that
// they share is freed only by the last.
func (s *Store) shed(mark int64, cause error) {
	s.shedding.Lock()
	defer s.shedding.Unlock()
	for {
		loads := largest(s.survey(), load.size, 15.0/16)
		if len(loads) == 0 {
			return
		}
		for _, l := range loads {
			if !s.over(mark) {
				return
			}
			report(l.tape.shed(cause)...)
		}
	}
}

// shed frees the oldest sixteenth of the tape's memory. For spans that begin on disk, unwritten events become a gap.
func (t *tape) shed(cause error) (losses []loss) {
	t.log.mu.Lock()
	defer t.log.mu.Unlock()
	offset := t.first.Offset + (t.end.Offset-t.first.Offset)/16
	gap := spool.Gap{From: t.first, To: t.search(func(p spool.Pos) bool { return p.Offset > offset })}
	if t.first != t.written || t.len() == 0 || t.log.durables > 0 {
		t.evict(gap.To.Events)
		return nil
	}
	oldest := t.end.Events
	for c, s := range t.spans {
		c.entryOutdated = true // its entry counts events with the present gaps
		if s.at.Events >= gap.To.Events {
			continue
		}
		oldest, losses = min(oldest, s.at.Events), append(losses, loss{cursor: c, events: c.size().Events})
		for p := gap.From; c.itemized && p != gap.To; p = p.Add(t.slot(p).Event.size()) {
			if p.Events >= s.at.Events {
				c.itemize(t.slot(p).Entry)
			}
		}
	}
	for _, s := range t.spans {
		if s.inMemory() && s.at.Events < gap.To.Events {
			s.moveTo(gap.To)
		}
	}
	t.gaps = slices.DeleteFunc(slices.Clone(t.gaps), func(g spool.Gap) bool { return g.To.Events <= oldest })
	if n := len(t.gaps); n > 0 && t.gaps[n-1].To == gap.From {
		t.gaps[n-1].To = gap.To
	} else if t.onDisk > 0 {
		t.gaps = append(t.gaps, gap)
	}
	for t.first.Events < gap.To.Events {
		t.pop()
	}
	for i, before := range losses {
		losses[i] = before.cursor.lostSince(before.events, cause)
	}
	return losses
}

// makeRoom frees about a segment of a full spool, unless the largest backlog has nothing there. It reports whether it
// freed anything. The caller holds s.writing.
func (s *Store) makeRoom() bool {
	used := s.spool.Used()
	if s.sweep(); s.spool.Used() < used {
		return true
	}
	return s.dropSegments(s.segmentSize()/2, errSpoolFull)
}

// dropSegments drops the oldest segment of each of the largest ordinary backlogs, until about that many bytes are
// dropped. It reports whether it dropped anything. The caller holds s.writing.
func (s *Store) dropSegments(bytes int64, cause error) bool {
	type backlog struct {
		cursor *Cursor
		size   int
	}
	var all []backlog
	s.eachCursor(func(c *Cursor) {
		if c.durable {
			return
		}
		size := c.size()
		if cause != errSpoolFull { // events in memory are no part of that problem
			size = c.diskSize()
		}
		all = append(all, backlog{c, size.Bytes()})
	})
	all = largest(all, func(b backlog) int { return b.size }, 15.0/16)
	slices.SortFunc(all, func(a, b backlog) int { return cmp.Compare(b.size, a.size) })

	type segment struct {
		disk *spool.Log
		end  int64
	}
	dropped := map[segment]bool{}
	var losses []loss
	for _, b := range all {
		c := b.cursor
		l := c.lock()
		if sp := c.front().mostOnDisk(); sp != nil && !c.durable {
			extent := sp.locate(sp.at.Events, sp.boundary)
			id := segment{sp.stored(), extent.To.Events}
			if !dropped[id] && bytes > 0 {
				dropped[id], bytes = true, bytes-spool.Footprint(extent.To.Offset-extent.From.Offset)
			}
			if dropped[id] { // only its last cursor frees it
				losses = append(losses, c.lose(cause, func() { c.dropUntil(sp, extent.To) }))
			}
		}
		l.mu.Unlock()
	}
	report(losses...)
	s.sweep()
	return len(losses) > 0
}

// mostOnDisk returns the span that has most bytes only on disk, or nil if none has any.
func (p *part) mostOnDisk() (most *span) {
	var bytes int64
	for s := range p.spans {
		if size := s.sizeUntil(s.diskEnd()); size.Events > 0 && (most == nil || size.Offset > bytes) {
			most, bytes = s, size.Offset
		}
	}
	return most
}

// dropUntil drops the head, and the events of a span of the first part up to a position.
func (c *Cursor) dropUntil(s *span, to spool.Pos) {
	c.dropHead(0, len(c.head))
	s.moveTo(to)
	if p := c.front(); s == p.own {
		p.ownListed = to.Events
	}
}
