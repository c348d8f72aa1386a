package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// drainLimit is how long a server may take to deliver its backlog after the publisher has finished.
	drainLimit = 60 * time.Second
	// quietOneway is how long the servers and subscribers must be idle before missing events count as lost.
	quietOneway = 500 * time.Millisecond
	// quietBatch replaces quietOneway in batch mode. Both services delay a batch by 1 s, or longer on a busy machine.
	quietBatch = 2500 * time.Millisecond
	// serverBusyCPU is the CPU time per quietOneway above which the servers count as busy; it allows for their
	// background work. clientBusyCPU is the same threshold for subscribers, which use no CPU while they wait.
	serverBusyCPU = 25 * time.Millisecond
	clientBusyCPU = time.Millisecond
	// pollEvery is the interval between checks of the CPU times.
	pollEvery = 100 * time.Millisecond
)

// linkKind is the kind of topic link, if any, between the publishers and the subscribers.
type linkKind string

const (
	noLink     linkKind = ""
	linkInside linkKind = "link within a server"
	linkSecond linkKind = "link to a second server"
)

// load is an Ice publish/subscribe workload.
type load struct {
	publishers, subscribers int
	link                    linkKind
	mode                    string  // oneway, batch, ordered
	size                    int     // bytes of an event's body
	rate                    float64 // events per second, all publishers together; 0 means unlimited
	seconds                 float64
	count                   int    // if not 0, each publisher stops early after this many events
	transport               string // of the subscribers: tcp, ssl or ws; empty means tcp
	placement               placement
}

// publisherMode returns "batch" for a batch load and "oneway" for all others. Publishers never wait for replies, so
// their top speed depends on the connection's throughput and not on the round-trip time.
func (l load) publisherMode() string {
	if l.mode == "batch" {
		return "batch"
	}
	return "oneway"
}

func (l load) quiet() time.Duration {
	if l.mode == "batch" {
		return quietBatch
	}
	return quietOneway
}

func (l load) servers() int {
	if l.link == linkSecond {
		return 2
	}
	return 1
}

func (l load) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return l.withServers(ctx, b, kind, func(f *fleet, subscribers subscriberGroup) (sample, error) {
		return l.measure(ctx, f, subscribers)
	})
}

// withServers starts new servers and the load's subscribers, calls measure, and then stops them.
func (l load) withServers(ctx context.Context, b *bench, kind system,
	measure func(*fleet, subscriberGroup) (sample, error)) (s sample, err error) {
	kind, options, err := b.overTransport(kind, l.transport)
	if err != nil {
		return nil, err
	}

	var f *fleet
	err = l.placement.servers.pin(func() (err error) {
		f, err = b.launch(ctx, kind, l.servers())
		return err
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	to, topic, err := l.prepare(ctx, f)
	if err != nil {
		return nil, err
	}

	var subscribers subscriberGroup
	err = l.placement.clients.pin(func() (err error) {
		subscribers, err = subscribe(ctx, to, topic, l.mode, l.subscribers, options...)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, subscribers.close()) }()
	return measure(f, subscribers)
}

// prepare creates the topics and the link, if there is one. It returns the server and topic to subscribe to.
func (l load) prepare(ctx context.Context, f *fleet) (*server, string, error) {
	first, last := f.servers[0], f.servers[len(f.servers)-1]
	if _, err := admin(ctx, first, "done", waitTimeout, "create", "from"); err != nil || l.link == noLink {
		return first, "from", err
	}
	if _, err := admin(ctx, last, "done", waitTimeout, "create", "to"); err != nil {
		return nil, "", err
	}
	proxy, err := topicProxy(ctx, last, "to")
	if err != nil {
		return nil, "", err
	}
	_, err = admin(ctx, first, "done", waitTimeout, "link", "from", proxy, "0")
	return last, "to", err
}

// measure publishes, waits until no more events are in flight, and returns the run's sample.
func (l load) measure(ctx context.Context, f *fleet, subscribers subscriberGroup) (sample, error) {
	before, err := f.cpu()
	if err != nil {
		return nil, err
	}
	var out publishResult
	err = l.placement.clients.pin(func() (err error) {
		out, err = publish(ctx, f.servers[0], "from", l)
		return err
	})
	if err != nil {
		return nil, err
	}
	return l.finish(ctx, f, subscribers, out, before)
}

// finish is the part of measure that follows publishing. before is the servers' CPU time at the start of the run.
func (l load) finish(ctx context.Context, f *fleet, subscribers subscriberGroup,
	out publishResult, before time.Duration) (sample, error) {
	after, err := l.drain(ctx, f, subscribers, out.events)
	if err != nil {
		return nil, err
	}
	top, err := memoryOf(f.pids(), "VmHWM")
	if err != nil {
		return nil, err
	}
	got, err := subscribers.summaries(ctx)
	if err != nil {
		return nil, err
	}
	s := eventSample(out, got, after-before)
	s[peak] = top
	return s, nil
}

// drain waits until every subscriber has received all events, and returns the servers' CPU time. Some events may be
// lost, so it also ends when the servers and subscribers have been idle for a while.
func (l load) drain(ctx context.Context, f *fleet, subscribers subscriberGroup, events float64) (time.Duration, error) {
	for _, c := range subscribers {
		if _, err := fmt.Fprintf(c.stdin, "await %.0f\n", events); err != nil {
			return 0, c.errorWithOutput(err.Error())
		}
	}
	waiting := subscribers
	limit := time.Now().Add(drainLimit)
	busy := serverBusyCPU * l.quiet() / quietOneway
	var server, client time.Duration
	since := time.Now()
	for len(waiting) > 0 {
		s, errS := cpuTime(f.pids())
		c, errC := cpuTime(subscribers.pids())
		if err := errors.Join(errS, errC); err != nil {
			return 0, err
		}
		if s-server > busy || c-client > clientBusyCPU {
			server, client, since = s, c, time.Now()
		}
		if time.Since(since) >= l.quiet() {
			return f.cpu()
		}
		if time.Now().After(limit) {
			return 0, fmt.Errorf("events are still arriving %v after the last was published", drainLimit)
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case line, ok := <-waiting[0].lines:
			if !ok {
				return 0, waiting[0].errorWithOutput("exited during the run")
			}
			if line == "received" {
				waiting = waiting[1:]
			}
		case <-time.After(pollEvery):
		}
	}
	return f.cpu()
}

// eventSample computes a run's sample from the publishers' result, the subscribers' summaries and the servers' CPU
// time. A run lasts from the first event to the last, but at least as long as publishing took. Otherwise a server that
// lost all but the first few events would appear to be the fastest.
func eventSample(out publishResult, got []subscriberSummary, cpu time.Duration) sample {
	var count, slowest float64
	span := out.seconds
	var middles []float64
	for _, r := range got {
		count += r.count - r.dup
		span = max(span, r.seconds)
		slowest = max(slowest, r.p99)
		middles = append(middles, r.p50)
	}
	due := out.events * float64(len(got))
	s := sample{loss: 0}
	if due > 0 {
		s[loss] = 100 * (due - count) / due
	}
	if count == 0 || span == 0 {
		return s
	}
	s[delivered] = count / span
	s[cpuEvent] = cpu.Seconds() * 1e6 / count
	s[cores] = cpu.Seconds() / span
	s[p50] = median(middles) / 1e3
	s[p99] = slowest / 1e3
	return s
}
