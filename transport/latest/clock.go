package latest

import "time"

// era names one clock that nodes share. Each process begins an era of its own, and leaves it for that of the running nodes.
// The number is the wall time of that beginning. It orders only the values of eras that have ended, which come from files.
type era int64

const (
	// minPause is the gap between two readings from which a node counts as having been frozen.
	minPause = time.Second
	// afterPause is how long such a node may read events that have waited in its sockets.
	afterPause = time.Second
)

// clock makes the stamps of one node. It runs on the monotonic clock, and jumps only forward.
type clock struct {
	elapsed func() time.Duration
	origin  origin

	era    era
	shared bool  // another node has had this era too
	offset int64 // the era's time minus elapsed
	last   int64 // the time of this node's latest stamp

	// watching is set while the clock is read several times in each minPause.
	watching bool
	read     time.Duration // the latest reading of elapsed
	// Until resumed, stamps get the time frozenAt.
	frozenAt int64
	resumed  time.Duration
	// hasResumed is set at the end of a pause, until the store has noticed that.
	hasResumed bool
}

// now returns the era's time.
func (c *clock) now() int64 {
	elapsed := c.elapsed()
	if c.watching && elapsed-c.read > minPause {
		if c.read >= c.resumed { // otherwise the events of an earlier pause may still wait
			c.frozenAt = int64(c.read) + c.offset
		}
		c.resumed = elapsed + afterPause
		c.hasResumed = true
	}

	c.read = elapsed
	return max(int64(elapsed)+c.offset, c.last)
}

// isSinceStart reports whether a stamp was made after this process began.
func (c *clock) isSinceStart(s stamp) bool {
	return s.era == c.era && (s.origin == c.origin || s.time >= c.offset)
}

// datesBack reports whether the last reading was just after a pause.
func (c *clock) datesBack() bool { return c.read < c.resumed }

// next returns a stamp for an event that is read now. After a pause that is the earliest time at which it can have arrived.
func (c *clock) next() stamp {
	at := c.now()
	if c.datesBack() {
		at = c.frozenAt
	}

	c.last = max(at, c.last+1)
	return stamp{era: c.era, time: c.last, origin: c.origin}
}

// hear moves the clock past a time that another node of the era has reached.
func (c *clock) hear(reached int64) {
	c.now()
	c.offset = max(c.offset, reached+1-int64(c.read))
}

// yieldsTo reports whether this node leaves its era for another.
func (c *clock) yieldsTo(other era, shared bool) bool {
	switch {
	case c.shared != shared:
		return shared
	case shared: // most nodes are likely to have the older one
		return other < c.era
	}
	return other > c.era // so it follows the eras of both nodes' files
}

// enter switches to another era, whose time is now. It returns by how much the times of the former era must move.
func (c *clock) enter(other era, now int64) (shift int64) {
	shift = now - c.now()
	c.era = other
	c.offset += shift
	c.last += shift
	c.frozenAt += shift
	return shift
}

// compare orders two stamps. One of another era comes from a file, and so is older than the present era.
func (c *clock) compare(a, b stamp) int {
	switch {
	case a.era == b.era:
		return a.compareInEra(b)
	case a.era == c.era:
		return 1
	case b.era == c.era:
		return -1
	}
	return a.compareEnded(b)
}
