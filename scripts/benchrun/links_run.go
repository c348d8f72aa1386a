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
	// overload is the factor by which a saturating publisher exceeds the line's rate.
	overload = 1.1
	// linkSeconds multiplies --seconds for both the warm-up and the measurement, because TCP needs many round trips to settle.
	linkSeconds = 5
)

// lineLoad is a workload between two sites.
type lineLoad struct {
	line    delayLine
	size    int // bytes of an event's payload
	links   int // the number of busy topics; 0 means 1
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
	length := secondsToDuration(b.seconds * linkSeconds)
	r := &lineRun{lineLoad: l, floePath: b.floePath, warmUp: length, length: length}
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

// busyTopics returns the topics that share the row's load.
func (r *lineRun) busyTopics() []string {
	all := []string{busyTopic}
	for i := 1; i < r.links; i++ {
		all = append(all, fmt.Sprint(busyTopic, i))
	}
	return all
}

func (r *lineRun) allTopics() []string { return append(r.busyTopics(), probeTopic) }

// offeredRate returns the events per second to publish, or 0 for full speed.
func (r *lineRun) offeredRate() float64 {
	return overload * float64(r.line.rate) / float64(r.size)
}

// lap is what a subscriber has received up to an arrival.
type lap struct {
	events, missing float64 // distinct events, and gaps in their numbers
	seconds         float64 // the time of the arrival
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
