package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const groupsSuite, groupName = "groups", "workers"

func init() {
	suites[groupsSuite] = suite{
		usage:   "scripts/bench groups: durable queue groups with nats.go on both sides, compared with JetStream\n",
		rows:    groupRows,
		prepare: (*bench).prepareNATS,
	}
}

const queueMemory metric = "peak queue memory, MB" // floe_queue_memory_bytes, sampled while the backlog grows

var (
	groupRates   = &table{title: "Queue groups beside JetStream", metrics: []metric{delivered, cpuEvent, peak}}
	groupBacklog = &table{title: "A large backlog of a queue group", metrics: []metric{delivered, queueMemory, peak}}
	groupsIdle   = &table{title: "Idle queue groups", metrics: []metric{idleCPU}}
)

func groupRows(o *options) []row {
	scale := o.seconds
	if o.short {
		scale /= 20
	}
	one, two := natsCluster{nodes: 1, jetStream: true}, natsCluster{nodes: 2, jetStream: true}
	times := func(n float64) []target { return []target{{metric: delivered, ratio: true, atLeast: true, limit: n}} }
	length, stored := secondsToDuration(2*scale), int(100_000*scale)
	draining := "draining " + groupDigits(int64(stored)) + " events, "
	return []row{
		{name: "1 waiting publisher, 1 worker", table: groupRates, targets: times(1), short: true,
			runner: groupLoad{natsCluster: one, publishers: 1, workers: 1, length: length}},
		{name: "64 waiting publishers, 4 workers", table: groupRates, targets: times(4),
			runner: groupLoad{natsCluster: one, publishers: 64, workers: 4, length: length}},
		{name: draining + "1 worker", table: groupRates, targets: times(1.3), short: true,
			runner: groupLoad{natsCluster: one, workers: 1, stored: stored}},
		{name: draining + "4 workers", table: groupRates, targets: times(1.3),
			runner: groupLoad{natsCluster: one, workers: 4, stored: stored}},
		{name: draining + "1 worker on another node", table: groupRates, targets: times(1.3),
			runner: groupLoad{natsCluster: two, workers: 1, stored: stored}},
		{name: "draining " + groupDigits(int64(10*stored)) + " events, 1 worker", table: groupBacklog, floeOnly: true,
			targets: []target{{metric: queueMemory, limit: 256 << 20 / 1e6}},
			runner:  groupLoad{natsCluster: one, workers: 1, stored: 10 * stored}},
		{name: "no groups", table: groupsIdle, floeOnly: true, runner: idleGroups{0, 5 * length}},
		{name: "1,000 groups, each with a worker", table: groupsIdle, floeOnly: true, runner: idleGroups{1000, 5 * length}},
	}
}

// groupLoad has workers that acknowledge each event. Either publishers wait for the acknowledgement of each event, or the
// workers start once a backlog is stored. With two nodes, the workers are on the one that does not store the events.
type groupLoad struct {
	natsCluster
	publishers, workers int
	length              time.Duration
	stored              int
}

// groupServer is what differs between floe and JetStream.
type groupServer struct {
	workerNode int
	// publisher returns a function that publishes count events, and waits until they are acknowledged.
	publisher func(*nats.Conn) (func(count int) error, error)
	work      func(*nats.Conn, *natsSink) error
}

func (l groupLoad) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return l.with(ctx, b, kind, []string{durableSubject}, func(f *natsFleet) (sample, error) {
		declare := func() (groupServer, error) { return declareGroups(ctx, b, f, durableSubject) }
		if kind.name == natsPeer {
			declare = func() (groupServer, error) { return declareConsumer(ctx, f) }
		}
		server, err := declare()
		if err != nil {
			return nil, err
		}
		if l.stored > 0 {
			return l.drain(ctx, f, server, kind.name != natsPeer)
		}
		c := new(durableClients)
		if err := l.startWorkers(f, server, &c.sink); err != nil {
			return nil, err
		}
		for range l.publishers {
			publish, err := server.connectPublisher(f, 0)
			if err != nil {
				return nil, err
			}
			c.publishers = append(c.publishers, func() error { return publish(1) })
		}
		s, err := durableLoad{length: l.length}.measure(ctx, f, c)
		if err == nil {
			s[peak], err = memoryOf(f.pids(), "VmHWM")
		}
		return s, err
	})
}

func (s groupServer) connectPublisher(f *natsFleet, node int) (func(int) error, error) {
	conn, err := f.connect(node)
	if err != nil {
		return nil, err
	}
	return s.publisher(conn)
}

func (l groupLoad) startWorkers(f *natsFleet, server groupServer, sink *natsSink) error {
	for range l.workers {
		conn, err := f.connect(server.workerNode)
		if err == nil {
			err = server.work(conn, sink)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// drain stores the backlog, and measures from the first worker's connection until the last event.
func (l groupLoad) drain(ctx context.Context, f *natsFleet, server groupServer, isFloe bool) (sample, error) {
	const chunk = 1000
	publish, err := server.connectPublisher(f, 0)
	memory := 0.0
	for done := 0; err == nil && done < l.stored; done += chunk {
		err = publish(min(chunk, l.stored-done))
		if isFloe && err == nil && done%(10*chunk) == 0 {
			var gauges map[string]float64
			gauges, err = f.servers[0].gauges(ctx)
			memory = max(memory, gauges["floe_queue_memory_bytes"])
		}
	}
	if err != nil {
		return nil, err
	}
	before, errBefore := f.cpu()
	begin, sink := time.Now(), new(natsSink)
	if err := l.startWorkers(f, server, sink); err != nil {
		return nil, err
	}
	count, end := natsDrain(ctx, []*natsSink{sink}, float64(l.stored))
	if int(count) != l.stored {
		return nil, fmt.Errorf("%v deliveries of %d stored events", count, l.stored)
	}
	after, errAfter := f.cpu()
	s := sample{delivered: count / end.Sub(begin).Seconds(), cpuEvent: (after - before).Seconds() * 1e6 / count, queueMemory: memory / 1e6}
	s[peak], err = memoryOf(f.pids(), "VmHWM")
	return s, errors.Join(err, errBefore, errAfter)
}

// declareGroups makes topics durable, and declares a group on each.
func declareGroups(ctx context.Context, b *bench, f *natsFleet, topics ...string) (groupServer, error) {
	script := "policy set > --durable\n"
	for _, topic := range topics {
		script += fmt.Sprintf("group add %s %s\n", topic, groupName)
	}
	apply := exec.CommandContext(ctx, b.floePath, "apply", "-", "--yes", "--addr", f.servers[0].http)
	apply.Stdin = strings.NewReader(script)
	if out, err := apply.CombinedOutput(); err != nil {
		return groupServer{}, fmt.Errorf("declare the groups: %w: %s", err, out)
	}
	payload := make([]byte, durableSize)
	return groupServer{
		workerNode: f.nodes - 1,
		publisher: func(conn *nats.Conn) (func(int) error, error) {
			return func(count int) error {
				for range count {
					if err := conn.Publish(durableSubject, payload); err != nil {
						return err
					}
				}
				return conn.FlushTimeout(waitTimeout)
			}, nil
		},
		work: func(conn *nats.Conn, sink *natsSink) error { return joinGroup(conn, durableSubject, sink) },
	}, nil
}

func joinGroup(conn *nats.Conn, subject string, sink *natsSink) error {
	_, err := conn.QueueSubscribe(subject, groupName, func(m *nats.Msg) {
		if m.Ack() == nil {
			sink.count.Add(1)
		}
	})
	return err
}

// declareConsumer creates a file stream with a durable pull consumer.
func declareConsumer(ctx context.Context, f *natsFleet) (server groupServer, err error) {
	conn, err := f.connect(0)
	if err != nil {
		return server, err
	}
	js, err := jetstream.New(conn)
	if err != nil {
		return server, err
	}
	err = await(ctx, f.servers[0].child, func(ctx context.Context, _ string) error { // a cluster first elects a leader
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		stream, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: durableSubject, Storage: jetstream.FileStorage})
		if err != nil {
			return err
		}
		if cluster := stream.CachedInfo().Cluster; f.nodes > 1 && cluster.Leader == conn.ConnectedServerName() {
			server.workerNode = 1
		}
		_, err = stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: groupName, AckPolicy: jetstream.AckExplicitPolicy})
		return err
	}, "")
	payload := make([]byte, durableSize)
	server.publisher = func(conn *nats.Conn) (func(int) error, error) {
		js, err := jetstream.New(conn)
		return func(count int) error { return publishToStream(ctx, js, payload, count) }, err
	}
	server.work = func(conn *nats.Conn, sink *natsSink) error { return consume(ctx, conn, sink) }
	return server, err
}

func publishToStream(ctx context.Context, js jetstream.JetStream, payload []byte, count int) error {
	for range count - 1 {
		if _, err := js.PublishAsync(durableSubject, payload); err != nil {
			return err
		}
	}
	_, err := js.Publish(ctx, durableSubject, payload) // the stream keeps their order
	return err
}

// consume runs a worker until its connection closes.
func consume(ctx context.Context, conn *nats.Conn, sink *natsSink) error {
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	consumer, err := js.Consumer(ctx, durableSubject, groupName)
	if err != nil {
		return err
	}
	_, err = consumer.Consume(func(m jetstream.Msg) {
		if m.Ack() == nil {
			sink.count.Add(1)
		}
	})
	return err
}

// idleGroups measures a node whose groups have each delivered one event.
type idleGroups struct {
	groups int
	length time.Duration
}

func (l idleGroups) run(ctx context.Context, b *bench, kind system) (sample, error) {
	var topics []string
	for i := range l.groups {
		topics = append(topics, fmt.Sprint("idle.", i))
	}
	return natsCluster{nodes: 1}.with(ctx, b, kind, topics, func(f *natsFleet) (sample, error) {
		if _, err := declareGroups(ctx, b, f, topics...); err != nil {
			return nil, err
		}
		conn, err := f.connect(0)
		sink := new(natsSink)
		for i := 0; err == nil && i < len(topics); i++ {
			err = errors.Join(joinGroup(conn, topics[i], sink), conn.Publish(topics[i], nil))
		}
		if err != nil {
			return nil, err
		}
		if count, _ := natsDrain(ctx, []*natsSink{sink}, float64(l.groups)); int(count) != l.groups {
			return nil, fmt.Errorf("%v of %d groups got their event", count, l.groups)
		}
		time.Sleep(l.length / 2) // for the spool to record the deliveries
		before, errBefore := f.cpu()
		time.Sleep(l.length)
		after, errAfter := f.cpu()
		return sample{idleCPU: (after - before).Seconds() * 1e3 / l.length.Seconds()}, errors.Join(errBefore, errAfter)
	})
}
