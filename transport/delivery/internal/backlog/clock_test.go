package backlog

import (
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

// wrongClock returns a configuration whose system clock is off until correct is called.
func wrongClock(by time.Duration) (c Config, correct func()) {
	var off atomic.Int64
	off.Store(int64(by))
	return Config{Wall: func() time.Time { return time.Now().Add(time.Duration(off.Load())) }}, func() { off.Store(0) }
}

func TestAgesAreRightAfterTheClockOfEitherProcessWasCorrected(t *testing.T) {
	const year = 8760 * time.Hour
	for _, off := range [][2]time.Duration{{-year, 0}, {year, 0}, {0, -year}, {0, year}, {-year, -year}} {
		for _, start := range []func(*testing.T, *crashfs.FS, int, Config) *rig{open, openDurable} {
			for restarts := range 4 {
				virtual.Test(t, func(t *testing.T) {
					config, correct := wrongClock(off[0])
					g := start(t, crashfs.New(), 1, config)
					g.publish(0, 3, 8)
					time.Sleep(time.Minute)
					g.publish(3, 6, 8)
					time.Sleep(3 * time.Second)
					correct()
					for i := range restarts {
						time.Sleep(3 * time.Second)
						if (restarts+i)%2 == 0 {
							g.Save(t.Context())
						}
						config, correct = wrongClock(off[1])
						g = start(t, g.disk.Crash(nil), 1, config)
						time.Sleep(time.Second)
						correct()
					}
					time.Sleep(3 * time.Second)
					r := g.readers[0]
					if at, _ := r.Oldest(); time.Duration(g.Now()-at).Truncate(time.Minute) != time.Minute {
						t.Errorf("clocks %v, %d restarts: the age is %v", off, restarts, time.Duration(g.Now()-at))
					}
					r.SetMaxAge(40 * time.Second)
					r.expect(sequence(3, 6))
				})
			}
		}
	}
}

func TestStopRightAfterACorrectionRecordsItForEventsInFlight(t *testing.T) {
	config, correct := wrongClock(-time.Hour)
	withDurable(t, config, func(t *testing.T, g *rig, r *testReader) {
		g.mustStore(0, 3, 8)
		r.Take(nil, 3, 1<<20)
		correct()
		g.Save(t.Context())
		r = g.afterCrash().readers[0]
		r.SetMaxAge(time.Minute)
		r.expect(sequence(0, 3))
	})
}

func TestCorrectionIsRecordedForARestingBacklog(t *testing.T) {
	config, correct := wrongClock(-time.Hour)
	withDurable(t, config, func(t *testing.T, g *rig, r *testReader) {
		g.emit(0, 3, 8, r.Append) // only the reader's own entry records the correction for these
		time.Sleep(time.Minute)   // nothing else is left to commit
		correct()
		time.Sleep(time.Minute)
		r = g.afterCrash().readers[0]
		r.SetMaxAge(10 * time.Minute)
		r.expect(sequence(0, 3))
	})
}

func TestSmallDifferencesAreNoCorrection(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var off time.Duration
		c := newClock(func() time.Time { return time.Now().Add(off) })
		c.correction.Store(int64(time.Hour))
		for _, off = range []time.Duration{time.Hour - time.Millisecond, time.Hour + time.Millisecond} {
			if got := time.Duration(c.Correction()); got != time.Hour {
				t.Errorf("got %v", got)
			}
		}
	})
}
