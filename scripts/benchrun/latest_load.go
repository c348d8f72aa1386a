package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sys/unix"
)

// latestRun is a cluster of three nodes with one publisher, and a watcher on each node.
type latestRun struct {
	*natsFleet
	latestServer
	publisher jetstream.JetStream
	refusals  chan error // holds the first update that was not confirmed
	watchers  []*watcher
	version   uint32        // the highest that was published
	pace      time.Duration // between the beginnings of two passes; 0 for full speed
}

// withLatest starts the servers and clients for a number of keys, and calls measure.
func withLatest(ctx context.Context, b *bench, kind system, keys int, measure func(*latestRun) (sample, error)) (sample, error) {
	// floe saves its values in the background, so JetStream need not sync each either.
	cluster := natsCluster{nodes: 3, jetStream: true, defaultSync: true}

	return cluster.with(ctx, b, kind, []string{stateName}, func(f *natsFleet) (_ sample, err error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		r := &latestRun{natsFleet: f, refusals: make(chan error, 1)}
		if kind.name == natsPeer {
			r.latestServer, err = declareBucket(ctx, f)
		} else {
			r.latestServer, err = declareLatestTopic(ctx, b, f)
		}
		if err != nil {
			return nil, err
		}

		if err := r.connectClients(ctx, keys); err != nil {
			return nil, err
		}

		runtime.GC() // the previous run must not affect this one
		return measure(r)
	})
}

// connectClients returns once a first update has reached all watchers.
func (r *latestRun) connectClients(ctx context.Context, keys int) (err error) {
	refused := func(_ jetstream.JetStream, _ *nats.Msg, err error) {
		select {
		case r.refusals <- err:
		default:
		}
	}
	r.publisher, err = r.connectJetStream(r.publisherNode, jetstream.WithPublishAsyncErrHandler(refused))
	if err != nil {
		return err
	}

	for node := range r.nodes {
		w := newWatcher(keys)
		if _, err := r.watch(node, w); err != nil {
			return err
		}
		r.watchers = append(r.watchers, w)
	}

	_, _, err = r.update(ctx, 0, 1, 1)
	return err
}

// watch subscribes w on a new connection to a node, and returns the time just before the subscription.
func (r *latestRun) watch(node int, w *watcher) (time.Time, error) {
	conn, err := r.connect(node)
	if err != nil {
		return time.Time{}, err
	}
	start, err := r.bind(conn)
	if err != nil {
		return time.Time{}, err
	}

	begin := time.Now()
	return begin, start(w)
}

// update sets consecutive keys in turn, once in each pass. It returns the time until every watcher had every last
// value, and the number of updates that the watchers received together.
func (r *latestRun) update(ctx context.Context, firstKey, keys, passes int) (took time.Duration, received int, err error) {
	for _, w := range r.watchers {
		w.expect(r.version+uint32(passes), keys)
	}

	begin := time.Now()
	for pass := range passes {
		sleepUntil(begin.Add(time.Duration(pass) * r.pace))
		if err := r.publishPass(ctx, firstKey, keys); err != nil {
			return 0, 0, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, drainLimit)
	defer cancel()

	if err := r.awaitConfirmations(ctx); err != nil {
		return 0, 0, err
	}

	for _, w := range r.watchers {
		end, updates, err := w.await(ctx)
		if err != nil {
			return 0, 0, err
		}
		took = max(took, end.Sub(begin))
		received += updates
	}
	return took, received, nil
}

// sleepUntil is more exact than time.Sleep, which rounds up to a millisecond and so would send every tenth update with the next.
func sleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		_, _ = unix.Select(0, nil, nil, nil, new(unix.NsecToTimeval(left.Nanoseconds()))) // a signal only ends it early
	}
}

// publishPass publishes the next version of the keys. The client waits while 4,000 updates are unconfirmed.
func (r *latestRun) publishPass(ctx context.Context, firstKey, keys int) error {
	r.version++
	patience := jetstream.WithStallWait(waitTimeout)

	for key := firstKey; key < firstKey+keys && ctx.Err() == nil; key++ {
		message := r.message(strconv.Itoa(key), newValue(key, r.version))
		if _, err := r.publisher.PublishMsgAsync(message, patience); err != nil {
			return fmt.Errorf("publish an update: %w", err)
		}
	}
	return ctx.Err()
}

func (r *latestRun) awaitConfirmations(ctx context.Context) error {
	select {
	case <-r.publisher.PublishAsyncComplete():
	case <-ctx.Done():
		return fmt.Errorf("%d updates are not confirmed: %w", r.publisher.PublishAsyncPending(), ctx.Err())
	}

	select {
	case err := <-r.refusals:
		return fmt.Errorf("an update was refused: %w", err)
	default:
		return nil
	}
}

// latestRate updates existing keys at full speed.
type latestRate struct{ keys, passes int }

func (l latestRate) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withLatest(ctx, b, kind, l.keys, func(r *latestRun) (sample, error) {
		if _, _, err := r.update(ctx, 0, l.keys, 1); err != nil {
			return nil, err
		}

		before, errBefore := r.cpu()
		took, received, err := r.update(ctx, 0, l.keys, l.passes)
		after, errAfter := r.cpu()

		updates := float64(l.keys * l.passes)
		due := updates * float64(len(r.watchers))
		return sample{
			updateRate: updates / took.Seconds(),
			skipped:    100 * (due - float64(received)) / due,
			cpuUpdate:  (after - before).Seconds() * 1e6 / updates,
		}, errors.Join(err, errBefore, errAfter)
	})
}

// latestSteady updates one key every millisecond, without waiting for the watchers.
type latestSteady struct{ updates int }

func (l latestSteady) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withLatest(ctx, b, kind, 1, func(r *latestRun) (sample, error) {
		r.pace = time.Millisecond
		_, received, err := r.update(ctx, 0, 1, l.updates)
		due := float64(l.updates * len(r.watchers))
		return sample{skipped: 100 * (due - float64(received)) / due}, err
	})
}

// latestDelay updates one existing key at a time.
type latestDelay struct{ keys, updates int }

// updatePause lets the servers finish the work of one update before the next is timed.
const updatePause = 2 * time.Millisecond

func (l latestDelay) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withLatest(ctx, b, kind, l.keys, func(r *latestRun) (_ sample, err error) {
		if _, _, err := r.update(ctx, 0, l.keys, 1); err != nil {
			return nil, err
		}

		took := make([]time.Duration, l.updates)
		for i := range took {
			time.Sleep(updatePause)
			took[i], _, err = r.update(ctx, i%l.keys, 1, 1)
			if err != nil {
				return nil, err
			}
		}

		s := sample{}
		s[p50], s[p99] = percentiles(took)
		return s, nil
	})
}

// latestKeys writes each key once, and then adds a subscriber on another node than the publisher's.
type latestKeys struct{ keys int }

func (l latestKeys) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withLatest(ctx, b, kind, l.keys, func(r *latestRun) (sample, error) {
		before, errBefore := r.memoryByNode()
		filling, _, err := r.update(ctx, 0, l.keys, 1)
		after, errAfter := r.memoryByNode()
		if err := errors.Join(err, errBefore, errAfter); err != nil {
			return nil, err
		}

		s := sample{fillTime: milliseconds(filling)}
		for node := range after {
			s[nodeGrowth] = max(s[nodeGrowth], after[node]-before[node])
		}

		late := newWatcher(l.keys)
		late.expect(r.version, l.keys)
		begin, err := r.watch((r.publisherNode+1)%r.nodes, late)
		if err != nil {
			return nil, err
		}

		ctx, cancel := context.WithTimeout(ctx, drainLimit)
		defer cancel()

		end, _, err := late.await(ctx)
		s[catchUpTime] = milliseconds(end.Sub(begin))
		return s, err
	})
}

// memoryByNode returns the resident memory of each node, in MB.
func (r *latestRun) memoryByNode() ([]float64, error) {
	var sizes []float64
	for _, pid := range r.pids() {
		size, err := memoryOf([]int{pid}, "VmRSS")
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}
