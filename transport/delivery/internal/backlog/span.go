package backlog

import (
	"math"

	"floe/transport/delivery/internal/spool"
)

// span is the events of one log that a cursor has yet to pass. An open span reaches to the end of a tape. A closed one
// has a fixed end, and all its events are on disk. A span takes the same memory at any length.
type span struct {
	store *Store
	tape  *tape // set if the span is open
	disk  *spool.Log
	fixed spool.End

	// at is the position of the first event. After events were dropped unread, only its number is exact, and boundary is
	// an earlier record boundary. Otherwise the two are equal.
	at, boundary spool.Pos
	since        int64 // arrival time of the first event or an earlier one; used while that is on disk

	cache    []Entry   // the first events, read ahead from disk
	cacheEnd spool.Pos // the position after them
	damaged  bool      // the read at cacheEnd has failed, and is repeated once the cache is empty
	copied   bool      // the span is a copy that its tape does not count
}

func (t *tape) open() span {
	t.atEnd++
	return span{store: t.log.store, tape: t, at: t.end, boundary: t.end}
}

func (s *Store) closedSpan(disk *spool.Log, from, to spool.Pos, since int64) span {
	return span{store: s, disk: disk, fixed: spool.End{To: to}, at: from, boundary: from, since: since}
}

func (s *span) end() spool.Pos {
	if s.tape != nil {
		return s.tape.end
	}
	return s.fixed.To
}

func (s *span) gaps() []spool.Gap {
	if s.tape != nil {
		return s.tape.gaps
	}
	return s.fixed.Gaps
}

func (s *span) stored() *spool.Log {
	if s.tape != nil {
		return s.tape.stored()
	}
	return s.disk
}

// empty accepts a nil span.
func (s *span) empty() bool { return s == nil || s.at.Events >= s.end().Events }

func (s *span) inMemory() bool { return s.tape != nil && s.at.Events >= s.tape.first.Events }

// diskEnd returns the position up to which the span is read from disk.
func (s *span) diskEnd() spool.Pos {
	if s.tape != nil {
		return s.tape.first
	}
	return s.fixed.To
}

// sizeUntil returns the size of the events before a position.
func (s *span) sizeUntil(to spool.Pos) spool.Pos {
	if to.Events <= s.at.Events {
		return spool.Pos{}
	}
	size := to.Sub(s.at)
	for _, g := range s.gaps() {
		if g.From.Events >= s.at.Events && g.From.Events < to.Events {
			size = size.Sub(earlier(g.To, to).Sub(g.From))
		}
	}
	return size
}

func earlier(a, b spool.Pos) spool.Pos {
	if a.Events <= b.Events {
		return a
	}
	return b
}

// front returns the first entry of a span that is not empty, or nil if it has to be read.
func (s *span) front() *Entry {
	switch {
	case s.inMemory():
		return &s.tape.slot(s.at).Entry
	case len(s.cache) > 0:
		return &s.cache[0]
	}
	return nil
}

func (s *span) oldest() int64 {
	if s.empty() {
		return math.MaxInt64
	}
	if e := s.front(); e != nil {
		return e.At
	}
	return s.since
}

// moveTo makes the span begin at a later record boundary.
func (s *span) moveTo(to spool.Pos) {
	for _, g := range s.gaps() {
		if to.Events >= g.From.Events && to.Events < g.To.Events {
			to = g.To
		}
	}
	to = earlier(s.end(), to)
	if s.tape != nil && to.Events == s.tape.first.Events {
		to = s.tape.first // corrects the count of records after a corrupt one
	}
	s.place(to, to)
}

func (s *span) place(at, boundary spool.Pos) {
	from := s.at
	s.at, s.boundary = at, boundary
	for p := from; len(s.cache) > 0 && p.Events < at.Events; {
		p = p.Add(s.cache[0].Event.size())
		s.popCache()
	}
	if s.tape == nil || from.Events < s.tape.written.Events {
		s.store.needSweep()
	}
	if t := s.tape; t != nil && !s.copied {
		t.count(from, -1)
		t.count(at, 1)
		t.trim()
	}
}

func (s *span) popCache() {
	s.since = s.cache[0].At
	s.store.Release(s.cache[0].Event)
	s.cache[0], s.cache = Entry{}, s.cache[1:]
	if len(s.cache) == 0 {
		s.cache, s.damaged = nil, false
		s.store.caches.Add(-1)
	}
}

// discardCache frees the events that were read ahead. They are read again when they are needed.
func (s *span) discardCache() {
	if len(s.cache) == 0 {
		return
	}
	since := s.cache[0].At
	for len(s.cache) > 0 {
		s.popCache()
	}
	s.since = since
}

// skip passes n events without reading them, or a few more to finish a bundle. It returns how many it passed.
func (s *span) skip(n int64) int64 {
	before, event := s.sizeUntil(s.end()).Events, s.at.Events+n
	for _, g := range s.gaps() {
		if g.From.Events >= s.at.Events && g.From.Events <= event {
			event += g.To.Events - g.From.Events
		}
	}
	s.seek(event)
	return before - s.sizeUntil(s.end()).Events
}

// seek makes the span begin at the event with the given number, which is not in a gap.
func (s *span) seek(event int64) {
	switch {
	case event >= s.end().Events:
		s.moveTo(s.end())
	case event >= s.diskEnd().Events:
		s.moveTo(s.tape.seek(event))
	case len(s.cache) > 0 && event <= s.cacheEnd.Events:
		p := s.at
		for i := 0; p.Events < event; i++ {
			p = p.Add(s.cache[i].Event.size())
		}
		s.moveTo(p)
	default:
		e := s.locate(event, s.boundary)
		s.place(e.Estimate(event), e.From)
	}
}

// locate returns the extent of an event on disk, from a known record boundary or later.
func (s *span) locate(event int64, from spool.Pos) spool.Extent {
	to := s.diskEnd()
	for _, g := range s.gaps() {
		if g.To.Events > event {
			to = earlier(to, g.From)
		} else if g.To.Events > from.Events {
			from = g.To
		}
	}
	return s.stored().Locate(event, from, to)
}

// close ends the use of the span.
func (s *span) close() {
	s.moveTo(s.end())
	if s.tape != nil {
		s.tape.atEnd--
	}
	*s = span{store: s.store}
}

func (s *span) asRange() spool.Range {
	end := s.fixed
	end.Correction = s.store.correctionOf(s.disk)
	at := min(s.oldest(), s.store.Now())
	if _, isEarlier := s.store.earlier[s.disk]; isEarlier && !s.empty() {
		at = s.oldest() - s.store.shift(s.disk)
	}
	return spool.Range{
		Log: s.stored().ID(), From: s.boundary, Skip: s.at.Events - s.boundary.Events,
		End: end, Open: s.tape != nil, At: at,
	}
}

func (s *Store) loadSpan(r *spool.Range, logs map[uint64]*spool.Log) span {
	disk := logs[r.Log]
	s.earlier[disk] = r.Correction
	loaded := s.closedSpan(disk, r.From, r.To, r.At+s.shift(disk))
	loaded.fixed = r.End
	loaded.moveTo(r.From)
	if first := r.From.Events + r.Skip; first > loaded.at.Events {
		loaded.skip(loaded.sizeUntil(spool.Pos{Events: first}).Events)
	}
	return loaded
}
