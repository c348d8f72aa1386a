package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const (
	// pacedRate is the number of events per second in the latency rows.
	pacedRate = 200
	// overload is the factor by which a saturating publisher exceeds the line's rate.
	overload = 1.1
)

// lineLoad is a workload between two sites.
type lineLoad struct {
	line    delayLine
	size    int  // bytes of an event's payload
	paced   bool // publish at pacedRate instead of saturating the line
	measure lineMeasurement
}

// lineMeasurement starts the servers and clients of a row, and measures. It must open all sockets and start all
// processes on its own goroutine, which is in the line's namespace.
type lineMeasurement func(context.Context, *lineRun) (sample, error)

// lineRun is one round of a lineLoad.
type lineRun struct {
	lineLoad
	floePath, dir string
	// The measurement starts warmUp after the first arrival, and lasts for length.
	warmUp, length time.Duration
	cleanups       []func()
}

func (l lineLoad) run(ctx context.Context, b *bench, _ system) (s sample, err error) {
	r := &lineRun{lineLoad: l, floePath: b.floePath, warmUp: 1200 * time.Millisecond, length: secondsToDuration(b.seconds)}
	if l.line.roundTrip == 0 {
		r.warmUp = 300 * time.Millisecond // no window has to grow
	}
	if r.dir, err = os.MkdirTemp(b.temp, "data"); err != nil {
		return nil, err
	}
	err = l.line.with(ctx, func() (err error) {
		s, err = l.measure(ctx, r)
		for _, cleanup := range slices.Backward(r.cleanups) {
			cleanup()
		}
		return err
	})
	return s, errors.Join(err, os.RemoveAll(r.dir))
}

func (r *lineRun) atEnd(cleanup func()) { r.cleanups = append(r.cleanups, cleanup) }

// start starts a process that is killed when the round ends, so that no backlog has to drain.
func (r *lineRun) start(path string, args ...string) (*child, error) {
	c, err := startChild(path, args...)
	if err == nil {
		r.atEnd(func() {
			if !c.exited() {
				c.kill()
			}
		})
	}
	return c, err
}

// remoteIP returns the address at which a site reaches the other. Rows without delay bypass the line.
func (r *lineRun) remoteIP() string {
	if r.line.roundTrip == 0 {
		return nearIP
	}
	return farIP
}

// offeredRate returns the events per second to publish, or 0 for full speed.
func (r *lineRun) offeredRate() float64 {
	if r.paced {
		return pacedRate
	}
	return overload * float64(r.line.rate) / float64(r.size)
}

// lap is what a subscriber has received up to an arrival.
type lap struct {
	events, missing float64 // distinct events, and gaps in their numbers
	seconds         float64 // the time of the arrival
	p50, p99        float64 // latency since the previous lap, in ms
}

// lapTimer waits for a subscriber's next event. A measurement thus runs from one arrival to another, so that neither
// large batches nor a stall at its end distort the rate.
type lapTimer func(context.Context) (lap, error)

// steadyState measures what a subscriber receives after the warm-up.
func (r *lineRun) steadyState(ctx context.Context, next lapTimer) (sample, error) {
	var laps []lap
	for _, pause := range []time.Duration{0, r.warmUp, r.length} {
		if err := sleep(ctx, pause); err != nil {
			return nil, err
		}
		l, err := next(ctx)
		if err != nil {
			return nil, err
		}
		laps = append(laps, l)
	}
	return r.between(laps[1], laps[2]), r.checkCrossed(laps[2].events)
}

// between returns the sample for the time between two laps. Its loss covers the whole run.
func (r *lineRun) between(from, to lap) sample {
	rate := (to.events - from.events) / (to.seconds - from.seconds)
	return sample{
		delivered: rate, payloadRate: rate * float64(r.size) / 1e6, loss: 100 * to.missing / (to.events + to.missing),
		p50Millis: to.p50, p99Millis: to.p99,
	}
}

// checkCrossed returns an error if the line has carried less than the payload of the received events.
func (r *lineRun) checkCrossed(events float64) error {
	if r.line.roundTrip == 0 {
		return nil
	}
	carried, err := carriedBytes()
	if received := events * float64(r.size); err == nil && carried < received {
		return fmt.Errorf("events bypassed the line: it carried %.0f bytes, but %.0f arrived", carried, received)
	}
	return err
}
