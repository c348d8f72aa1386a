package backlog

import (
	"math"

	"floe/transport/delivery/internal/spool"
)

// partBytes is the memory of a closed part.
const partBytes = 256

// part merges a span of a shared log with the events that are for its cursor alone. Each of those has the number of
// the shared event that follows it, so any mixture takes constant memory and copies no shared event.
type part struct {
	main span
	own  *span // usually nil
	// skip counts events that are dropped, but whose span is not known until own has been read.
	skip int64
	// ownListed is where own begins in the manifest. A restart reads from there to apply the manifest's skip.
	ownListed int64
	// source is set for an imported part that went before others; see Share.Older.
	source string
}

func (p *part) spans(yield func(*span) bool) {
	if yield(&p.main) && p.own != nil {
		yield(p.own)
	}
}

// sizeUntil returns the size of the events before the position that end gives for their span.
func (p *part) sizeUntil(end func(*span) spool.Pos) spool.Pos {
	size := p.main.sizeUntil(end(&p.main))
	if p.own != nil {
		size = size.Add(p.own.sizeUntil(end(p.own)))
	}
	switch {
	case p.skip == 0:
		return size
	case p.skip >= size.Events:
		return spool.Pos{}
	}
	return size.Sub(spool.Extent{To: size}.Estimate(p.skip))
}

func (p *part) size() spool.Pos { return p.sizeUntil((*span).end) }

// next returns the span that has the first event, and how many events in a row come from it at most. If the run is 0,
// that span has to be read before the order is known. The span is nil if the part is empty. next ignores skip.
func (p *part) next() (s *span, run int64) {
	switch {
	case p.own.empty() && p.main.empty():
		return nil, 0
	case p.own.empty():
		return &p.main, math.MaxInt64
	case p.main.empty():
		return p.own, math.MaxInt64
	}
	e := p.own.front()
	if e == nil {
		return p.own, 0
	}
	if run := p.main.sizeUntil(spool.Pos{Events: int64(e.Tag >> placeShift)}).Events; run > 0 {
		return &p.main, run
	}
	return p.own, 1
}

// settle applies as much of skip as it can without reading.
func (p *part) settle() {
	if p.skip > 0 && p.size().Events == 0 {
		for s := range p.spans {
			s.moveTo(s.end())
		}
		p.skip = 0
	}
	for p.skip > 0 {
		s, run := p.next()
		if run == 0 {
			return
		}
		p.skip = max(0, p.skip-s.skip(min(run, p.skip)))
	}
}

func (p *part) asPart(skip int64) spool.Part {
	out := spool.Part{Main: p.main.asRange(), Skip: p.skip + skip}
	if p.own != nil {
		out.Own, p.ownListed = new(p.own.asRange()), p.own.at.Events
	}
	return out
}
