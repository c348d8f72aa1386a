package workload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"floe/scripts/rmrapp"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// Paths is the workload whose traffic has a way around the faults. Ice publishers have the addresses of all nodes, and an
// E2 termination sends directly to two xApps by the routes that floe derives.
type Paths struct {
	Log *history.Log
	// Records takes the values of [check.PathRecord].
	Records *history.Log
	Nodes   []Node
	// NBI is the host:port of a node's listener for rtmgr's REST API.
	NBI string
	// Host is the address of the clients, except for one xApp. floe knows that xApp as Name, and it listens at NamedAddress.
	Host, Name, NamedAddress string

	subscriber *ice.Server
	publisher  proto.Identity
	apps       rmrapp.Fleet
	e2t        *rmrapp.App
	// subscribers holds the xApps of each RIC subscription.
	subscribers map[int32][]*rmrapp.App
	numbers     atomic.Uint64
}

const (
	pathTopic      = "paths"
	pathSubscriber = "paths-reader"
)

// Setup starts the receivers and subscribes them. The cluster must be healthy.
func (p *Paths) Setup(ctx context.Context) error {
	if !create(p.Log, "setup", p.Nodes[0], pathTopic) {
		return fmt.Errorf("create %s: not acknowledged", pathTopic)
	}
	if err := p.subscribe(); err != nil {
		return fmt.Errorf("subscribe to %s: %w", pathTopic, err)
	}
	return p.startRIC(ctx)
}

func (p *Paths) subscribe() error {
	l, err := net.Listen("tcp", net.JoinHostPort(p.Host, "0"))
	if err != nil {
		return err
	}
	p.subscriber = ice.ServeOrBreak(l, func(request *proto.Request) error {
		if string(request.Operation) == durableOperation {
			text, _ := ice.ReadText(request.Encaps) // an altered event counts as missing
			p.arrived(pathSubscriber, text)
		}
		return nil
	})
	conn, err := p.Nodes[0].dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(pathTopic, Patience)
	if err != nil {
		return err
	}
	publisher, err := conn.Publisher(topic.Identity, Patience)
	if err != nil {
		return err
	}
	p.publisher = publisher.Identity
	return conn.Subscribe(topic.Identity, nil, proto.NewProxy(proto.Identity{Name: pathSubscriber}, p.subscriber.Endpoint()), Patience)
}

func (p *Paths) arrived(receiver, payload string) {
	number, _ := strconv.ParseUint(payload, 10, 64) // an altered message counts as missing
	now := p.Records.Now()
	p.Records.Write(check.PathRecord{Arrived: true, Number: number, Receiver: receiver, Span: check.Span{Start: now, End: now}})
}

// Run sends until ctx is done.
func (p *Paths) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for first := range p.Nodes {
		all.Go(func() { pace(ctx, programPace, func() { p.publish(first) }) })
	}
	pace(ctx, programPace, p.indicate)
}

// publish sends one event as a new Ice client with a replicated proxy does. It tries the next node only if one turns it away.
func (p *Paths) publish(first int) {
	r := check.PathRecord{Number: p.numbers.Add(1), Receiver: pathSubscriber}
	r.Start = p.Records.Now()
	var err error
	for i := range p.Nodes {
		n := p.Nodes[(first+i)%len(p.Nodes)]
		r.Node = n.Name
		err = p.publishThrough(n, r.Number)
		turnedAway := errors.Is(err, ice.ErrNotSent) && !errors.Is(err, os.ErrDeadlineExceeded)
		if !turnedAway {
			break
		}
	}
	if err != nil {
		r.Error = err.Error()
	}
	r.End = p.Records.Now()
	p.Records.Write(r)
}

func (p *Paths) publishThrough(n Node, number uint64) error {
	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Call(ice.Request{Identity: p.publisher, Operation: durableOperation,
		Encaps: ice.Text(strconv.FormatUint(number, 10))}, Patience)
	return err
}

// Close stops the subscriber and the applications.
func (p *Paths) Close() {
	if p.subscriber != nil {
		p.subscriber.Close()
	}
	p.apps.Close()
}
