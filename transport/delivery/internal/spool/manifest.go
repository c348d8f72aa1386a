package spool

import (
	"bytes"
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"slices"
)

const (
	manifestName = "manifest"
	// maxValue limits the numbers in a manifest or file name, so that sums of them cannot overflow.
	maxValue = 1 << 60
)

var errCorrupt = errors.New("corrupt, or of an unknown format")

// Change is an atomic change of the manifest. The manifest itself is the sum of its changes.
type Change struct {
	// Clean is set in the last change before a clean stop, after which the manifest lacks no event.
	Clean bool `json:",omitempty"`
	// Backlogs replaces backlogs, by id. A nil value deletes one.
	Backlogs map[uint64]*Backlog `json:",omitempty"`
	// Ends sets the ends of logs, by id. It must have the log of each open range in Backlogs.
	Ends map[uint64]End `json:",omitempty"`
}

// NewChange returns a change that changes nothing.
func NewChange() Change { return Change{Backlogs: map[uint64]*Backlog{}, Ends: map[uint64]End{}} }

// Backlog is the stored events of one reader.
type Backlog struct {
	// Owner is JSON that identifies the reader.
	Owner json.RawMessage
	Parts []Part
	// Durable makes the open ranges reach beyond the recorded ends of their logs, to the last intact record.
	Durable bool `json:",omitempty"`
}

// Part is a range of a shared log, merged with a range of events for one reader alone.
type Part struct {
	Main Range
	Own  *Range `json:",omitempty"`
	// Skip is the number of events, in merged order, that are no longer part of the backlog.
	Skip int64 `json:",omitempty"`
}

// Range is consecutive events of one log.
type Range struct {
	Log uint64
	// From is a record boundary.
	From Pos
	End
	// Open means that the range reaches to the end of its log, so that it grows without being written again.
	Open bool `json:",omitempty"`
	// Skip is the distance from From to the first event. It lets events be removed without reading them.
	Skip int64 `json:",omitempty"`
	// Bytes is the size of the events. Only format 2 needs it.
	Bytes int `json:",omitempty"`
	// At is the arrival time of the first event, or a little earlier.
	At int64
}

// End is the record boundary at which a range ends, with the gaps before it in order.
type End struct {
	To   Pos   `json:",omitzero"`
	Gaps []Gap `json:",omitempty"`
	// Correction has to be added to the times of the log, because the clock was set while it was written. Releases up to
	// v0.5.0 ignore it.
	Correction int64 `json:",omitempty"`
}

// Gap is events that were dropped before they could be written, and belong to no range.
type Gap struct{ From, To Pos }

func (r *Range) empty() bool { return !r.Open && r.From.Events+r.Skip >= r.To.Events }

func (c *Change) apply(next Change) {
	c.Clean = next.Clean
	maps.Copy(c.Ends, next.Ends)
	for id, b := range next.Backlogs {
		if c.Backlogs[id] = b; b == nil {
			delete(c.Backlogs, id)
		}
	}
}

func (c Change) ranges() iter.Seq[*Range] {
	return func(yield func(*Range) bool) {
		for _, b := range c.Backlogs {
			for r := range b.ranges {
				if !yield(r) {
					return
				}
			}
		}
	}
}

func (b *Backlog) ranges(yield func(*Range) bool) {
	for i := range b.Parts {
		if p := &b.Parts[i]; !yield(&p.Main) || p.Own != nil && !yield(p.Own) {
			return
		}
	}
}

// closeRanges ends the open ranges at the ends of their logs, and removes the empty ones. After a crash, those of durable
// backlogs stay open for recoverEnds.
func (c Change) closeRanges() {
	for _, b := range c.Backlogs {
		for r := range b.ranges {
			if r.Open {
				r.Open, r.End = b.Durable && !c.Clean, c.Ends[r.Log]
			}
		}
	}
	clear(c.Ends)
	c.removeEmpty()
}

func (c Change) removeEmpty() {
	for _, b := range c.Backlogs {
		for i := range b.Parts {
			switch p := &b.Parts[i]; {
			case p.Own == nil || p.Own.empty():
				p.Own = nil
			case p.Main.empty():
				p.Main, p.Own = *p.Own, nil
			}
		}
		b.Parts = slices.DeleteFunc(b.Parts, func(p Part) bool { return p.Main.empty() })
	}
}

// parseManifest reads a manifest of any format. The result has no empty range, and only durable backlogs have open ones.
func parseManifest(text []byte) (Change, error) {
	parse := parseSnapshot
	if bytes.HasPrefix(text, []byte(journalMagic)) {
		parse = parseJournal
	}
	m, err := parse(text)
	if err != nil {
		return NewChange(), err
	}
	m.closeRanges()
	for id, b := range m.Backlogs {
		if id > maxValue || slices.ContainsFunc(b.Parts, func(p Part) bool { return !p.valid() }) {
			return NewChange(), errors.New("invalid range of records")
		}
	}
	return m, nil
}

func inRange(n int64) bool { return n >= 0 && n <= maxValue }

func (p Pos) valid() bool { return inRange(p.Offset) && inRange(p.Events) }

func (p Part) valid() bool {
	return inRange(p.Skip) && p.Main.valid() && (p.Own == nil || p.Own.valid())
}

func (r *Range) valid() bool {
	last := int64(0)
	for _, g := range r.Gaps {
		if !g.From.valid() || !g.To.valid() || g.From.Events < last || g.To.Events <= g.From.Events {
			return false
		}
		last = g.To.Events
	}
	ordered := r.Open || r.From.Offset < r.To.Offset
	return r.Log <= maxValue && r.From.valid() && r.To.valid() && ordered && inRange(r.Skip)
}
