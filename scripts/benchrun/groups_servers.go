package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// groupSettings configure a group of floe, and a consumer of JetStream to the same effect.
type groupSettings struct {
	receipts bool // floe answers js.Publish
	prefetch int  // unless 0, the events that one worker holds
	// givesUp ends the repeats of an event after three attempts, which are refusalDelay apart.
	givesUp bool
}

const refusalDelay = 100 * time.Millisecond

// groupServer is what differs between floe and JetStream.
type groupServer struct {
	workerNode int
	// store publishes a backlog's next events, and waits until they are on disk. It is not measured, and needs no receipts.
	store func(events [][]byte) error
	work  func(*nats.Conn, *workerPool) error
}

// withGroup starts a cluster with one group or consumer, and calls measure.
func (c natsCluster) withGroup(ctx context.Context, b *bench, kind system, settings groupSettings,
	measure func(*natsFleet, groupServer) (sample, error)) (sample, error) {
	return c.with(ctx, b, kind, []string{durableSubject}, func(f *natsFleet) (sample, error) {
		var server groupServer
		var err error
		if kind.name == natsPeer {
			server, err = declareConsumer(ctx, f, settings)
		} else {
			server, err = declareGroups(ctx, b, f, settings, durableSubject)
		}
		if err != nil {
			return nil, err
		}
		return measure(f, server)
	})
}

// startWorkers gives each worker its own connection.
func (s groupServer) startWorkers(f *natsFleet, workers int, pool *workerPool) error {
	for range workers {
		conn, err := f.connect(s.workerNode)
		if err != nil {
			return err
		}
		if err := s.work(conn, pool); err != nil {
			return err
		}
	}
	return nil
}

// declareGroups makes topics durable, and declares a group on each.
func declareGroups(ctx context.Context, b *bench, f *natsFleet, settings groupSettings, topics ...string) (groupServer, error) {
	script, groupFlags := "policy set > --durable", ""
	if settings.receipts {
		script += " --receipts"
	}
	if settings.givesUp {
		script += fmt.Sprint(" --retry ", 2*refusalDelay)
	}
	if settings.prefetch > 0 {
		groupFlags = fmt.Sprint(" --prefetch ", settings.prefetch)
	}
	for _, topic := range topics {
		script += fmt.Sprintf("\ngroup add %s %s%s", topic, groupName, groupFlags)
	}
	apply := exec.CommandContext(ctx, b.floePath, "apply", "-", "--yes", "--addr", f.servers[0].http)
	apply.Stdin = strings.NewReader(script + "\n")
	if out, err := apply.CombinedOutput(); err != nil {
		return groupServer{}, fmt.Errorf("declare the groups: %w: %s", err, out)
	}
	publisher, err := f.connect(0)
	return groupServer{
		workerNode: f.nodes - 1,
		store:      func(events [][]byte) error { return storeInTopic(publisher, events) },
		work:       func(conn *nats.Conn, pool *workerPool) error { return joinGroup(conn, durableSubject, pool) },
	}, err
}

func storeInTopic(conn *nats.Conn, events [][]byte) error {
	for _, event := range events {
		if err := conn.Publish(durableSubject, event); err != nil {
			return err
		}
	}
	return conn.FlushTimeout(waitTimeout)
}

func joinGroup(conn *nats.Conn, subject string, pool *workerPool) error {
	_, err := conn.QueueSubscribe(subject, groupName, func(m *nats.Msg) {
		if !pool.handle(m.Data) {
			_ = m.NakWithDelay(pool.nakDelay) // on a closed connection the count of good events falls short
		} else if m.Ack() == nil {
			pool.sink.count.Add(1)
		}
	})
	return err
}

// declareConsumer creates a file stream with a durable pull consumer.
func declareConsumer(ctx context.Context, f *natsFleet, settings groupSettings) (server groupServer, err error) {
	js, err := f.connectJetStream(0)
	if err != nil {
		return server, err
	}
	consumer := jetstream.ConsumerConfig{Durable: groupName, AckPolicy: jetstream.AckExplicitPolicy}
	if settings.givesUp {
		consumer.MaxDeliver = 3
	}
	err = await(ctx, f.servers[0].child, func(ctx context.Context, _ string) error { // a cluster first elects a leader
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		stream, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: durableSubject, Storage: jetstream.FileStorage})
		if err != nil {
			return err
		}
		if cluster := stream.CachedInfo().Cluster; f.nodes > 1 && cluster.Leader == js.Conn().ConnectedServerName() {
			server.workerNode = 1
		}
		_, err = stream.CreateOrUpdateConsumer(ctx, consumer)
		return err
	}, "")
	server.store = func(events [][]byte) error { return storeInStream(ctx, js, events) }
	server.work = func(conn *nats.Conn, pool *workerPool) error { return consume(ctx, conn, settings.prefetch, pool) }
	return server, err
}

// connectJetStream returns JetStream's client on a new connection to a node. It also publishes to floe.
func (f *natsFleet) connectJetStream(node int, options ...jetstream.JetStreamOpt) (jetstream.JetStream, error) {
	conn, err := f.connect(node)
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn, append(options, jetstream.WithDefaultTimeout(waitTimeout))...)
}

func storeInStream(ctx context.Context, js jetstream.JetStream, events [][]byte) error {
	last := len(events) - 1
	for _, event := range events[:last] {
		if _, err := js.PublishAsync(durableSubject, event); err != nil {
			return err
		}
	}
	_, err := js.Publish(ctx, durableSubject, events[last]) // the stream keeps their order
	return err
}

// consume runs a worker until its connection closes.
func consume(ctx context.Context, conn *nats.Conn, prefetch int, pool *workerPool) error {
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	consumer, err := js.Consumer(ctx, durableSubject, groupName)
	if err != nil {
		return err
	}
	var options []jetstream.PullConsumeOpt
	if prefetch > 0 {
		options = append(options, jetstream.PullMaxMessages(prefetch))
	}
	_, err = consumer.Consume(func(m jetstream.Msg) {
		if !pool.handle(m.Data()) {
			_ = m.NakWithDelay(pool.nakDelay) // as in joinGroup
		} else if m.Ack() == nil {
			pool.sink.count.Add(1)
		}
	}, options...)
	return err
}
