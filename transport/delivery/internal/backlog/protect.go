package backlog

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// To keep backlogs through a crash, the keeper reviews the logs that are in use, and writes those with a cursor that is
// behind. Events wait for half of Config.Sync, which leaves the other half to the syncer and the committer.

const (
	// farBehind is the size of a backlog that is written without waiting, unless its reader gets a good part of the
	// events. It would be overdue soon anyway, and its memory can take the next events.
	farBehind = 16 << 20
	// farSlower is how many events must be waiting for each one that such a reader took in the last second. A faster reader
	// may finish a burst without the disk.
	farSlower = 15
	// writeBehind is how much a log grows between two such checks, and so between two such writes.
	writeBehind = 2 << 20
)

// watch makes the keeper review the log until nothing in it can become due. It is cheap to call per event.
func (l *Log) watch() {
	if l.watched || !l.survivesCrash {
		return
	}
	l.watched = true
	l.store.watched.add(l)
	l.store.scheduleReview()
}

func (s *Store) scheduleReview() {
	if !s.reviewScheduled.Swap(true) {
		time.AfterFunc(min(s.config.Sync/8, keepReserved/2), func() {
			s.reviewDue.Store(true)
			s.keeper.wake()
		})
	}
}

func (t *tape) watchSize() {
	if t.end.Offset-t.inspectedUntil < writeBehind {
		return
	}
	t.inspectedUntil = t.end.Offset
	s := t.log.store
	swollen := t.onDisk > 0 || t.memory() >= farBehind
	t.outrun = swollen && t.isOutrun(s.Now())
	if swollen {
		s.swollen.add(t)
		s.keeper.wake()
	}
}

// overdue reports whether a crash could soon lose more of the cursor's events than it takes in a second, apart from
// those that arrived recently.
func (c *Cursor) overdue(now int64) bool {
	if len(c.parts) > 0 || c.savesOwner || c.headOverdue(now) {
		return true
	}
	allowed := c.rate(now)
	if !c.live.main.empty() && !c.live.own.empty() {
		allowed /= 2
	}
	for s := range c.live.spans {
		if !s.inMemory() {
			return true
		}
		if first := s.at.Events + allowed; first < s.end().Events && c.isOld(s.tape.slot(s.tape.seek(first)).At, now) {
			return true
		}
	}
	return false
}

func (c *Cursor) isOld(at, now int64) bool {
	return time.Duration(now-at) >= c.log.store.config.Sync/2+c.delay
}

func (c *Cursor) headOverdue(now int64) bool {
	return len(c.head) > c.preloaded && c.rate(now) == 0 && c.isOld(c.head[0].At, now)
}

// flush lists what has to reach the disk.
type flush struct {
	tapes []flushedTape
	heads []*Cursor
}

type flushedTape struct {
	*tape
	until, bytes int64
}

func (f *flush) add(t *tape) {
	f.tapes = append(f.tapes, flushedTape{t, t.end.Events, t.end.Offset - t.written.Offset})
}

// review decides which cursors are behind, and adds their events to f. It reports whether a cursor has just fallen behind.
func (l *Log) review(now int64, f *flush) (fell bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var anyBehind, outdated, again bool
	for _, c := range l.cursors {
		behind := c.overdue(now)
		fell = fell || behind && !c.behind()
		c.setBehind(behind)
		anyBehind, outdated = anyBehind || behind, outdated || !c.durable && c.outdated(now)
		if c.headOverdue(now) {
			f.heads = append(f.heads, c)
		}
		if own := c.live.own; behind && own != nil && own.tape.synced != own.tape.end {
			f.add(own.tape)
			again = true
		}
		reserving := c.hasEntry() && !c.durable && c.limit > c.passed
		mayFallBehind := !behind && c.live.size().Events > 0
		again = again || reserving || behind && c.moving(now) || mayFallBehind || len(c.head) > c.preloaded
	}
	if anyBehind && l.tape.synced != l.tape.end {
		f.add(&l.tape)
		again = true
	}
	for t := range l.tapes {
		t.evictBehind(now)
	}
	if outdated {
		l.markDirty()
	}
	if l.watched = false; again {
		l.watch()
	}
	return fell
}

// protect is the keeper's part in keeping backlogs through a crash.
func (s *Store) protect() {
	var swollen flush
	for _, t := range s.swollen.take() {
		t.inspect(s.Now(), &swollen)
	}
	s.reportUnsynced(s.flush(swollen, s.keeper.isStopped))
	if !s.reviewDue.Swap(false) {
		return
	}
	s.reviewScheduled.Store(false)
	var f flush
	now := s.Now()
	due := time.Duration(now-s.flushedAt) >= s.config.Sync/2
	for _, l := range s.watched.take() {
		due = l.review(now, &f) || due
	}
	if s.dirty.len() > 0 {
		s.committer.wake()
	}
	if due && len(f.tapes)+len(f.heads) > 0 {
		s.flushedAt = now
		s.reportUnsynced(s.flush(f, s.keeper.isStopped))
		s.syncer.wake()
	}
}

// inspect adds the tape to f if one of its cursors is far behind.
func (t *tape) inspect(now int64, f *flush) {
	t.log.mu.Lock()
	defer t.log.mu.Unlock()
	found := t.onDisk > 0
	for c, s := range t.spans {
		size := t.end.Sub(s.at)
		if s.inMemory() && size.Offset >= farBehind && (t.outrun || size.Events > farSlower*c.taken.sum(now)) {
			c.setBehind(true)
			found = true
		}
	}
	if found {
		f.add(t)
	}
}

// reportUnsynced reports a lack of space. Disk errors have been reported where they occurred.
func (s *Store) reportUnsynced(err error) {
	if errors.Is(err, errSpoolFull) || errors.Is(err, errDiskFull) || errors.Is(err, errNoFit) {
		s.config.Full()
	}
}

var errInterrupted = errors.New("the stop timeout expired")

// flush writes heads and tapes, the smallest tape first, and leaves them to the syncer. It returns the last error.
func (s *Store) flush(f flush, interrupted func() bool) (failed error) {
	if len(f.tapes)+len(f.heads) == 0 {
		return nil
	}
	if _, err := s.measure(); err != nil {
		s.slowWrites.Store(true)
		return err
	}
	for _, c := range f.heads {
		if interrupted() {
			return errInterrupted
		}
		failed = cmp.Or(s.writeHead(c), failed)
	}
	slices.SortFunc(f.tapes, func(a, b flushedTape) int { return cmp.Compare(a.bytes, b.bytes) })
	handedOver := time.Now()
	for _, t := range f.tapes {
		for more := true; more; {
			if interrupted() {
				return errInterrupted
			}
			var err error
			began := time.Now()
			more, err = s.writeTape(t.tape, t.until)
			s.slowWrites.Store(err != nil || time.Since(began) >= quickWrite)
			failed = cmp.Or(err, failed)
			t.log.mu.Lock()
			t.evictBehind(s.Now())
			t.needSync()
			t.log.mu.Unlock()
			s.keeper.report()
			if time.Since(handedOver) > s.config.Sync/4 { // a long round must not delay the syncs of its first writes
				handedOver = time.Now()
				s.syncer.wake()
			}
		}
	}
	return failed
}

// evictBehind frees written events, except those of cursors that keep up. While memory is plentiful it also leaves the
// newest for cursors that move, which saves each of them reading its own copy.
func (t *tape) evictBehind(now int64) {
	if t.first == t.written {
		return
	}
	before := t.written.Events
	var mark int64
	for c, s := range t.spans {
		if !c.behind() && s.inMemory() {
			before = min(before, s.at.Events)
		} else if c.moving(now) {
			mark = max(mark, c.evictionMark(now))
		}
	}
	if s := t.log.store; mark > 0 {
		offset := t.first.Offset + s.used.Load() - s.mark(mark)
		before = min(before, t.search(func(p spool.Pos) bool { return p.Offset >= offset }).Events)
	}
	t.evict(before)
}

// evictionMark returns the watermark above which the written events of a moving cursor leave memory. A cursor that takes
// its backlog within a second is behind only while it reads from disk. It gets the room to return to memory, or else all
// later events would pass through the disk too.
func (c *Cursor) evictionMark(now int64) int64 {
	if c.size().Events <= c.rate(now) {
		return lowMark
	}
	return cacheMark
}

func (t *tape) needSync() {
	if !t.syncing && t.synced != t.written {
		t.syncing = true
		t.log.store.unsynced.add(t)
	}
}

func (s *Store) syncStep() time.Duration {
	defer s.committer.wake() // heads may have been written
	if s.sync() != nil {
		return recheck
	}
	return noWork
}

// sync makes what is written durable, and then has the new ends of the logs recorded.
func (s *Store) sync() error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	tapes := s.unsynced.take()
	ends := make([]spool.Pos, len(tapes))
	for i, t := range tapes {
		t.log.mu.Lock()
		ends[i], t.syncing = t.written, false
		t.log.mu.Unlock()
	}
	err := s.syncs.do(s.spool.Sync, nil)
	if err != nil {
		s.lastFailure.Store(new(err))
		s.config.Failed(err)
	}
	var woken []*Cursor
	urgent := false // a restart finds the end of a durable log by itself
	for i, t := range tapes {
		t.log.mu.Lock()
		if err == nil {
			t.synced = ends[i]
			t.log.markDirty()
			woken = t.log.appendSynced(woken)
		}
		t.needSync()
		urgent = urgent || t.log.durables == 0
		t.log.mu.Unlock()
	}
	for _, c := range woken {
		c.reader.Changed()
	}
	if urgent {
		s.committer.wake()
	} else if len(tapes) > 0 {
		s.scheduleCheckpoint()
	}
	return err
}
