package backlog

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"floe/transport/delivery/internal/spool"
)

// Log is a sequence of events with any number of cursors. It holds each event once, until all cursors have passed it.
// Logs and cursors are safe for concurrent use, and none of their methods touches the disk.
type Log struct {
	store         *Store // nil outside any store
	order         uint64 // creation order
	survivesStop  bool   // the backlogs survive a clean stop
	survivesCrash bool   // they also survive a crash, apart from their newest events

	mu      sync.Mutex // also guards the cursors, with their tapes
	tape    tape
	cursors []*Cursor

	idle, spare []*Cursor // the cursors that the next event wakes, and an unused array for them
	alarmed     []*Cursor
	nextAlarm   alarm // no cursor's alarm is earlier

	durables int          // number of durable cursors; 0 if the spool is off
	refused  atomic.Int64 // size of the last event, if CheckShare refused it
	awaiting []*Cursor    // the durable cursors that the next sync may wake

	watched, dirty bool       // the log is in Store.watched, Store.dirty
	imports        *spool.Log // see Import; guarded by Store.writing
}

// NewLog returns an empty log. Unless its backlogs are to survive a stop, it takes only one cursor. With
// a nil store, the log stays in memory and has no limit.
func (s *Store) NewLog(survivesStop bool) *Log {
	l := &Log{store: s, survivesStop: survivesStop, nextAlarm: noAlarm}
	l.tape.log = l
	if s != nil {
		l.order, l.survivesCrash = s.lastID.Add(1), survivesStop && s.config.Sync > 0
	}
	return l
}

// Follow returns a resting cursor at the end of the log; see [Cursor.Rest].
func (l *Log) Follow(r Reader) *Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &Cursor{log: l, reader: r, index: len(l.cursors), live: part{main: l.tape.open()}}
	l.cursors = append(l.cursors, c)
	c.rest()
	if s := l.store; s != nil {
		c.id = s.lastID.Add(1)
		s.register(l)
	}
	return c
}

// Append adds an event for all cursors. It then calls wake, which may be nil, without locks for each cursor that was
// resting or whose alarm is due. The other cursors cost nothing.
func (l *Log) Append(e Entry, wake func(Reader)) {
	l.mu.Lock()
	if len(l.cursors) > 0 {
		l.tape.append(e)
	}
	if l.nextAlarm.due(l.tape.end) {
		l.ringAlarms()
	}
	if len(l.idle) == 0 || wake == nil {
		l.mu.Unlock()
		return
	}
	woken := l.idle
	for _, c := range woken {
		c.resting = false
	}
	l.idle, l.spare = l.spare, nil
	l.mu.Unlock()
	for _, c := range woken {
		wake(c.reader)
	}
	clear(woken)
	l.mu.Lock()
	l.spare = woken[:0]
	l.mu.Unlock()
}

// alarm is due when a log has more events or bytes than this in all.
type alarm struct{ events, bytes int64 }

var noAlarm = alarm{math.MaxInt64, math.MaxInt64}

func (a alarm) due(end spool.Pos) bool { return end.Events > a.events || int64(end.Bytes()) > a.bytes }

func (a alarm) or(b alarm) alarm { return alarm{min(a.events, b.events), min(a.bytes, b.bytes)} }

func (l *Log) ringAlarms() {
	l.nextAlarm = noAlarm
	l.alarmed = slices.DeleteFunc(l.alarmed, func(c *Cursor) bool {
		if c.alarmed = !c.alarm.due(l.tape.end); c.alarmed {
			l.nextAlarm = l.nextAlarm.or(c.alarm)
		} else {
			c.rest()
		}
		return !c.alarmed
	})
}

// SetAlarm makes [Log.Append] wake the cursor once, when more than the given events or bytes would be waiting if none
// were taken meanwhile. It replaces an earlier alarm.
func (c *Cursor) SetAlarm(events, bytes int) {
	l := c.lock()
	defer l.mu.Unlock()
	if c.closed {
		return
	}
	const never = math.MaxInt64 / 2
	passed := l.tape.end.Sub(c.size())
	c.alarm = alarm{passed.Events + min(int64(events), never), int64(passed.Bytes()) + min(int64(bytes), never)}
	l.nextAlarm = l.nextAlarm.or(c.alarm)
	if !c.alarmed {
		c.alarmed, l.alarmed = true, append(l.alarmed, c)
	}
}

// Rest reports whether there is nothing to take now. If so, either [Log.Append] wakes the cursor at the next event, or
// [Reader.Changed] is called when the disk has done what the last [Cursor.Take] needed.
func (c *Cursor) Rest() bool {
	defer c.lock().mu.Unlock()
	if len(c.head) > 0 {
		return false
	}
	if s, run := c.front().next(); s != nil && (!c.durable || run == 0 || s.synced()) {
		return c.starved
	}
	c.rest()
	return true
}

func (c *Cursor) rest() {
	if c.durable {
		c.awaitSync()
	} else if !c.resting && !c.closed {
		c.resting, c.log.idle = true, append(c.log.idle, c)
	}
}

// tapes yields the shared tape and those of the cursors.
func (l *Log) tapes(yield func(*tape) bool) {
	if !yield(&l.tape) {
		return
	}
	for _, c := range l.cursors {
		if c.live.own != nil && !yield(c.live.own.tape) {
			return
		}
	}
}

// spans yields the cursors that read the tape, with their spans.
func (t *tape) spans(yield func(*Cursor, *span) bool) {
	if c := t.owner; c != nil {
		if !c.closed {
			yield(c, c.live.own)
		}
		return
	}
	for _, c := range t.log.cursors {
		if !yield(c, &c.live.main) {
			return
		}
	}
}

func (l *Log) remove(c *Cursor) {
	last := len(l.cursors) - 1
	l.cursors[last].index = c.index
	l.cursors[c.index] = l.cursors[last]
	l.cursors[last], l.cursors = nil, l.cursors[:last]
	isClosed := func(other *Cursor) bool { return other == c }
	if c.resting {
		l.idle = slices.DeleteFunc(l.idle, isClosed)
	}
	if c.alarmed {
		l.alarmed = slices.DeleteFunc(l.alarmed, isClosed)
	}
	if l.store != nil {
		l.store.register(l)
	}
}
