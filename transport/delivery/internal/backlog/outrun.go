package backlog

import "time"

// Publishers that outrun all readers of a log would fill the memory within a second. So such a log is written early, and
// its publishers keep in step with the disk. That delays none of its readers, which all have events waiting. If the disk
// is slow, full or hung, the publishers do not wait, and the memory takes the burst.

const (
	// outrunBacklog is the size from which a backlog in memory may count as outrun.
	outrunBacklog = 32 << 20
	// maxUnwritten is how far the publishers of such a log may be ahead of the disk.
	maxUnwritten = 8 << 20
	// quickWrite is how long they wait for a write.
	quickWrite = 100 * time.Millisecond
)

// isOutrun reports whether no cursor keeps up, and one that moves is on disk or two seconds behind.
func (t *tape) isOutrun(now int64) bool {
	found := false
	for c, s := range t.spans {
		size := t.end.Sub(s.at)
		if size.Offset < writeBehind || c.durable {
			return false
		}
		far := !s.inMemory() || size.Offset >= outrunBacklog && size.Events > 2*c.taken.sum(now)
		found = found || far && c.moving(now)
	}
	return found
}

// aheadOfDisk reports whether the tape's publishers should call [Store.AwaitWrite].
func (t *tape) aheadOfDisk() bool {
	return t.outrun && t.end.Offset-t.written.Offset >= maxUnwritten && !t.log.store.slowWrites.Load()
}

// Outruns reports whether the event's publisher should call [Store.AwaitWrite].
func (e *Event) Outruns() bool { return e.has(outruns) }

// AwaitWrite waits briefly for the next write. Call it without locks.
func (s *Store) AwaitWrite() {
	select {
	case <-s.keeper.progress():
	case <-time.After(quickWrite):
		s.slowWrites.Store(true)
	}
}
