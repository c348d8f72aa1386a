package spool

import (
	"fmt"
	"sort"
	"sync/atomic"
)

// Pos is a position in a log, given as the bytes and events before it. It also serves as the size of a range.
type Pos struct {
	Offset, Events int64
	// Extra counts the events beyond the first of each bundle. Logs that survive a restart have no bundles.
	Extra int64 `json:"-"`
}

// Add returns the position that lies size after p.
func (p Pos) Add(size Pos) Pos {
	return Pos{p.Offset + size.Offset, p.Events + size.Events, p.Extra + size.Extra}
}

// Sub returns the size of the range from q to p.
func (p Pos) Sub(q Pos) Pos { return Pos{p.Offset - q.Offset, p.Events - q.Events, p.Extra - q.Extra} }

// Records returns the number of records before p.
func (p Pos) Records() int64 { return p.Events - p.Extra }

// Bytes returns what a range of this size counts against queue limits: the data, and Overhead for each record.
func (p Pos) Bytes() int { return int(p.Offset + p.Records()*(Overhead-headerSize)) }

// Overhead is what a record counts against queue limits in addition to its data.
const Overhead = 64

// Log is the stored part of a sequence of records. It has holes where records were never written or are released.
type Log struct {
	spool        *Spool
	id           uint64
	survivesStop bool
	padded       atomic.Bool
	segments     []*segment // in order
	end          Pos        // of the last write
}

// NewLog returns an empty log without touching the disk. [Spool.Sync] covers it only if survivesStop is set.
func (s *Spool) NewLog(survivesStop bool) *Log {
	return &Log{spool: s, id: s.lastLog.Add(1), survivesStop: survivesStop}
}

// ID returns the number of the log in the manifest.
func (l *Log) ID() uint64 { return l.id }

// SurvivesStop reports whether a later process may read the log, so that [Spool.Sync] covers it.
func (l *Log) SurvivesStop() bool { return l.survivesStop }

// End returns the position after the last write.
func (l *Log) End() Pos {
	l.spool.mu.Lock()
	defer l.spool.mu.Unlock()
	return l.end
}

// segment is one file of a log.
type segment struct {
	log uint64
	// The end of a segment of an earlier process is unknown, and taken to be the base of the next.
	base, end    Pos
	size, synced int64 // bytes of the file
	writing      bool
	sealed       bool  // an append or a sync has failed
	failed       error // why the bytes after synced have to be written again
}

// The name of a segment gives its log and its base. The first segment of a log is named after the log alone.
const (
	firstName = "%016x.events"
	laterName = "%016x-%016x-%016x.events"
)

func (g *segment) name() string {
	if g.base == (Pos{}) {
		return fmt.Sprintf(firstName, g.log)
	}
	return fmt.Sprintf(laterName, g.log, g.base.Offset, g.base.Events)
}

// parseName returns the segment that has the given file name, or nil if the file is not a segment.
func parseName(name string) *segment {
	g := &segment{end: Pos{Offset: maxValue, Events: maxValue}}
	_, _ = fmt.Sscanf(name, laterName, &g.log, &g.base.Offset, &g.base.Events) // a first segment sets only the log
	if g.name() != name || g.log > maxValue || !g.base.valid() {
		return nil
	}
	return g
}

// Extent is a range of complete records in one segment, or in one hole. Its file may be deleted at any time.
type Extent struct {
	From, To Pos
	log      *Log
	segment  *segment // nil in a hole
	fileSize int64
}

// Stored reports whether the extent is in a segment.
func (e Extent) Stored() bool { return e.segment != nil }

// Kept returns how many bytes between two record boundaries are in the segments of the records before and after them.
func (l *Log) Kept(from, to Pos) int64 {
	before := l.Locate(from.Events-1, from, to)
	after := l.Locate(to.Events, before.To, to)
	return before.To.Offset - from.Offset + to.Offset - after.From.Offset
}

// Locate returns the largest extent between the record boundaries from and to that holds the event with the given
// number. It does not touch the disk.
func (l *Log) Locate(event int64, from, to Pos) Extent {
	l.spool.mu.Lock()
	defer l.spool.mu.Unlock()
	e := Extent{From: from, To: to, log: l}
	i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].end.Events > event })
	if i == len(l.segments) {
		return e
	}
	g := l.segments[i]
	end := g.base
	if g.base.Events <= event {
		e.segment, e.fileSize, end = g, g.size, g.end
		if g.base.Events > from.Events {
			e.From = g.base
		}
	}
	if end.Events < to.Events {
		e.To = end
	}
	return e
}

// Estimate returns the position of an event of the extent, assuming that all have the same size.
func (e Extent) Estimate(event int64) Pos {
	size, n := e.To.Sub(e.From), event-e.From.Events
	share := func(total int64) int64 { return int64(float64(total) * float64(n) / float64(size.Events)) }
	return e.From.Add(Pos{share(size.Offset), n, share(size.Extra)})
}
