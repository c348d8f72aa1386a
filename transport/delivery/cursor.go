package delivery

import (
	"time"

	"floe/transport/delivery/internal/spool"
)

// A spooled event may be sent only after the manifest on disk has stopped listing it. Otherwise it would be sent again
// after a crash. So the manifest runs ahead of the sender by a reservation, which a crash loses.

const (
	// A reservation covers the deliveries of the last rateWindow, and at least minReserved events.
	minReserved = 500
	rateWindow  = 500 * time.Millisecond
	// keepReserved is how long a receiver that takes nothing keeps its reservation.
	keepReserved = time.Second
)

// cursor tracks a queue's reservation. It numbers the spooled events consecutively.
type cursor struct {
	front int64 // number of the first spooled event
	// limit is the number of the first event that the manifest on disk may list. Earlier events are reserved.
	limit     int64
	size      int64 // size of the last reservation
	requested bool  // the sender waits for a reservation, or soon will
	usedAt    int64 // when the sender last requested or delivered events

	older, newer sample // half of rateWindow apart
}

// sample holds a queue's counters at one time.
type sample struct {
	at                 int64
	delivered, dropped uint64
}

// synced reports whether the queue's backlog is kept through a crash.
func (q *Queue) synced() bool { return q.receiver != nil && q.budget.config.Sync > 0 }

// reserved reports whether the first spooled event may be sent.
func (q *Queue) reserved() bool {
	return q.spooled.cursor.front < q.spooled.cursor.limit || !q.synced()
}

// reserveAhead requests the next reservation once half of the current one is used.
func (q *Queue) reserveAhead() {
	c := &q.spooled.cursor
	if left := c.limit - c.front; q.synced() && !c.requested && left <= c.size/2 && left < int64(q.spooled.events) {
		c.requested = true
		q.budget.syncer.wake()
	}
}

// recent samples the queue's counters, and returns its deliveries and drops of about the last rateWindow.
func (c *cursor) recent(now int64, counts *Counts) (delivered, dropped int64) {
	latest := sample{now, counts.Delivered, counts.Dropped[QueueFull]}
	if latest.delivered != c.newer.delivered {
		c.usedAt = now
	}
	if time.Duration(now-c.newer.at) >= rateWindow/2 {
		c.older, c.newer = c.newer, latest
	}
	scale := min(1, float64(rateWindow)/float64(now-c.older.at))
	delivered = int64(float64(latest.delivered-c.older.delivered) * scale)
	return delivered, int64(float64(latest.dropped-c.older.dropped) * scale)
}

// nextLimit returns the limit for the next manifest. A lower limit applies at once; a higher one only after the
// manifest is durable.
func (c *cursor) nextLimit(now int64, counts *Counts) int64 {
	delivered, dropped := c.recent(now, counts)
	if c.requested {
		c.usedAt = now
	}
	size := int64(0)
	if time.Duration(now-c.usedAt) < keepReserved {
		// A full queue drops events at its front, which would otherwise use up the reservation before it is granted.
		size = max(minReserved, delivered) + dropped
	}
	if !c.requested && c.limit <= c.front+size {
		return c.limit
	}
	c.size, c.limit = size, min(c.limit, c.front+size)
	return c.front + size
}

// rangesFrom returns the spooled events from the given number on.
func (s *spooled) rangesFrom(limit int64) (ranges []spool.Range) {
	skip := int(max(0, limit-s.cursor.front))
	for _, span := range s.spans {
		r := span.Range
		n := min(skip, r.Events())
		r.Trim(n)
		skip -= n
		if r.Events() > 0 {
			ranges = append(ranges, r)
		}
	}
	return ranges
}
