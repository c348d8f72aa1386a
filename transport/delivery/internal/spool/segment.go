package spool

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
)

// Pos is a position in a log, given as the bytes and events before it. It also serves as the size of a range.
type Pos struct{ Offset, Events int64 }

// Add returns the position that lies size after p.
func (p Pos) Add(size Pos) Pos { return Pos{p.Offset + size.Offset, p.Events + size.Events} }

// Segment is one file of a log. Each span that covers a part of it holds one reference.
type Segment struct {
	spool *Spool
	log   uint64
	base  Pos      // position of the first record
	next  *Segment // needs no lock: it is set once, before any span covers both segments
	refs  atomic.Int32

	// The writer changes these while it holds a reference.
	end    Pos
	sealed bool // nothing may be appended: the segment is from an earlier process, or a write failed
}

// The name of a segment gives its log and its base. The first segment of a log is named after the log alone.
const (
	firstName = "%016x.events"
	laterName = "%016x-%016x-%016x.events"
)

func (g *Segment) name() string {
	if g.base == (Pos{}) {
		return fmt.Sprintf(firstName, g.log)
	}
	return fmt.Sprintf(laterName, g.log, g.base.Offset, g.base.Events)
}

// parseName returns the segment that has the given file name, or nil if the file is not a segment.
func (s *Spool) parseName(name string) *Segment {
	g := &Segment{spool: s, sealed: true}
	_, _ = fmt.Sscanf(name, laterName, &g.log, &g.base.Offset, &g.base.Events) // a first segment sets only the log
	if g.name() != name || g.log > maxValue || !g.base.valid() {
		return nil
	}
	return g
}

func (g *Segment) path() string { return filepath.Join(g.spool.dir, g.name()) }

func (g *Segment) footprint() int64 { return Footprint(g.end.Offset - g.base.Offset) }

// retain adds a reference. It reports false if the last one is gone already.
func (g *Segment) retain() bool {
	for n := g.refs.Load(); n > 0; n = g.refs.Load() {
		if g.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// release gives up a reference. It never waits for the disk.
func (g *Segment) release() {
	if g.refs.Add(-1) > 0 {
		return
	}
	s := g.spool
	s.mu.Lock()
	s.trash = append(s.trash, g)
	delete(s.unsynced, g)
	s.used.Add(-g.footprint())
	s.mu.Unlock()
	s.released()
}

// Location is a position together with its segment. It holds no reference. The zero value is no location.
type Location struct {
	segment *Segment
	pos     Pos
}

// Add returns the location that lies size after l, in the same segment.
func (l Location) Add(size Pos) Location { return Location{l.segment, l.pos.Add(size)} }

// Live reports whether the segment is still part of a span.
func (l Location) Live() bool { return l.segment != nil && l.segment.refs.Load() > 0 }

// Shared reports whether the segment is part of several spans.
func (l Location) Shared() bool { return l.segment != nil && l.segment.refs.Load() > 1 }

// AtEnd reports whether l is the end of a log that can be appended to. Only the writer may call it.
func (l Location) AtEnd() bool {
	g := l.segment
	return g != nil && !g.sealed && g.next == nil && g.end == l.pos
}

// Meets reports whether l and m are the same position of the same log. m may be at the start of the next segment.
func (l Location) Meets(m Location) bool {
	return l.segment != nil && m.segment != nil && l.segment.log == m.segment.log && l.pos == m.pos
}

// Span returns a span of the given size from l on, within l's segment. It returns nil if that is no longer live.
func (l Location) Span(size Pos) *Span {
	if !l.segment.retain() {
		return nil
	}
	return l.segment.span(l.pos, size)
}

func (g *Segment) span(from, size Pos) *Span {
	return &Span{Range: Range{Log: g.log, From: from, To: from.Add(size)}, first: g, last: g}
}
