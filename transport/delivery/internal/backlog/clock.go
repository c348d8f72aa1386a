package backlog

import (
	"sync/atomic"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Arrival times come from a monotonic clock that starts at the system's time. That may have been wrong, as on a machine
// that boots before NTP responds. Records are never rewritten. Instead the manifest has, for each log, by how much the
// system's clock was corrected during the process that wrote it.

// minCorrection is the smallest change of the system's clock that is followed.
const minCorrection = 500 * time.Millisecond

type clock struct {
	wall       func() time.Time
	start      time.Time
	epoch      int64 // the system's time at start
	correction atomic.Int64
	// earlier has the correction of each log of an earlier process. It does not change after Store.Open.
	earlier map[*spool.Log]int64
}

func newClock(wall func() time.Time) clock {
	if wall == nil {
		wall = time.Now
	}
	return clock{wall: wall, start: time.Now(), epoch: wall().UnixNano(), earlier: map[*spool.Log]int64{}}
}

// Now is the clock of the logs. It returns Unix nanoseconds, and is monotonic.
func (c *clock) Now() int64 { return c.epoch + int64(time.Since(c.start)) }

// Correction returns what has to be added to a time of Now to get that of the system's clock.
func (c *clock) Correction() int64 {
	known := c.correction.Load()
	before, wall, after := c.Now(), c.wall().UnixNano(), c.Now()
	if wall-known > before-int64(minCorrection) && wall-known < after+int64(minCorrection) {
		return known
	}
	return wall - after
}

// shift returns what has to be added to a time in a log to get one of Now.
func (c *clock) shift(disk *spool.Log) int64 {
	if correction, isEarlier := c.earlier[disk]; isEarlier {
		return correction - c.correction.Load()
	}
	return 0
}

// correctionOf returns the value of spool.End.Correction for a log.
func (c *clock) correctionOf(disk *spool.Log) int64 {
	if correction, isEarlier := c.earlier[disk]; isEarlier {
		return correction
	}
	return c.correction.Load()
}

// followClock applies a new correction to the events of earlier processes, and has it recorded for those of this one.
func (s *Store) followClock() {
	known, current := s.correction.Load(), s.Correction()
	if known == current || !s.correction.CompareAndSwap(known, current) {
		return
	}
	s.eachCursor(func(c *Cursor) {
		for _, p := range c.parts {
			for sp := range p.spans {
				if _, isEarlier := s.earlier[sp.disk]; isEarlier {
					sp.discardCache()
					sp.since -= current - known
				}
			}
		}
		if c.hasEntry() {
			c.entryOutdated = true
			c.log.needCommit()
		}
	})
}
