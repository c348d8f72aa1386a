package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

const (
	diskSyncs metric = "the disk's own syncs/s" // of one process that appends an event and syncs it
	elections metric = "elections"

	durableSubject = "durable"
	durableSize    = 256
)

var durableRates = &table{title: "Durable topics beside JetStream", metrics: []metric{delivered, diskSyncs, cpuEvent, elections}}

func durableRows(seconds float64) []row {
	one := func(nodes, publishers int, goal target) row {
		cluster := natsCluster{nodes: nodes, jetStream: true}
		return row{name: fmt.Sprintf("durable, %s, %s, %s", cluster, counted(publishers, "waiting publisher"), sizeText(durableSize)),
			table: durableRates, targets: []target{goal}, floeOnly: nodes > 1,
			runner: durableLoad{cluster, publishers, secondsToDuration(seconds * float64(1+nodes))}}
	}
	times := func(n float64) target { return target{metric: delivered, ratio: true, atLeast: true, limit: n} }
	return []row{one(1, 1, times(1)), one(1, 64, times(3)), one(3, 64, target{metric: elections})}
}

// durableLoad publishes on the first node, which leads. Each publisher has a connection, and waits for the
// acknowledgement of each event. One subscriber acknowledges each delivery. floe's clients use Ice.
type durableLoad struct {
	natsCluster
	publishers int
	length     time.Duration
}

// durableClients are the clients of one side. They are closed when their context is done.
type durableClients struct {
	publishers []func() error
	// settle, if not nil, waits for the acknowledgements that the publishers have not awaited.
	settle func() error
	sink   natsSink
	// term, if not nil, returns the Raft term.
	term func() (uint64, error)
}

func (l durableLoad) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return l.with(ctx, b, kind, []string{durableSubject}, func(f *natsFleet) (sample, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		c, connect := &durableClients{}, l.connectFloe
		if kind.name == natsPeer {
			connect = l.connectJetStream
		}
		if err := connect(ctx, f, c); err != nil {
			return nil, err
		}
		if l.nodes == 1 {
			return l.measure(ctx, f, c)
		}
		before, errBefore := c.term()
		s, err := l.measure(ctx, f, c)
		after, errAfter := c.term()
		s[elections] = float64(after - before)
		return s, errors.Join(err, errBefore, errAfter)
	})
}

func (l durableLoad) measure(ctx context.Context, f *natsFleet, c *durableClients) (sample, error) {
	syncs, errSyncs := syncRate(f.dir, l.length/8)
	before, errBefore := f.cpu()
	var acknowledged atomic.Int64
	var all sync.WaitGroup
	begin, errs := time.Now(), make([]error, len(c.publishers))
	for i, publish := range c.publishers {
		all.Go(func() {
			for errs[i] == nil && ctx.Err() == nil && time.Since(begin) < l.length {
				errs[i] = publish()
				acknowledged.Add(1)
			}
		})
	}
	all.Wait()
	if c.settle != nil {
		errs = append(errs, c.settle())
	}
	due := float64(acknowledged.Load())
	count, end := natsDrain(ctx, []*natsSink{&c.sink}, due)
	if count != due {
		errs = append(errs, fmt.Errorf("%v deliveries of %v acknowledged events", count, due))
	}
	after, errAfter := f.cpu()
	return sample{delivered: count / end.Sub(begin).Seconds(), diskSyncs: syncs, cpuEvent: (after - before).Seconds() * 1e6 / count},
		errors.Join(append(errs, errSyncs, errBefore, errAfter)...)
}

// syncRate measures diskSyncs in a directory.
func syncRate(dir string, length time.Duration) (float64, error) {
	file, err := os.CreateTemp(dir, "syncs")
	if err != nil {
		return 0, err
	}
	defer file.Close()
	begin, count := time.Now(), 0.0
	for ; err == nil && time.Since(begin) < length; count++ {
		_, err = file.Write(make([]byte, durableSize))
		err = errors.Join(err, file.Sync())
	}
	return count / time.Since(begin).Seconds(), err
}

func (l durableLoad) connectJetStream(ctx context.Context, f *natsFleet, c *durableClients) error {
	var js jetstream.JetStream
	payload := make([]byte, durableSize)
	for i := range l.publishers + 1 { // the last connection is the consumer's
		conn, err := f.connect(0)
		if err == nil {
			js, err = jetstream.New(conn)
		}
		if err != nil {
			return err
		}
		if own := js; i < l.publishers {
			c.publishers = append(c.publishers, func() error {
				_, err := own.Publish(ctx, durableSubject, payload)
				return err
			})
		}
	}
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: durableSubject, Storage: jetstream.FileStorage})
	if err != nil {
		return err
	}
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "sink", AckPolicy: jetstream.AckExplicitPolicy})
	if err != nil {
		return err
	}
	consuming, err := consumer.Consume(func(m jetstream.Msg) {
		if m.Ack() == nil {
			c.sink.count.Add(1)
		}
	})
	if err == nil {
		context.AfterFunc(ctx, consuming.Stop)
	}
	return err
}

func (l durableLoad) connectFloe(ctx context.Context, f *natsFleet, c *durableClients) error {
	node := f.servers[0]
	admin := client.New(client.Config{Addresses: []string{node.http}, Timeout: waitTimeout})
	context.AfterFunc(ctx, admin.Close)
	c.term = func() (uint64, error) {
		status, err := admin.Status(ctx)
		return status.Term, err
	}
	if _, err := admin.SetPolicy(ctx, api.Policy{Pattern: durableSubject, Durable: true}); err != nil {
		return err
	}
	request := ice.Request{Operation: "event", Encaps: ice.Text(string(make([]byte, durableSize)))}
	for i := range l.publishers {
		conn, err := ice.Dial(node.ice, waitTimeout)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, conn.Close)
		if i == 0 {
			if request.Identity, err = c.subscribe(ctx, conn); err != nil {
				return err
			}
		}
		c.publishers = append(c.publishers, func() error {
			_, err := conn.Call(request, waitTimeout)
			return err
		})
	}
	return nil
}

// subscribe adds a twoway subscriber, and returns the identity of the topic's publisher object.
func (c *durableClients) subscribe(ctx context.Context, conn *ice.Conn) (proto.Identity, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return proto.Identity{}, err
	}
	server := ice.Serve(listener, func(*proto.Request) { c.sink.count.Add(1) })
	context.AfterFunc(ctx, server.Close)
	topic, err := conn.TopicProxy(durableSubject, waitTimeout)
	if err != nil {
		return proto.Identity{}, err
	}
	object, err := conn.Publisher(topic.Identity, waitTimeout)
	proxy := proto.NewProxy(proto.Identity{Name: "sink"}, server.Endpoint())
	return object.Identity, errors.Join(err, conn.Subscribe(topic.Identity, nil, proxy, waitTimeout))
}
