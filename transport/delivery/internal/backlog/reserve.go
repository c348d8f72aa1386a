package backlog

import (
	"time"

	"floe/transport/delivery/internal/spool"
)

// An event may be taken only while the manifest on disk does not list it. Otherwise it would be delivered again after a
// crash. So the manifest runs ahead of a cursor by a reservation, which a crash loses. A reservation is as large as what
// the cursor took in the last second. It starts small, and can double with each commit.
//
// A reader that takes turns may wait for seconds between two takes, so it has no such rate. It keeps enough for one turn.

const (
	// firstReserved limits the reservation of a cursor without a rate. It gets what it is about to have in flight.
	firstReserved = 5
	// keepReserved is how long a cursor that takes nothing counts as moving.
	keepReserved = 250 * time.Millisecond
	// keepTurn is how long a reader that takes turns keeps the reservation for its next one, and maxTurn limits its bytes.
	keepTurn = 30 * time.Second
	maxTurn  = 128 << 10
	// slowCommit is the duration of a commit above which waiting for it distorts a cursor's rate.
	slowCommit = 250 * time.Millisecond
)

// reservation is how far a cursor with an entry may move.
type reservation struct {
	// passed counts the events that have left the parts. While the cursor is listed, it may pass up to limit.
	passed, limit int64
	droppedUntil  int64 // passed, after the last drop of events that the manifest may list
	reserved      int64 // size of the last reservation
	awaitsGrant   bool  // it has requested the next reservation
	needed        int64 // the rate at which it last ran out, until it takes an event again
	exported      int64 // see Export

	taken, trimmed     meter
	takenAt, grantedAt int64
	delay              time.Duration // see SetDelay

	takesTurns bool
	lastTurn   takeRecord
}

// takeRecord describes a Take by a reader that takes turns.
type takeRecord struct {
	at     int64
	events int64 // how many it had room for
	end    int64 // the value of passed after all events that were waiting
}

// SetTakesTurns declares whether the reader has to wait for its turn after each Take, however little it got.
func (c *Cursor) SetTakesTurns(on bool) {
	defer c.lock().mu.Unlock()
	c.takesTurns = on
}

// noteTurn records a Take with these limits. A reader that kept up until its outage
// has no such record, so a crash takes nothing from the front of its backlog.
func (c *Cursor) noteTurn(maxEntries, maxBytes int) {
	if !c.takesTurns || !c.hasEntry() {
		return
	}
	waiting := c.size()
	if waiting.Events == 0 {
		return
	}
	tails := int64(waiting.Bytes()) - waiting.Records()*spool.Overhead
	eventSize := max(1, tails/waiting.Events)
	fitting := max(1, int64(min(maxBytes, maxTurn))/eventSize)
	c.lastTurn = takeRecord{
		at:     c.log.store.Now(),
		events: min(fitting, int64(maxEntries)),
		end:    c.passed + waiting.Events - c.headSize.Events,
	}
}

// nextTurn returns the number of events to keep reserved for the reader's next turn. Events that arrived after
// its last turn are left out, because an outage may have begun since.
func (c *Cursor) nextTurn(now int64) int64 {
	if time.Duration(now-c.lastTurn.at) >= keepTurn {
		return 0
	}
	return max(0, min(c.lastTurn.events, c.lastTurn.end-c.passed))
}

// SetDelay declares that the reader holds events back for that long on purpose. They are not overdue meanwhile.
func (c *Cursor) SetDelay(d time.Duration) {
	defer c.lock().mu.Unlock()
	c.delay = d
}

// mayPass reports whether the first event, which is in s, is certainly not in the manifest. Dropped events must have
// left it too, or a crash would bring them back after later ones. A durable cursor needs the event on disk instead.
func (c *Cursor) mayPass(s *span) bool {
	if c.durable {
		return s.synced()
	}
	return !c.hasEntry() || c.passed < c.limit || s.at.Events >= s.recordedEnd().Events && c.droppedUntil <= c.limit
}

// noteDrop follows a drop, before which the cursor had that many recordedEvents.
func (c *Cursor) noteDrop(recorded int64) {
	if c.recordedEvents() < recorded {
		c.droppedUntil = c.passed
	}
}

// recordedEnd returns the position from which the manifest lists none of the span's events.
func (s *span) recordedEnd() spool.Pos {
	if s.tape != nil {
		return s.tape.recorded
	}
	return s.fixed.To
}

// recordedEvents returns the number of waiting events that can be taken only with a reservation.
func (c *Cursor) recordedEvents() int64 {
	return c.closedSize().Events + c.live.sizeUntil((*span).recordedEnd).Events
}

// reserveAhead counts taken events, and requests the next reservation once half of the current one is used. The reader
// had room for more events.
func (c *Cursor) reserveAhead(taken, room int64) {
	l := c.log
	if l.survivesCrash && taken > 0 {
		c.takenAt, c.needed = l.store.Now(), 0
		c.taken.add(c.takenAt, taken)
	}
	if !c.hasEntry() || c.durable {
		return
	}
	l.watch()
	left := max(0, c.limit-c.passed)
	if c.starved && left == 0 {
		c.needed = max(c.needed, min(room, firstReserved), c.taken.sum(l.store.Now()))
	}
	renews := c.starved || c.takesTurns || c.reserved > firstReserved
	low := renews && left <= c.reserved/2
	if low && !c.awaitsGrant && (left < c.recordedEvents() || c.droppedUntil > c.limit) {
		c.awaitsGrant = true
		l.needCommit()
	}
}

func (c *Cursor) countDrops(n int64) {
	if c.hasEntry() {
		c.trimmed.add(c.log.store.Now(), n)
	}
}

func (c *Cursor) moving(now int64) bool { return time.Duration(now-c.takenAt) < keepReserved }

// rate returns the number of events that the cursor took in the last second, or 0 if it has stopped.
func (c *Cursor) rate(now int64) int64 {
	if !c.moving(now) {
		return 0
	}
	return c.taken.sum(now)
}

// wanted returns the size that the reservation should have.
func (c *Cursor) wanted(now int64) int64 {
	if !c.awaitsGrant && time.Duration(now-c.grantedAt) >= keepReserved {
		c.needed = 0
	}
	size := max(c.rate(now), c.needed)
	if c.log.store.slowCommits.Load() {
		size *= 2
	}
	size = max(size, c.nextTurn(now))
	if size > 0 { // a full queue drops events at its front, which would use up the reservation before it is granted
		size += c.trimmed.sum(now) / 2
	}
	return max(size, c.exported)
}

// outdated reports whether the manifest has to change for the cursor.
func (c *Cursor) outdated(now int64) bool {
	if c.durable {
		return c.entryOutdated
	}
	if c.listing != listed {
		return c.listing != unlisted
	}
	left := c.limit - c.passed
	unused := left > 0 && time.Duration(now-c.grantedAt) >= keepReserved && left > c.wanted(now)
	return c.entryOutdated || c.awaitsGrant || left < 0 || unused
}

const (
	meterBuckets = 8
	meterBucket  = int64(time.Second / meterBuckets)
)

// meter counts the events of the last second.
type meter struct {
	last    int64 // number of the newest bucket
	buckets [meterBuckets]int32
}

func (m *meter) add(now, n int64) {
	current := now / meterBucket
	for i := max(m.last, current-meterBuckets) + 1; i <= current; i++ {
		m.buckets[i%meterBuckets] = 0
	}
	m.last = max(m.last, current)
	m.buckets[m.last%meterBuckets] += int32(n)
}

// undo takes back up to n of the newest events.
func (m *meter) undo(n int64) {
	newest := &m.buckets[m.last%meterBuckets]
	*newest -= int32(min(n, int64(*newest)))
}

func (m *meter) sum(now int64) (n int64) {
	m.add(now, 0)
	for _, count := range m.buckets {
		n += int64(count)
	}
	return n
}
