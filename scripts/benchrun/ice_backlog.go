package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"floe/transport/delivery"
)

const (
	keptRate  metric = "share of the usual rate" // the healthy subscriber's, relative to a run without the paused one
	writeRate metric = "backlog written, MB/s"
	drainRate metric = "backlog drained, MB/s" // after the paused subscriber resumes
	growth    metric = "memory growth, MB"     // peak resident memory minus resident memory before the first event
)

var backlogTable = &table{title: "Backlogs", metrics: []metric{delivered, keptRate, loss, writeRate, drainRate, growth}}

func backlogRows() []row {
	withinBudget := target{metric: growth, limit: delivery.DefaultMemory * 3 / 2 / 1_000_000}
	flow := load{publishers: 1, subscribers: 1, mode: "oneway", size: 4096, count: 1_000_000_000 / 4096, seconds: 60}
	return []row{{
		name: "1 GB for a paused subscriber", table: backlogTable, runner: paused{flow}, slow: true,
		targets: []target{noLoss, withinBudget, {metric: keptRate, atLeast: true, limit: 0.7}},
	}}
}

// paused adds a second subscriber to a load, and suspends it until the healthy one has received all events.
type paused struct{ load }

func (p paused) run(ctx context.Context, b *bench, kind system) (sample, error) {
	usual := p.load
	usual.count /= 4 // without a backlog, the rate does not change during a run
	alone, err := usual.run(ctx, b, kind)
	if err != nil {
		return nil, err
	}
	return p.withServers(ctx, b, kind, func(f *fleet, healthy subscriberGroup) (s sample, err error) {
		late, err := subscribe(ctx, f.servers[0], "from", p.mode, 1)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, late.close()) }()
		idle, err := memoryOf(f.pids(), "VmRSS")
		if err = errors.Join(err, late[0].cmd.Process.Signal(syscall.SIGSTOP)); err != nil {
			return nil, err
		}
		s, err = p.measure(ctx, f, healthy)
		if err = errors.Join(err, late[0].cmd.Process.Signal(syscall.SIGCONT)); err != nil {
			return nil, err
		}
		resumed := time.Now()
		after, err := p.finish(ctx, f, late, publishResult{events: float64(p.count)}, 0)
		if err != nil {
			return nil, err
		}
		s[loss], s[growth], s[keptRate] = (s[loss]+after[loss])/2, after[peak]-idle, s[delivered]/alone[delivered]
		s[writeRate] = s[delivered] * float64(p.size) / 1e6 // each event for the healthy subscriber joins the backlog
		s[drainRate] = float64(p.count*p.size) / 1e6 / time.Since(resumed).Seconds()
		return s, nil
	})
}
