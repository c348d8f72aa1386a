package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// idlePeriod is how long a server stays idle before its memory is read.
const idlePeriod = 3 * time.Second

// idle measures the memory and CPU use of a server that has topics but no clients.
type idle struct{ topics int }

func (i idle) run(ctx context.Context, b *bench, kind system) (s sample, err error) {
	f, err := b.launch(ctx, kind, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if err := i.fill(ctx, f.servers[0]); err != nil {
		return nil, err
	}
	return f.measureIdle(ctx)
}

// fill creates the topics.
func (i idle) fill(ctx context.Context, s *server) error {
	if i.topics == 0 {
		return nil
	}
	_, err := creation{count: i.topics, inflight: 64}.createTopics(ctx, s)
	return err
}

// measureIdle waits for idlePeriod, and returns the servers' CPU use during that time and their memory afterwards.
func (f *fleet) measureIdle(ctx context.Context) (sample, error) {
	before, err := f.cpu()
	if err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(idlePeriod):
	}
	after, errC := f.cpu()
	mb, errM := memoryOf(f.pids(), "VmRSS")
	return sample{memory: mb, idleCPU: (after - before).Seconds() * 1e3 / idlePeriod.Seconds()}, errors.Join(errC, errM)
}

// startup measures how long a server takes to start serving: with an empty data directory, or with topics on disk.
type startup struct{ topics int }

func (u startup) run(ctx context.Context, b *bench, kind system) (s sample, err error) {
	f, err := b.launch(ctx, kind, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if u.topics > 0 {
		if err := errors.Join(idle(u).fill(ctx, f.servers[0]), f.servers[0].stop()); err != nil {
			return nil, err
		}
		again, err := kind.start(ctx, f.servers[0].dir)
		if err != nil {
			return nil, err
		}
		f.servers[0] = again
	}
	return sample{replyTime: milliseconds(f.servers[0].timeToReply),
		readyTime: milliseconds(f.servers[0].timeToReady)}, nil
}

// createLimit is how long a row may take to create its topics.
const createLimit = 120 * time.Second

// creation measures the rate of creating count topics, with inflight concurrent requests.
type creation struct{ count, inflight int }

func (c creation) run(ctx context.Context, b *bench, kind system) (s sample, err error) {
	f, err := b.launch(ctx, kind, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	rate, err := c.createTopics(ctx, f.servers[0])
	return sample{creates: rate}, err
}

// createTopics creates the topics on s and returns how many were acknowledged per second.
func (c creation) createTopics(ctx context.Context, s *server) (float64, error) {
	line, err := admin(ctx, s, "created", createLimit, "create-many", "--count", fmt.Sprint(c.count),
		"--inflight", fmt.Sprint(c.inflight))
	return fields(line)["per_second"], err
}
