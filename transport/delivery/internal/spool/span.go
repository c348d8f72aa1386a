package spool

// Range is a part of a backlog, as the manifest stores it.
type Range struct {
	Log uint64
	// From and To are record boundaries.
	From, To Pos
	// Skip is the number of events after From that are no longer part of the range. It lets events be removed without
	// reading them to find the next boundary.
	Skip int64 `json:",omitempty"`
	// Bytes is what the events count against queue limits. At is the arrival time of the first, or a little earlier.
	Bytes int
	At    int64
}

// Events returns the number of events in the range.
func (r *Range) Events() int { return int(r.To.Events - r.From.Events - r.Skip) }

// Trim removes the first n events, where n is at most Events. It assumes that they are of average size.
func (r *Range) Trim(n int) {
	if n > 0 {
		r.Bytes -= int(float64(r.Bytes) * float64(n) / float64(r.Events()))
		r.Skip += int64(n)
	}
}

// Span is a Range that keeps its segments from being deleted. It takes the same memory at any length. A Span is not
// safe for concurrent use.
type Span struct {
	Range
	first, last *Segment
}

// Start returns the location of From.
func (s *Span) Start() Location { return Location{s.first, s.From} }

// End returns the location of To.
func (s *Span) End() Location { return Location{s.last, s.To} }

// Join appends next to s if it continues s, and reports whether it did. If so, next must not be used again.
func (s *Span) Join(next *Span) bool {
	if !s.End().Meets(next.Start()) || next.Skip > 0 {
		return false
	}
	if next.first == s.last {
		s.last.release() // both spans held it
	}
	s.To, s.last, s.Bytes = next.To, next.last, s.Bytes+next.Bytes
	return true
}

// Drop is Trim for a span. It releases the segments that no longer hold any of the events.
func (s *Span) Drop(n int) {
	s.Trim(n)
	for s.first != s.last && s.first.next.base.Events <= s.From.Events+s.Skip {
		s.Seek(s.first.next.base)
	}
}

// SegmentEnd returns the position at which the span leaves its first segment.
func (s *Span) SegmentEnd() Pos { return s.endIn(s.first) }

func (s *Span) endIn(g *Segment) Pos {
	if g == s.last {
		return s.To
	}
	return g.next.base
}

// Seek moves From forward to a record boundary in the first segment, or to its end. It does not change Bytes.
func (s *Span) Seek(to Pos) {
	end := s.SegmentEnd()
	if to.Offset >= end.Offset || to.Events >= end.Events {
		to = end // this also corrects the count after a corrupt record, whose number of events is unknown
	}
	s.From, s.Skip = to, max(0, s.From.Events+s.Skip-to.Events)
	if to == end && s.first != s.last {
		s.first.release()
		s.first = s.first.next
	}
}

// Release gives up the span's segments. The span must not be used afterwards.
func (s *Span) Release() {
	for ; s.first != s.last; s.first = s.first.next {
		s.first.release()
	}
	s.last.release()
}

// Extent returns the span's records from the given offset to the end of that segment. It is empty at the span's end.
func (s *Span) Extent(offset int64) Extent {
	g := s.first
	for g != s.last && g.next.base.Offset <= offset {
		g = g.next
	}
	return Extent{g, offset, s.endIn(g).Offset}
}
