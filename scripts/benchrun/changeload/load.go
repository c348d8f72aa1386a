package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxNames keeps the number of writes below floe's limit of 100,000 topics.
const maxNames = 99_000

// load is a closed-loop workload: each client sends its next request when it gets the response to the previous one.
type load struct {
	node     node
	clients  int
	duration time.Duration
	written  atomic.Int64
}

// phaseStats is the outcome of a write or read phase.
type phaseStats struct {
	took      time.Duration
	latencies []time.Duration // sorted
}

func (f phaseStats) String() string {
	n := len(f.latencies)
	if n == 0 {
		return "count 0"
	}
	return fmt.Sprintf("count %d per_second %.1f p99_us %d", n, float64(n)/f.took.Seconds(), f.latencies[n*99/100].Microseconds())
}

func name(i int64) string { return fmt.Sprintf("bench-%08d", i) }

func (l *load) write(ctx context.Context, _ int64) error {
	return l.node.write(ctx, name(l.written.Add(1)))
}

// warmUp sends a few writes to open all connections, including those between the servers.
func (l *load) warmUp() error {
	_, err := l.repeat(int64(20+4*l.clients), l.write)
	return err
}

func (l *load) writes() (phaseStats, error) { return l.repeat(maxNames-l.written.Load(), l.write) }

// reads looks up the written names in turn.
func (l *load) reads() (phaseStats, error) {
	return l.repeat(math.MaxInt64, func(ctx context.Context, i int64) error {
		return l.node.read(ctx, name(1+i%l.written.Load()))
	})
}

// repeat sends numbered requests until the time is up or limit is reached.
func (l *load) repeat(limit int64, request func(context.Context, int64) error) (phaseStats, error) {
	ctx, cancel := context.WithCancel(context.Background()) // gRPC would pass a deadline on to the server
	defer cancel()
	defer time.AfterFunc(l.duration+waitTimeout, cancel).Stop()
	latencies, errs := make([][]time.Duration, l.clients), make([]error, l.clients)
	var sent atomic.Int64
	var wg sync.WaitGroup
	start := time.Now()
	for c := range l.clients {
		wg.Go(func() {
			for i := sent.Add(1); i <= limit; i = sent.Add(1) {
				began := time.Now()
				errs[c] = request(ctx, i)
				latencies[c] = append(latencies[c], time.Since(began))
				if errs[c] != nil || time.Since(start) >= l.duration {
					return
				}
			}
		})
	}
	wg.Wait()
	f := phaseStats{time.Since(start), slices.Concat(latencies...)}
	slices.Sort(f.latencies)
	return f, cmp.Or(errs...)
}
