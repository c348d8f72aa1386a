package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The first byte of an event is 1 if workers refuse it. The next eight are the time of its publishing, or 0.
func newGroupEvent() []byte { return make([]byte, durableSize) }

// badEvents selects the events that workers refuse. The zero value selects none.
type badEvents struct {
	every int // one in this many
	limit int // unless 0, how many at most
}

// includes reports whether the event with a number, counted from 0, is bad.
func (b badEvents) includes(number int) bool {
	return b.every > 0 && number%b.every == 0 && (b.limit == 0 || number/b.every < b.limit)
}

// backlog returns events until the given number of them is good.
func (b badEvents) backlog(good int) (events [][]byte) {
	goodEvent, badEvent := newGroupEvent(), newGroupEvent()
	badEvent[0] = 1
	for good > 0 {
		if b.includes(len(events)) {
			events = append(events, badEvent)
			continue
		}
		events = append(events, goodEvent)
		good--
	}
	return events
}

// workerPool is what the workers of a run share. It is safe for concurrent use.
type workerPool struct {
	job      time.Duration // the time that a good event takes
	nakDelay time.Duration
	sink     *natsSink // counts the acknowledgements

	mu     sync.Mutex
	delays []float64 // of the good events that have a time, in µs
}

// handle does the work for an event, and reports whether it is good.
func (p *workerPool) handle(event []byte) bool {
	if event[0] == 1 {
		return false
	}
	if sent := int64(binary.LittleEndian.Uint64(event[1:])); sent != 0 {
		delay := time.Since(time.Unix(0, sent))
		p.mu.Lock()
		p.delays = append(p.delays, delay.Seconds()*1e6)
		p.mu.Unlock()
	}
	time.Sleep(p.job)
	return true
}

// await waits for a number of acknowledgements, and returns the time of the last.
func (p *workerPool) await(ctx context.Context, due int) (time.Time, error) {
	count, end := natsDrain(ctx, []*natsSink{p.sink}, float64(due))
	if int(count) != due {
		return end, fmt.Errorf("%v deliveries of %d good events", count, due)
	}
	return end, nil
}

func (p *workerPool) medianDelay() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return median(p.delays)
}

// groupPublishing has publishers that call js.Publish at full speed, and workers that acknowledge each event.
type groupPublishing struct {
	natsCluster
	connections int
	outstanding int // unless 0, one publisher calls PublishAsync with this limit instead
	workers     int
	length      time.Duration
}

func (l groupPublishing) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return l.withGroup(ctx, b, kind, groupSettings{receipts: true}, func(f *natsFleet, server groupServer) (sample, error) {
		c := new(durableClients)
		if err := server.startWorkers(f, l.workers, &workerPool{sink: &c.sink}); err != nil {
			return nil, err
		}
		addPublishers := l.addWaitingPublishers
		if l.outstanding > 0 {
			addPublishers = l.addAsyncPublisher
		}
		if err := addPublishers(ctx, f, c); err != nil {
			return nil, err
		}
		s, err := durableLoad{length: l.length}.measure(ctx, f, c)
		if err == nil {
			s[peak], err = memoryOf(f.pids(), "VmHWM")
		}
		return s, err
	})
}

func (l groupPublishing) addWaitingPublishers(ctx context.Context, f *natsFleet, c *durableClients) error {
	event := newGroupEvent()
	for range l.connections {
		js, err := f.connectJetStream(0)
		if err != nil {
			return err
		}
		c.publishers = append(c.publishers, func() error {
			_, err := js.Publish(ctx, durableSubject, event)
			return err
		})
	}
	return nil
}

// addAsyncPublisher ignores the responses, because a refused event is missing from the count of deliveries.
func (l groupPublishing) addAsyncPublisher(ctx context.Context, f *natsFleet, c *durableClients) error {
	js, err := f.connectJetStream(0, jetstream.WithPublishAsyncMaxPending(l.outstanding))
	if err != nil {
		return err
	}
	event := newGroupEvent()
	c.publishers = append(c.publishers, func() error {
		_, err := js.PublishAsync(durableSubject, event, jetstream.WithStallWait(waitTimeout))
		return err
	})
	c.settle = func() error {
		select {
		case <-js.PublishAsyncComplete():
			return nil
		case <-time.After(waitTimeout):
			return fmt.Errorf("%d events are not acknowledged", js.PublishAsyncPending())
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// groupDrain stores a backlog, and measures from the first worker's connection until the last good event. With two nodes,
// the workers are on the one that does not store the events.
type groupDrain struct {
	natsCluster
	settings      groupSettings
	workers, good int
	bad           badEvents
	job, nakDelay time.Duration
}

func (l groupDrain) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return l.withGroup(ctx, b, kind, l.settings, func(f *natsFleet, server groupServer) (sample, error) {
		for events := range slices.Chunk(l.bad.backlog(l.good), 1000) {
			if err := server.store(events); err != nil {
				return nil, err
			}
		}

		before, errBefore := f.cpu()
		begin, pool := time.Now(), &workerPool{job: l.job, nakDelay: l.nakDelay, sink: new(natsSink)}
		if err := server.startWorkers(f, l.workers, pool); err != nil {
			return nil, err
		}
		end, err := pool.await(ctx, l.good)
		if err != nil {
			return nil, err
		}
		after, errAfter := f.cpu()
		count := float64(l.good)
		s := sample{delivered: count / end.Sub(begin).Seconds(), cpuEvent: (after - before).Seconds() * 1e6 / count}
		s[peak], err = memoryOf(f.pids(), "VmHWM")
		return s, errors.Join(err, errBefore, errAfter)
	})
}

// groupRefusals has workers that refuse some events until the server gives up. It takes the rate from a drain. The delay comes
// from fresh servers under an equal, steady load, because at full speed it would measure only the length of a backlog.
type groupRefusals struct {
	natsCluster
	every, good int
	length      time.Duration
}

const (
	refusingWorkers = 4
	steadyInterval  = time.Millisecond // between two events
)

func (l groupRefusals) run(ctx context.Context, b *bench, kind system) (sample, error) {
	settings := groupSettings{receipts: true, givesUp: true}
	drain := groupDrain{natsCluster: l.natsCluster, settings: settings, workers: refusingWorkers, good: l.good,
		bad: badEvents{every: l.every}, nakDelay: refusalDelay}
	drained, err := drain.run(ctx, b, kind)
	if err != nil {
		return nil, err
	}
	return l.withGroup(ctx, b, kind, settings, func(f *natsFleet, server groupServer) (sample, error) {
		pool := &workerPool{nakDelay: refusalDelay, sink: new(natsSink)}
		if err := server.startWorkers(f, refusingWorkers, pool); err != nil {
			return nil, err
		}
		good := int(l.length / steadyInterval)
		if err := publishSteadily(ctx, f, drain.bad.backlog(good)); err != nil {
			return nil, err
		}
		_, err := pool.await(ctx, good)
		return sample{goodEvents: drained[delivered], goodDelay: pool.medianDelay()}, err
	})
}

// publishSteadily writes the time into each event, and waits for its receipt.
func publishSteadily(ctx context.Context, f *natsFleet, events [][]byte) error {
	js, err := f.connectJetStream(0)
	if err != nil {
		return err
	}
	begin := time.Now()
	for i, event := range events {
		time.Sleep(time.Until(begin.Add(time.Duration(i) * steadyInterval)))
		binary.LittleEndian.PutUint64(event[1:], uint64(time.Now().UnixNano()))
		if _, err := js.Publish(ctx, durableSubject, event); err != nil {
			return err
		}
	}
	return nil
}
