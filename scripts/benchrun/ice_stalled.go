package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"floe/transport/ice/proto"
)

const (
	copies        metric = "copies on disk" // growth of the spool, relative to the bytes published
	trickleWrites metric = "kB written per second at 10 events per second"
	idleWrites    metric = "kB written per second without events"

	// syncedAfter is the time by which a backlog is on disk at default settings.
	syncedAfter = 2 * time.Second
)

var (
	stalledTable = &table{title: "Beside other backlogs", metrics: []metric{delivered, keptRate, cpuEvent, loss}}
	diskTable    = &table{title: "Backlogs on disk", metrics: []metric{copies, trickleWrites, idleWrites}}
)

// stalledRows returns the rows that show what backlogs cost other subscribers and the disk.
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
		{
			name: "draining beside 60 backlogs, syncs of 10 ms", table: stalledTable, runner: draining{60},
			targets: []target{unhindered},
		},
		{
			name: "disk use of 2,000 stalled subscribers", table: diskTable, runner: diskUse{2000},
			targets: []target{{metric: copies, limit: 1.1}, {metric: idleWrites, limit: 0}},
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
func (c *crowd) stallFully(ctx context.Context, s *server, n int, mode string) ([]proto.Proxy, error) {
	publishers, err := c.stall(ctx, n, mode)
	if err == nil {
		_, err = publish(ctx, s, "from", burst(256, 4096))
	}
	return publishers, errors.Join(err, settle(ctx, s))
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
			if _, err := c.stallFully(ctx, f.servers[0], others, p.mode); err != nil {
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

// draining measures how fast a twoway subscriber gets its spooled backlog, while the backlogs of other topics grow by
// 5 events/s each, and strace delays every sync by 10 ms. Its usual rate is that without the other topics.
type draining struct{ others int }

func (p draining) run(ctx context.Context, b *bench, _ system) (sample, error) {
	const syncs = "fsync,fdatasync,syncfs"
	slowDisk := floeUnder([]string{
		"strace", "-D", "-f", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=" + syncs, "-e", "inject=" + syncs + ":delay_enter=10000",
	}, b.floePath, strings.Fields(b.floeFlags)...)
	return relativeTo(0, p.others, func(others int) (sample, error) {
		return withCrowd(ctx, b, slowDisk, func(f *fleet, c *crowd) (sample, error) {
			publishers, err := c.unreachable(ctx, f.servers[0], others)
			if err != nil {
				return nil, err
			}
			trickling, stop := context.WithCancel(ctx)
			failed := make(chan error)
			go func() {
				var err error
				for others > 0 && err == nil && trickling.Err() == nil {
					err = c.publishEach(ctx, publishers, time.Second/time.Duration(5*others))
				}
				failed <- err
			}()
			s, err := measureDrain(ctx, f.servers[0])
			stop()
			return s, errors.Join(err, <-failed)
		})
	})
}

// measureDrain spools a backlog for a paused subscriber, and counts what it gets in the first seconds after the pause.
func measureDrain(ctx context.Context, from *server) (s sample, err error) {
	const events, limit = 200_000, 3 * time.Second
	late, err := subscribe(ctx, from, "from", "twoway", 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, late.close()) }()
	if err := late[0].cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return nil, err
	}
	out, err := publish(ctx, from, "from", burst(events, 256))
	if err = errors.Join(err, sleep(ctx, syncedAfter), late[0].cmd.Process.Signal(syscall.SIGCONT)); err != nil {
		return nil, err
	}
	resumed := time.Now()
	if _, err := fmt.Fprintf(late[0].stdin, "await %.0f\n", out.events); err != nil {
		return nil, err
	}
	_, _ = late[0].waitLineWithin(ctx, "received", limit) // the summary counts what has arrived by then
	took := time.Since(resumed)
	got, err := late.summaries(ctx)
	if err != nil {
		return nil, err
	}
	return sample{delivered: (got[0].count - got[0].dup) / took.Seconds()}, nil
}

// diskUse measures the space and the writes for the stalled subscribers of one topic. A hundred of them first get an
// event of their own, so that their backlogs differ.
type diskUse struct{ subscribers int }

func (p diskUse) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withCrowd(ctx, b, kind, func(f *fleet, c *crowd) (sample, error) {
		node, shared := f.servers[0], burst(500, 4096)
		publishers, err := c.stallFully(ctx, node, p.subscribers, "-t")
		if err != nil {
			return nil, err
		}
		before, err := spoolSize(node)
		if err = errors.Join(err, c.publishEach(ctx, publishers[:100], 0)); err != nil {
			return nil, err
		}
		out, err := publish(ctx, node, "from", shared)
		if err = errors.Join(err, settle(ctx, node)); err != nil {
			return nil, err
		}
		after, errSize := spoolSize(node)
		trickle, errTrickle := writeRateDuring(node, func() error {
			_, err := publish(ctx, node, "from", load{publishers: 1, mode: "oneway", size: 100, rate: 10, seconds: 3})
			return err
		})
		errWait := sleep(ctx, syncedAfter)
		idle, errIdle := writeRateDuring(node, func() error { return sleep(ctx, syncedAfter) })
		return sample{copies: (after - before) / out.events / float64(shared.size), trickleWrites: trickle, idleWrites: idle},
			errors.Join(errSize, errTrickle, errWait, errIdle)
	})
}

// spoolSize returns the total size of a node's spool files in bytes.
func spoolSize(s *server) (size float64, err error) {
	err = filepath.Walk(filepath.Join(s.dir, "spool"), func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the node has just renamed or deleted it
			return nil
		}
		if err == nil && !info.IsDir() {
			size += float64(info.Size())
		}
		return err
	})
	return size, err
}

// writeRateDuring returns the kB per second that a server writes to storage while step runs.
func writeRateDuring(s *server, step func() error) (float64, error) {
	before, errBefore := bytesWritten(s.pid)
	begin := time.Now()
	err := step()
	after, errAfter := bytesWritten(s.pid)
	return (after - before) / 1e3 / time.Since(begin).Seconds(), errors.Join(errBefore, err, errAfter)
}
