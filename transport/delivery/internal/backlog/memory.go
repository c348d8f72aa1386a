package backlog

import "sync/atomic"

// Watermarks of memory use, in sixteenths of the limit.
const (
	cacheMark = 2  // above this, written events leave memory although their readers move
	poolMark  = 4  // above this, events are not recycled, as those of large backlogs would bloat the pool
	lowMark   = 8  // spooling stops
	highMark  = 14 // spooling starts
	dropMark  = 15 // dropping stops
	fullMark  = 16 // publishers wait for the spool; if it accepts nothing, dropping starts
	hardMark  = 18 // dropping starts for publishers that cannot wait
)

func (s *Store) mark(sixteenths int64) int64 { return s.config.Memory/16*sixteenths + s.excess.Load() }

func (s *Store) over(sixteenths int64) bool { return s.used.Load() > s.mark(sixteenths) }

// Memory returns the bytes that are held in memory.
func (s *Store) Memory() int64 { return s.used.Load() }

func (s *Store) charge(bytes int) {
	if s != nil && s.used.Add(int64(bytes)) > s.alarm.Load() {
		s.keeper.wake()
	}
}

func (s *Store) refund(bytes int) {
	if s != nil {
		s.used.Add(-int64(bytes))
	}
}

// Retain adds a holder to an event.
func (s *Store) Retain(ev *Event) {
	if s == nil {
		ev.Keep()
	} else if atomic.AddInt32(&ev.refs, 1)&holders == 1 {
		s.charge(ev.memory())
	}
}

// Release removes a holder from an event. One that may still read the event calls [Event.Keep] first.
func (s *Store) Release(ev *Event) {
	if s == nil {
		return
	}
	if s.over(poolMark) {
		ev.Keep()
	}
	if size := ev.memory(); ev.unref(1) == 0 {
		s.refund(size)
	}
}

func (s *Store) releaseAll(entries []Entry) {
	for _, e := range entries {
		s.Release(e.Event)
	}
}

// admit charges for an event that was appended to t. Each log has a small allowance beyond the limit, so that topics
// without a backlog are not paced.
func (s *Store) admit(ev *Event, t *tape) {
	s.Retain(ev)
	if s != nil && s.over(fullMark) && int64(t.memory())*s.count.Load() > s.config.Memory/16 {
		atomic.OrInt32(&ev.flags, congested)
	}
	if t.aheadOfDisk() {
		atomic.OrInt32(&ev.flags, outruns)
	}
}

// Congested reports whether the event added to a backlog while memory was full.
func (e *Event) Congested() bool { return e.has(congested) }

// AwaitMemory waits until memory is no longer full. Call it without locks.
func (s *Store) AwaitMemory() {
	for s.over(fullMark) && s.keeper.await() {
	}
}

// FreeMemory is AwaitMemory for a publisher that must not wait: it drops events instead.
func (s *Store) FreeMemory() {
	if s.over(hardMark) {
		s.shed(fullMark, errSpoolSlow)
	}
}
