package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// natsQuiet is how long to wait after the latest event before the missing events count as lost.
const natsQuiet = 1500 * time.Millisecond

// natsInterest is the way in which a subscriber subscribes to all subjects.
type natsInterest int

const (
	literals   natsInterest = iota // a subscription to each
	wildcard                       // one subscription to allSubjects
	queueGroup                     // the same, as a member of one queue group
)

const allSubjects = "bench.>"

// natsLoad publishes on the first node at full speed, on the subjects in turn. Every subscriber is on the last node.
// Each client has its own connection.
type natsLoad struct {
	natsCluster
	publishers, subscribers int
	interest                natsInterest
	subjects, topics        int // the first subjects are topics in floe
	size, events            int // payload size in bytes; number of events per publisher
}

func (l natsLoad) run(ctx context.Context, b *bench, kind system) (sample, error) {
	subjects := make([]string, l.subjects)
	for i := range subjects {
		subjects[i] = fmt.Sprintf("bench.%d", i)
	}
	return l.with(ctx, b, kind, subjects[:l.topics], func(f *natsFleet) (sample, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		runtime.GC() // the previous run must not affect this one
		sinks := make([]*natsSink, l.subscribers)
		for i := range sinks {
			sinks[i] = &natsSink{next: make([]uint32, l.publishers)}
			if err := l.subscribe(ctx, f, subjects, sinks[i]); err != nil {
				return nil, err
			}
		}
		return l.measure(ctx, f, subjects, sinks)
	})
}

// subscribe subscribes sink to the subjects. It lifts the client's queue limit, so that only a server can lose events.
func (l natsLoad) subscribe(ctx context.Context, f *natsFleet, subjects []string, sink *natsSink) error {
	conn, err := f.connect(l.nodes - 1)
	if err != nil {
		return err
	}
	group := ""
	if l.interest == queueGroup {
		group = "bench"
	}
	if l.interest != literals {
		subjects = []string{allSubjects}
	}
	if len(subjects) == 1 {
		sub, err := conn.QueueSubscribe(subjects[0], group, sink.receive)
		if err != nil {
			return err
		}
		return errors.Join(sub.SetPendingLimits(-1, -1), conn.FlushTimeout(waitTimeout))
	}
	shared := make(chan *nats.Msg, l.publishers*l.events) // a callback would take a goroutine for each subscription
	go func() {
		for {
			select {
			case m := <-shared:
				sink.receive(m)
			case <-ctx.Done():
				return
			}
		}
	}()
	for _, subject := range subjects {
		if _, err := conn.ChanSubscribe(subject, shared); err != nil {
			return err
		}
	}
	return errors.Join(conn.FlushTimeout(waitTimeout), conn.LastError())
}

func (l natsLoad) measure(ctx context.Context, f *natsFleet, subjects []string, sinks []*natsSink) (s sample, err error) {
	conns := make([]*nats.Conn, l.publishers)
	for i := range conns {
		if conns[i], err = f.connect(0); err != nil {
			return nil, err
		}
	}
	probe := func(context.Context, string) error { return natsProbe(conns[0], subjects[len(subjects)-1], sinks) }
	if err := await(ctx, f.servers[0].child, probe, f.servers[0].nats); err != nil {
		return nil, err
	}
	before, errBefore := f.cpu()
	begin := time.Now()
	var publishers sync.WaitGroup
	errs := make([]error, len(conns))
	for i, conn := range conns {
		publishers.Go(func() { errs[i] = l.publish(ctx, conn, i, subjects) })
	}
	publishers.Wait()
	due := float64(l.events * l.publishers)
	if l.interest != queueGroup {
		due *= float64(l.subscribers)
	}
	return natsSample(ctx, f, sinks, due, begin, before, errors.Join(append(errs, errBefore)...))
}

// natsSample waits for the events that are due, and returns the sample of a run. before is the servers' CPU time at its
// beginning, and failure any error so far.
func natsSample(ctx context.Context, f *natsFleet, sinks []*natsSink, due float64, begin time.Time, before time.Duration,
	failure error) (s sample, err error) {
	errs := []error{failure}
	count, end := natsDrain(ctx, sinks, due)
	if count == 0 {
		errs = append(errs, errors.New("no event arrived"))
	}
	after, errAfter := f.cpu()
	cpu, span := (after - before).Seconds(), end.Sub(begin).Seconds()
	s = sample{delivered: count / span, cpuEvent: cpu * 1e6 / count, cores: cpu / span, loss: 100 * (due - count) / due}
	s[peak], err = memoryOf(f.pids(), "VmHWM")
	return s, errors.Join(append(errs, errAfter, err)...)
}

// publish sends payloads that begin with the publisher's number and a sequence number.
func (l natsLoad) publish(ctx context.Context, conn *nats.Conn, publisher int, subjects []string) error {
	payload := make([]byte, l.size)
	payload[0] = byte(publisher)
	for i := 0; i < l.events && ctx.Err() == nil; i++ {
		binary.LittleEndian.PutUint32(payload[1:], uint32(i))
		if err := conn.Publish(subjects[i%len(subjects)], payload); err != nil {
			return err
		}
	}
	return conn.FlushTimeout(drainLimit)
}

// natsSink counts the events that one subscriber receives, except for duplicates and events that arrive out of order.
type natsSink struct {
	next   []uint32 // the lowest sequence number that still counts, for each publisher
	count  atomic.Int64
	probed atomic.Bool
}

func (s *natsSink) receive(m *nats.Msg) {
	if len(m.Data) == 0 {
		s.probed.Store(true)
		return
	}
	if next, seq := &s.next[m.Data[0]], binary.LittleEndian.Uint32(m.Data[1:]); seq >= *next {
		*next = seq + 1
		s.count.Add(1)
	}
}

// natsProbe returns nil once every subscriber has received an empty probe event. Until then it returns an error, and
// publishes a probe for each subscriber, because a probe reaches only one member of a queue group.
func natsProbe(conn *nats.Conn, subject string, sinks []*natsSink) error {
	if !slices.ContainsFunc(sinks, func(s *natsSink) bool { return !s.probed.Load() }) {
		return nil
	}
	for range sinks {
		if err := conn.Publish(subject, nil); err != nil {
			return err
		}
	}
	err := conn.FlushTimeout(waitTimeout) // or waiting probes would delay the measured events
	return errors.Join(errors.New("a subscriber has not received the probe"), err)
}

// natsDrain waits for the expected events, and returns how many arrived and when the last one did.
func natsDrain(ctx context.Context, sinks []*natsSink, due float64) (count float64, last time.Time) {
	for last = time.Now(); ; time.Sleep(time.Millisecond) {
		var sum float64
		for _, s := range sinks {
			sum += float64(s.count.Load())
		}
		if sum > count {
			count, last = sum, time.Now()
		}
		if count == due || time.Since(last) > natsQuiet || ctx.Err() != nil {
			return count, last
		}
	}
}
