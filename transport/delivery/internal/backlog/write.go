package backlog

import (
	"slices"
	"sync/atomic"
	"time"

	"floe/transport/delivery/internal/spool"
)

// All functions in this file need Store.writing.

// segmentSize limits a segment, so that a small spool is still freed in small steps.
func (s *Store) segmentSize() int64 { return min(spool.MaxSegment, s.capacity.Load()/16) }

// batchSize limits one write.
func (s *Store) batchSize() int { return int(min(s.segmentSize(), s.config.Memory/16)) }

// writeTape writes one batch of the events before the given number, and reports whether more remain. They stay in
// memory during the write, so that a hung disk does not delay their delivery.
func (s *Store) writeTape(t *tape, until int64) (more bool, err error) {
	l := t.log
	l.mu.Lock()
	from, disk, write := t.written, t.stored(), s.write
	if l.durables > 0 {
		disk.Pad()
		write = s.writeAdmitted
	}
	batch := t.entries(from, until, s.batchSize())
	defer s.releaseAll(batch)
	if !l.survivesStop && len(batch) > 0 {
		batch = t.share(batch)
	}
	l.mu.Unlock()
	if len(batch) == 0 {
		return false, nil
	}
	to := from.Add(totalSize(batch))
	err = write(disk, from, batch, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if to.Events > t.written.Events {
			t.written = to
		}
	})
	if err == nil && !l.survivesStop {
		remember(batch, disk, from)
	}
	return err == nil && to.Events < until, err
}

// write stores entries in a log. It calls written once they are stored, even if that is after it has timed out.
func (s *Store) write(disk *spool.Log, from spool.Pos, batch []Entry, written func()) error {
	if err := s.room(totalSize(batch).Offset); err != nil {
		return err
	}
	return s.writeAdmitted(disk, from, batch, written)
}

// writeAdmitted is write without the limit of the spool.
func (s *Store) writeAdmitted(disk *spool.Log, from spool.Pos, batch []Entry, written func()) error {
	size := totalSize(batch)
	if spool.Footprint(size.Offset) > s.space.Bytes || s.space.Files <= 0 {
		return errDiskFull
	}
	if time.Now().Before(s.retryAt) {
		return s.writeErr
	}
	for _, e := range batch {
		s.Retain(e.Event) // a hung write outlives this call
	}
	records := func(yield func(spool.Record) bool) {
		for _, e := range batch {
			if !yield(e.record(disk.SurvivesStop())) {
				return
			}
		}
	}
	var newFile bool
	err := s.writes.do(func() (err error) {
		if disk.End().Events > from.Events { // a write that had timed out has just finished
			return errHung
		}
		if newFile, err = disk.Write(from, from.Add(size), s.segmentSize(), records); err == nil {
			written()
		} else if s.spool.HasTrash() { // it may have left a file, and an empty spool is not swept
			s.deleter.wake()
		}
		s.needSweep()
		return err
	}, func() { s.releaseAll(batch) })
	if err != nil {
		s.writeErr, s.retryAt = err, time.Now().Add(recheck)
		s.config.Failed(err)
		return err
	}
	s.space.Bytes -= size.Offset
	if newFile {
		s.space.Files--
	}
	return nil
}

// room returns the reason why that many bytes do not fit in the spool, if there is one.
func (s *Store) room(bytes int64) error {
	switch need, capacity := spool.Footprint(bytes), s.capacity.Load(); {
	case s.config.SpoolBytes == 0:
		return errSpoolOff
	case need > capacity:
		return errNoFit
	case need > capacity-s.spool.Used() || s.space.Files <= 0 && s.spool.Used() > 0:
		return errSpoolFull
	}
	return nil
}

// writeHead turns a cursor's head into its first part, unless the reader changes the head meanwhile.
func (s *Store) writeHead(c *Cursor) error {
	l := c.lock()
	head := slices.Clone(c.head)
	for _, e := range head {
		e.Event.Keep()
	}
	l.mu.Unlock()
	if len(head) == 0 {
		return nil
	}
	disk, from, n := storedRun(head, true)
	if n < len(head) {
		disk, from = s.spool.NewLog(true), spool.Pos{}
		if err := s.write(disk, from, head, func() {}); err != nil {
			return err
		}
		remember(head, disk, from)
	}
	defer c.lock().mu.Unlock()
	if !slices.Equal(head, c.head) {
		return nil
	}
	c.prepend(&part{main: s.closedSpan(disk, from, from.Add(c.headSize), head[0].At)})
	c.passed -= c.headSize.Events
	c.head, c.headSize = nil, spool.Pos{}
	s.releaseAll(head)
	l.markDirty()
	return nil
}

func (c *Cursor) prepend(parts ...*part) {
	c.discardCaches()
	c.setParts(slices.Concat(parts, c.parts))
	c.entryOutdated = true
	c.reordered++
}

// Some events are held by several readers without a common log: those of streams, which each select their own topics,
// and those that were returned. The first to write such an event notes where, and the others refer to that copy.

const (
	// minShared is the size of a run of events that is worth a part, and maxShared limits such parts for a cursor.
	minShared = 16 << 10
	maxShared = 1024
	// maxLocations limits the copies that an event remembers.
	maxLocations = 4
)

// location is a copy of an event in the spool.
type location struct {
	disk  *spool.Log
	at    spool.Pos
	tag   uint64
	later *location
}

// remember notes where entries were written, if others hold them too.
func remember(batch []Entry, disk *spool.Log, at spool.Pos) {
	for _, e := range batch {
		last, n := &e.Event.stored, 0
		for ; *last != nil; last = &(*last).later {
			n++
		}
		const ours = 2 // the tape and the batch
		if n < maxLocations && (disk.SurvivesStop() || atomic.LoadInt32(&e.Event.refs)&holders > ours) {
			*last = &location{disk: disk, at: at, tag: e.Tag}
		}
		at = at.Add(e.Event.size())
	}
}

func (e Entry) location(survivesStop bool) *location {
	l := e.Event.stored
	for l != nil && (l.tag != e.Tag || l.disk.SurvivesStop() != survivesStop) {
		l = l.later
	}
	return l
}

// storedRun returns where the first entry is stored, and how many entries follow one another there.
func storedRun(batch []Entry, survivesStop bool) (disk *spool.Log, from spool.Pos, n int) {
	first := batch[0].location(survivesStop)
	if first == nil {
		return nil, from, 0
	}
	extent := first.disk.Locate(first.at.Events, first.at, first.disk.End())
	for at := first.at; extent.Stored() && n < len(batch) && at.Events < extent.To.Events; n++ {
		if l := batch[n].location(survivesStop); l == nil || l.disk != first.disk || l.at != at {
			break
		}
		at = at.Add(batch[n].Event.size())
	}
	return first.disk, first.at, n
}

// share lets the tape's only cursor refer to a stored copy of the first entries of batch, which are the next to be
// written. If it cannot, it returns the entries to write.
func (t *tape) share(batch []Entry) []Entry {
	c := t.log.cursors[0]
	live := &c.live.main
	disk, from, n := storedRun(batch, false)
	if n == 0 {
		if i := slices.IndexFunc(batch, func(e Entry) bool { return e.location(false) != nil }); i > 0 {
			return batch[:i]
		}
		return batch
	}
	size, parts := totalSize(batch[:n]), c.parts
	var last *span
	if len(parts) > 0 && live.at == t.written {
		last = &parts[len(parts)-1].main
	}
	switch {
	case live.at.Events > t.written.Events:
		return batch
	case last != nil && last.disk == disk && last.fixed.To == from && last.fixed.Gaps == nil:
		last.fixed.To = from.Add(size)
	case size.Offset < minShared && n < len(batch) || len(parts) >= maxShared:
		return batch
	default:
		if live.at != t.written {
			live.discardCache()
			own := *live
			own.tape, own.disk, own.fixed, own.since = nil, t.disk, spool.End{To: t.written, Gaps: t.gaps}, live.oldest()
			parts = append(parts, &part{main: own})
		}
		parts = append(parts, &part{main: c.log.store.closedSpan(disk, from, from.Add(size), batch[0].At)})
	}
	live.moveTo(t.written.Add(size))
	c.setParts(parts)
	return nil
}
