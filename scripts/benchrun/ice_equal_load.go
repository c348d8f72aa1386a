package main

import (
	"context"
	"fmt"
	"time"
)

const equalSuite = "equal"

func init() {
	suites[equalSuite] = suite{
		usage:   "scripts/bench equal: latency and CPU time of Ice events, at a rate that IceStorm sustains\n",
		rows:    func(o *options) []row { return equalLoadRows(o.seconds) },
		prepare: (*bench).prepareIce,
		rounds:  slowRounds,
	}
}

const (
	retained metric = "above idle after 30 s, MB" // resident memory minus that before the first event

	// equalShare is the share of IceStorm's top rate that both sides get. Nearer to that rate, backlogs form.
	equalShare = 0.5
	// burstRest is how long a server has to return the memory of a burst.
	burstRest = 30 * time.Second
)

var (
	equalTable = &table{title: "Equal load", metrics: []metric{delivered, p50, p99, cpuEvent, growth, loss}}
	burstTable = &table{title: "After a burst", metrics: []metric{growth, retained, loss}}
)

func equalLoadRows(seconds float64) (rows []row) {
	for _, mode := range []string{"oneway", "ordered"} {
		cpu := noMoreCPU
		if mode == "oneway" {
			cpu.limit = 0.5
		}
		for _, s := range topologies {
			if s.link == linkInside {
				continue
			}
			if s.link == linkSecond && mode == "ordered" {
				continue // neither side sustains this rate while the publisher runs, so the row would measure a backlog
			}
			for _, size := range []int{256, 4096} {
				full := throughputRow(s, mode, size, seconds)
				rows = append(rows, row{
					name: "equal load: " + full.name, table: equalTable, runner: &equalLoad{full: full.runner.(load)},
					targets: []target{{metric: p99, ratio: true, limit: 1}, cpu, {metric: growth, limit: 20}, noLoss},
					short:   s == oneToOne && mode == "oneway" && size == 256, slow: mode == "ordered",
				})
			}
		}
	}
	return rows
}

// equalLoad gives both sides the same rate, which it derives from IceStorm's before the first round.
type equalLoad struct {
	full load    // at full speed
	rate float64 // events per second; 0 until it is known
}

func (e *equalLoad) run(ctx context.Context, b *bench, kind system) (sample, error) {
	if e.rate == 0 {
		top, err := e.topRate(ctx, b)
		if err != nil {
			return nil, fmt.Errorf("IceStorm's top rate: %w", err)
		}
		e.rate = equalShare * top
	}
	l := e.full
	l.rate, l.seconds, l.count = e.rate, 2*b.seconds, 0
	return l.run(ctx, b, kind)
}

// topRate returns the median number of events per second that IceStorm delivers to each subscriber at full speed.
func (e *equalLoad) topRate(ctx context.Context, b *bench) (float64, error) {
	var rates []float64
	for range min(b.rounds, slowRounds) {
		s, err := e.full.run(ctx, b, findStorm("").system("IceStorm"))
		if err != nil {
			return 0, err
		}
		if s[loss] > 0 {
			return 0, fmt.Errorf("it lost %s%% of the events", format(s[loss]))
		}
		rates = append(rates, s[delivered]/float64(e.full.subscribers))
	}
	return median(rates), nil
}

func burstRow(seconds float64) row {
	full := throughputRow(fourByFour, "oneway", 4096, seconds)
	return row{
		name: "burst: " + full.name, table: burstTable, runner: afterBurst{full.runner.(load)}, slow: true, floeOnly: true,
		targets: []target{{metric: retained, limit: 20}, noLoss},
	}
}

// afterBurst measures how much memory a server keeps after a load has drained.
type afterBurst struct{ load }

func (u afterBurst) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return u.withServers(ctx, b, kind, func(f *fleet, subscribers subscriberGroup) (sample, error) {
		before, err := memoryOf(f.pids(), "VmRSS")
		if err != nil {
			return nil, err
		}
		s, err := u.measure(ctx, f, subscribers)
		if err != nil {
			return nil, err
		}
		if err := sleep(ctx, burstRest); err != nil {
			return nil, err
		}
		after, err := memoryOf(f.pids(), "VmRSS")
		s[retained] = after - before
		return s, err
	})
}
