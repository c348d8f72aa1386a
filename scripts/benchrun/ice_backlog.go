package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

const (
	keptRate  metric = "share of rate" // the healthy subscriber's rate, relative to a run without the paused one
	drainRate metric = "drain MB/s"    // how fast the paused subscriber gets its backlog after it resumes
	growth    metric = "growth MB"     // peak resident memory minus resident memory before the first event
)

var backlogTable = &table{title: "Backlogs", metrics: []metric{delivered, keptRate, drainRate, loss, growth}}

func backlogRows() []row {
	withinBudget := target{metric: growth, limit: delivery.DefaultMemory * 3 / 2 / 1_000_000}
	flow := func(size, bytes int) load {
		return load{publishers: 1, subscribers: 1, mode: "oneway", size: size, count: bytes / size, seconds: 60}
	}
	return []row{
		{
			name: "2 GB of 4096 B, 1 paused and 1 healthy", table: backlogTable, runner: paused{flow(4096, 2e9)}, once: true,
			targets: []target{noLoss, withinBudget, {metric: keptRate, atLeast: true, limit: 0.7}},
		},
		{
			name: "0.5 GB of 4096 B, 1000 stalled and 1 healthy", table: backlogTable, runner: stalled{flow(4096, 5e8), 1000},
			once: true, floeOnly: true,
			targets: []target{noLoss, withinBudget},
		},
	}
}

// paused adds a second subscriber to a load, and suspends it until the healthy one has received all events.
type paused struct{ load }

func (p paused) run(ctx context.Context, b *bench, kind system) (sample, error) {
	alone, err := p.load.run(ctx, b, kind)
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
		s[drainRate] = float64(p.count*p.size) / 1e6 / time.Since(resumed).Seconds()
		return s, nil
	})
}

// stalled adds subscribers that accept a connection each and never read.
type stalled struct {
	load
	others int
}

func (p stalled) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return p.withServers(ctx, b, kind, func(f *fleet, healthy subscriberGroup) (sample, error) {
		for i := range p.others {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return nil, err
			}
			defer l.Close()
			go stall(l)
			proxy := fmt.Sprintf("s%d -o:tcp -h 127.0.0.1 -p %d", i, l.Addr().(*net.TCPAddr).Port)
			if _, err := admin(ctx, f.servers[0], "publisher", waitTimeout, "subscribe", "from", proxy, "retryCount=-1"); err != nil {
				return nil, err
			}
		}
		idle, err := memoryOf(f.pids(), "VmRSS")
		if err != nil {
			return nil, err
		}
		s, err := p.measure(ctx, f, healthy)
		if err == nil {
			s[growth] = s[peak] - idle
		}
		return s, err
	})
}

// stall accepts connections, sends Ice's ValidateConnection on each, and holds them until the listener is closed.
func stall(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		c.Write(proto.AppendValidate(nil)) // the server reconnects if this fails
	}
}
