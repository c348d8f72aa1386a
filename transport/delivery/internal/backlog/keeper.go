package backlog

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Reasons why events could not be moved to the spool.
var (
	errSpoolOff  = errors.New("queue memory is full and the spool is off")
	errSpoolFull = errors.New("queue memory and the spool are full")
	errSpoolSlow = errors.New("queue memory is full and events arrive faster than the spool is written")
	errDiskLow   = errors.New("the spool takes more than half of the free disk space")
	errDiskFull  = errors.New("queue memory and the disk are full")
	errNoFit     = errors.New("queue memory is full and the events do not fit in the spool")
)

const (
	// recheck is how often free disk space is measured and drained segments are released while the spool is not empty,
	// and how soon a failed disk operation is retried.
	recheck = time.Second
	// idleRecheck is how often free disk space is measured while the spool is empty. Other nodes go by its limit.
	idleRecheck = 5 * time.Second
	// A log whose oldest event has waited longer than lagging is the first to leave memory.
	lagging = 2 * time.Second
)

// keep is one step of the keeper, the worker that writes and releases segments, and drops what fits nowhere.
func (s *Store) keep() time.Duration {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.alarm.Store(math.MaxInt64)
	s.protect()
	if time.Since(s.checkedAt) >= recheck {
		s.checkedAt = time.Now()
		s.followClock()
		s.checkDisk()
	}
	if s.excess.Load() > 0 {
		s.survey()
	}
	if s.draining = s.over(highMark) || s.draining && s.over(lowMark); !s.draining {
		return s.sleep(highMark)
	}
	_, err := s.measure()
	if err == nil {
		err = s.spillLargest()
	}
	switch {
	case err == nil:
	case !s.over(fullMark):
		return s.sleep(fullMark)
	case !errors.Is(err, errSpoolFull) || !s.makeRoom():
		s.shed(dropMark, err)
	}
	return 0
}

// sleep arranges for the keeper to wake when memory use exceeds mark. It returns the delay until its next periodic
// step.
func (s *Store) sleep(mark int64) time.Duration {
	s.alarm.Store(s.mark(mark))
	switch {
	case s.over(mark):
		return 0
	case s.spool.Used()+s.beside.Load() > 0 || s.excess.Load() > 0 || s.draining && s.config.SpoolBytes > 0 || s.writes.busy.Load():
		return max(time.Millisecond, recheck-time.Since(s.checkedAt))
	case s.config.SpoolBytes > 0:
		return max(time.Millisecond, idleRecheck-time.Since(s.checkedAt))
	}
	return noWork
}

// checkDisk releases drained segments, and gives way to other files.
func (s *Store) checkDisk() {
	s.sweep()
	allowed, err := s.measure()
	for err == nil && s.spool.Used() > allowed && s.dropSegments(s.spool.Used()-allowed, errDiskLow) {
	}
}

// measure checks the free disk space, and returns the spool size that it allows. The caller holds s.writing.
func (s *Store) measure() (allowed int64, err error) {
	if s.config.SpoolBytes == 0 && s.spool.Used() == 0 {
		s.beside.Store(0) // it was measured with a saved backlog, and would never be again
		return 0, errSpoolOff
	}
	var space spool.Space
	err = s.writes.do(func() (err error) {
		if s.config.Beside != nil {
			s.beside.Store(s.config.Beside())
		}
		space, err = s.spool.Space()
		return err
	}, nil)
	if err != nil {
		s.config.Failed(err)
		return 0, err
	}
	s.space = space
	configured := max(0, s.config.SpoolBytes-s.beside.Load())
	s.diskBound.Store(space.Allowed < configured)
	s.capacity.Store(min(space.Allowed, configured))
	return space.Allowed, nil
}

// awaitSpace measures the disk, and waits for pending deletions while it has no room for that many bytes. The caller holds
// s.writing. Errors are reported, and make the writes fail too.
func (s *Store) awaitSpace(bytes int64) {
	for {
		pending := s.spool.HasTrash() && !s.deletesFail.Load()
		_, err := s.measure()
		enough := s.space.Bytes >= bytes && s.space.Files > 0
		if err != nil || enough || !pending || !s.deleter.await() {
			return
		}
	}
}

func (s *Store) needSweep() {
	if s != nil && !s.sweepDue.Load() {
		s.sweepDue.Store(true)
	}
}

// sweep releases the segments that no cursor needs. The caller holds s.writing, without which no cursor gains events on
// disk, except from a saved backlog.
func (s *Store) sweep() {
	if s.spool.Used() == 0 || !s.sweepDue.Swap(false) {
		return
	}
	needed := map[*spool.Log][]spool.Interval{}
	add := func(n need) bool {
		if list := needed[n.disk]; list == nil || list[len(list)-1] != n.Interval {
			needed[n.disk] = append(list, n.Interval)
		}
		return true
	}
	retain := !s.commitsFail.Load() // the manifest may need the space
	s.adopting.Lock()
	s.eachCursor(func(c *Cursor) {
		if c.needs(add); retain {
			slices.Values(c.retained)(add)
		}
	})
	s.adopting.Unlock()
	if s.spool.Sweep(needed) {
		s.deleter.wake()
	}
}

// deleteStep is one step of the deleter. It has a lane of its own, so that slow deletions delay no write.
func (s *Store) deleteStep() time.Duration {
	var found bool
	err := s.deletes.do(func() (err error) { found, err = s.spool.DeleteOne(); return err }, nil)
	s.deletesFail.Store(err != nil)
	switch {
	case err != nil && !s.deletes.isAborted():
		s.config.Failed(err)
		return recheck
	case err != nil || !found:
		return noWork
	}
	return 0
}

// load is a snapshot of a tape's use of memory.
type load struct {
	tape    *tape
	memory  int
	middle  int64 // number of the event that halves it
	lagging bool
}

// survey returns the tapes that have events to spool or to drop. A tape's only event is exempt, because an idle reader
// is about to take it. survey also frees what was read ahead for stalled readers.
//
// Taken events can be neither spooled nor dropped. If they fill more than three quarters of the memory, the watermarks
// rise by the excess. Otherwise stalled connections could leave no memory for readers that keep up.
func (s *Store) survey() (loads []load) {
	fixed, held, now := s.used.Load(), int64(0), s.Now()
	for _, l := range s.allLogs() {
		l.mu.Lock()
		spooled := false
		for _, c := range l.cursors {
			if time.Duration(now-c.reads.at) > lagging {
				c.discardCaches()
			}
			spooled = spooled || len(c.parts) > 0
		}
		for t := range l.tapes {
			if awaitsSecurer := l.durables > 0 && t.first == t.written; awaitsSecurer || t.len() == 0 {
				continue
			}
			late := spooled || t.onDisk > 0 || time.Duration(now-t.slot(t.first).At) > lagging
			if t.len() > 1 || late {
				loads = append(loads, load{t, t.memory(), (t.first.Events + t.end.Events + 1) / 2, late})
				held += int64(t.memory())
			}
		}
		l.mu.Unlock()
	}
	fixed = min(fixed, s.used.Load()) - held - held/4 // the allocator rounds sizes up
	s.excess.Store(max(0, fixed-s.config.Memory/4*3))
	return loads
}

// largest keeps the items whose size is at least the given fraction of the largest one.
func largest[T any](items []T, size func(T) int, share float64) []T {
	biggest := 1
	for _, item := range items {
		biggest = max(biggest, size(item))
	}
	return slices.DeleteFunc(items, func(item T) bool { return float64(size(item)) < share*float64(biggest) })
}

func (l load) size() int { return l.memory }

// spillLargest moves one batch of each of the largest tapes to the spool. It skips those whose readers keep up, as
// long as the others hold enough memory.
func (s *Store) spillLargest() error {
	loads, late := s.survey(), 0
	for _, l := range loads {
		if l.lagging {
			late += l.memory
		}
	}
	if int64(late) > s.config.Memory/16 {
		loads = slices.DeleteFunc(loads, func(l load) bool { return !l.lagging })
	} else if !s.over(highMark) {
		s.draining = false
		return nil
	}
	loads = largest(loads, load.size, 0.5)
	slices.SortFunc(loads, func(a, b load) int { return cmp.Compare(a.tape.log.order, b.tape.log.order) })
	for _, l := range loads {
		t := l.tape
		_, err := s.writeTape(t, math.MaxInt64)
		t.log.mu.Lock()
		t.evict(l.middle) // the newer half may be what a reader that keeps up is about to take
		t.log.mu.Unlock()
		if err != nil || !s.over(lowMark) {
			return err
		}
		s.keeper.report()
	}
	return nil
}
