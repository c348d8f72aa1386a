package spool

import (
	"errors"
	"slices"
)

// recoverEnds closes the open ranges of durable backlogs at the last intact record of their logs. Their events are
// acknowledged after a sync of the segment alone, so the manifest has only a lower bound of the end.
func (s *Spool) recoverEnds(logs map[uint64]*Log) error {
	m, ends := s.journal.state, map[uint64]End{}
	var buffer Buffer
	for r := range m.ranges() {
		if !r.Open {
			continue
		}
		if _, known := ends[r.Log]; !known {
			end, err := logs[r.Log].scan(r.End, &buffer)
			if err != nil {
				return err
			}
			ends[r.Log] = end
		}
		r.Open, r.End = false, ends[r.Log]
	}
	m.removeEmpty()
	return nil
}

// scan returns the end of the intact records after a recorded end. What is missing between two segments was never
// acknowledged, and becomes a gap.
func (l *Log) scan(recorded End, b *Buffer) (End, error) {
	end := End{To: recorded.To, Correction: recorded.Correction}
	for _, g := range recorded.Gaps {
		if g.To.Events > end.To.Events {
			g.To = end.To
		}
		if g.From.Events < g.To.Events {
			end.Gaps = append(end.Gaps, g)
		}
	}
	for _, g := range l.segments {
		e := Extent{From: end.To, To: g.end, log: l, segment: g, fileSize: g.size}
		if g.base.Events > e.From.Events {
			e.From = g.base
		}
		to, err := e.intactEnd(b)
		if err != nil {
			return end, err
		}
		if to == e.From {
			continue
		}
		if e.From != end.To {
			end.Gaps = append(end.Gaps, Gap{end.To, e.From})
		}
		end.To = to
		l.spool.unsynced[g] = struct{}{} // after kill -9, the records may be only in the page cache
	}
	end.Gaps = slices.Clip(end.Gaps)
	return end, nil
}

// intactEnd returns the position after the extent's last record that can be read.
func (e Extent) intactEnd(b *Buffer) (Pos, error) {
	for e.From.Events < e.To.Events && e.fileOffset() >= 0 && e.fileOffset() < e.fileSize {
		records, err := e.Read(b, maxBuffer)
		switch corrupt, proven := errors.AsType[*CorruptError](err); {
		case proven && corrupt.Next == e.To:
			return e.From, nil
		case proven:
			e.From = corrupt.Next
		case err != nil:
			return e.From, err
		}
		for _, r := range records {
			e.From = e.From.Add(Pos{Offset: Size(len(r.Data)), Events: 1})
		}
	}
	return e.From, nil
}
