package main

import (
	"context"
	"errors"
	"time"
)

// syncedAfter is the time by which a backlog is on disk at default settings.
const syncedAfter = 2 * time.Second

var stalledTable = &table{title: "Beside other backlogs", metrics: []metric{delivered, keptRate, cpuEvent, loss}}

// stalledRows returns the rows that show what backlogs cost other subscribers.
func stalledRows() []row {
	unhindered := target{metric: keptRate, atLeast: true, limit: 0.8}
	rows := []row{
		{name: "beside 1 stalled subscriber", table: stalledTable, runner: beside{1, "-o"}, targets: []target{noLoss}},
		{
			name: "beside 1,000 stalled subscribers", table: stalledTable, runner: beside{1000, "-o"},
			targets: []target{noLoss, unhindered},
		},
		{ // as oneway subscribers they would fill over 3 GB of socket buffers
			name: "beside 9,000 stalled twoway subscribers", table: stalledTable, runner: beside{9000, "-t"},
			targets: []target{noLoss, unhindered},
		},
	}
	for i := range rows {
		rows[i].slow, rows[i].floeOnly = true, true
	}
	return rows
}

// burst returns a load of count events for the subscribers that exist already.
func burst(count, size int) load {
	return load{publishers: 1, mode: "oneway", size: size, count: count, seconds: 5}
}

// withCrowd starts a server with the topic "from", and calls measure.
func withCrowd(ctx context.Context, b *bench, kind system, measure func(*fleet, *crowd) (sample, error)) (sample, error) {
	return load{}.withServers(ctx, b, kind, func(f *fleet, _ subscriberGroup) (sample, error) {
		c, err := newCrowd(f.servers[0])
		if err != nil {
			return nil, err
		}
		defer c.close(ctx)
		return measure(f, c)
	})
}

// stallFully adds stalled subscribers, and publishes more than their connections can buffer.
func (c *crowd) stallFully(ctx context.Context, s *server, n int, mode string) error {
	err := c.stall(ctx, n, mode)
	if err == nil {
		_, err = publish(ctx, s, "from", burst(256, 4096))
	}
	return errors.Join(err, settle(ctx, s))
}

// settle waits until a server is nearly idle, for at most ten seconds, and then for its next sync.
func settle(ctx context.Context, s *server) error {
	var last time.Duration
	for range 20 {
		used, err := cpuTime([]int{s.pid})
		if err != nil {
			return err
		}
		if used-last < serverBusyCPU || sleep(ctx, quietOneway) != nil {
			break
		}
		last = used
	}
	return sleep(ctx, syncedAfter/2)
}

// relativeTo adds keptRate to the sample of measure(n), by a run of measure(usual) just before it.
func relativeTo(usual, n int, measure func(n int) (sample, error)) (sample, error) {
	base, err := measure(usual)
	if err != nil || n == usual {
		return base, err
	}
	s, err := measure(n)
	if err == nil {
		s[keptRate] = s[delivered] / base[delivered]
	}
	return s, err
}

// beside measures a healthy subscriber on a topic whose other subscribers have stalled already. Its usual rate is that
// beside one of them.
type beside struct {
	others int
	mode   string
}

func (p beside) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return relativeTo(1, p.others, func(others int) (sample, error) {
		return withCrowd(ctx, b, kind, func(f *fleet, c *crowd) (s sample, err error) {
			if err := c.stallFully(ctx, f.servers[0], others, p.mode); err != nil {
				return nil, err
			}
			healthy, err := subscribe(ctx, f.servers[0], "from", "oneway", 1)
			if err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, healthy.close()) }()
			return burst(120_000, 4096).measure(ctx, f, healthy)
		})
	})
}
