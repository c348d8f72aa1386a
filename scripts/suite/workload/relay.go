package workload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/rmrapp"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	iceproto "floe/transport/ice/proto"
	"floe/transport/rmr/proto"
)

// Relay is the workload that sends RMR messages through the nodes, to the relay and to a topic. Each node's host has a
// sender, which requests its table from that node and sends by it. Meanwhile one route keeps moving to and from the topic.
type Relay struct {
	// Log is the history, and Records takes the values of [check.RelayRecord].
	Log, Records *history.Log
	Nodes        []Node
	// Host is the address of the receivers, which no fault affects.
	Host string
	// Rate is the number of messages a second from each sender, or 0 for the default.
	Rate int
	// FixedRoutes keeps the route from moving, for older releases, which lose messages then.
	FixedRoutes bool

	sink       *rmrapp.App
	subscriber *ice.Server
	senders    []*rmrapp.App
	number     atomic.Uint64
	movingID   atomic.Int32 // the subscription id of the messages of check.TypeMoving
}

const (
	relayTopic = "relay"
	relayPace  = 50 * time.Millisecond
	// movePause is the time between two moves of the route.
	movePause = 700 * time.Millisecond
)

var relayTypes = []int32{check.TypeRelayed, check.TypeToTopic, check.TypeToBoth}

// Setup starts the receivers, loads the routes and starts the senders. The cluster must be healthy.
func (w *Relay) Setup(ctx context.Context) (err error) {
	if !create(w.Log, "setup", w.Nodes[0], relayTopic) {
		return errors.New("create the topic for RMR messages: not acknowledged")
	}
	if err := w.subscribe(); err != nil {
		return fmt.Errorf("subscribe to the topic for RMR messages: %w", err)
	}

	address := net.JoinHostPort(w.Host, "0")
	w.sink, err = rmrapp.Start(rmrapp.Config{Listen: address, Control: address,
		Handle: func(_ *rmrapp.App, m *rmrapp.Received) { w.arrived(check.RelaySink, string(m.Payload)) }})
	if err != nil {
		return fmt.Errorf("start the receiver of relayed messages: %w", err)
	}
	if err := w.loadRoutes(ctx); err != nil {
		return fmt.Errorf("load the routes through the nodes: %w", err)
	}

	for _, n := range w.Nodes {
		if err := w.startSender(ctx, n); err != nil {
			return fmt.Errorf("start the sender on %s: %w", n.Name, err)
		}
	}
	return nil
}

func (w *Relay) subscribe() error {
	listener, err := net.Listen("tcp", net.JoinHostPort(w.Host, "0"))
	if err != nil {
		return err
	}
	w.subscriber = ice.Serve(listener, func(r *iceproto.Request) {
		if string(r.Operation) == "message" {
			payload, _ := ice.ReadText(r.Encaps) // a byte sequence is encoded like a string
			w.arrived(check.RelayTopic, payload)
		}
	})

	conn, err := w.Nodes[0].dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(relayTopic, Patience)
	if err != nil {
		return err
	}
	proxy := iceproto.NewProxy(iceproto.Identity{Name: relayTopic, Category: "suite"}, w.subscriber.Endpoint())
	return conn.Subscribe(topic.Identity, map[string]string{"retryCount": "-1"}, proxy, Patience)
}

func (w *Relay) loadRoutes(ctx context.Context) error {
	c := newClient(w.Nodes[0])
	defer c.Close()

	topic := "topic:" + relayTopic
	table := "newrt|start\n" +
		fmt.Sprintf("mse|%d|-1|%s\n", check.TypeRelayed, w.sink.ID()) +
		fmt.Sprintf("mse|%d|-1|%s\n", check.TypeToTopic, topic) +
		fmt.Sprintf("mse|%d|-1|%s;%s\n", check.TypeToBoth, w.sink.ID(), topic) +
		fmt.Sprintf("mse|%d|-1|%s\n", check.TypeMoving, w.sink.ID()) +
		"newrt|end|4\n"
	if _, err := c.LoadRoutes(ctx, table, nil); err != nil {
		return err
	}

	_, err := c.SetRelay(ctx, api.SetRelay{On: true, MType: new(int32(check.TypeRelayed))})
	return err
}

func (w *Relay) startSender(ctx context.Context, n Node) error {
	address := net.JoinHostPort(n.Local, "0")
	sender, err := rmrapp.Start(rmrapp.Config{Listen: address, Control: address, Within: n.Within,
		RouteManager: n.RTG, Every: time.Second, Forgiving: true})
	if err != nil {
		return err
	}
	w.senders = append(w.senders, sender)

	return sender.Wait(ctx, "a table that names the nodes", func(a *rmrapp.App) bool {
		relays := slices.Concat(a.Lookup(check.TypeRelayed, proto.NoSubID, "")...)
		hasTopic := len(a.Lookup(check.TypeToTopic, proto.NoSubID, "")) > 0
		return hasTopic && len(relays) > 0 && !slices.Contains(relays, w.sink.ID())
	})
}

// Run sends each type in turn, and moves the route, until ctx is done.
func (w *Relay) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()

	interval := paceFor(w.Rate, 1, relayPace)
	for i, n := range w.Nodes {
		all.Go(func() {
			turn := 0
			pace(ctx, interval, func() {
				w.send(n, w.senders[i], relayTypes[turn%len(relayTypes)], proto.NoSubID)
				if turn%len(relayTypes) == 0 {
					w.send(n, w.senders[i], check.TypeMoving, w.movingID.Load())
				}
				turn++
			})
		})
	}
	if !w.FixedRoutes {
		all.Go(func() { w.moveRoute(ctx) })
	}
}

// moveRoute leads the messages of check.TypeMoving to the topic and back until ctx is done. Each round has a new
// subscription id, because a node would still know the topic from the previous round's table.
func (w *Relay) moveRoute(ctx context.Context) {
	for ctx.Err() == nil {
		id := w.movingID.Add(1)
		n := w.Nodes[int(id)%len(w.Nodes)]
		w.updateRoute(ctx, n, fmt.Sprintf("mse|%d|%d|topic:%s", check.TypeMoving, id, relayTopic))
		w.updateRoute(ctx, n, fmt.Sprintf("del|%d|%d", check.TypeMoving, id))
	}
}

// updateRoute loads one record, and then pauses.
func (w *Relay) updateRoute(ctx context.Context, n Node, record string) {
	ctx, cancel := context.WithTimeout(ctx, movePause)
	defer cancel()
	c := newClient(n)
	defer c.Close()

	// The node may be down. The check accepts either route, so the outcome does not matter.
	_, _ = c.LoadRoutes(ctx, "updatert|start\n"+record+"\nupdatert|end|1\n", nil)
	<-ctx.Done()
}

func (w *Relay) send(n Node, sender *rmrapp.App, mtype, subID int32) {
	ctx, cancel := context.WithTimeout(uncancelled, Patience)
	defer cancel()

	r := check.RelayRecord{Number: w.number.Add(1), Node: n.Name, Type: mtype}
	r.Start = w.Records.Now()
	sent := sender.Send(ctx, proto.Message{Type: mtype, SubID: subID, Payload: strconv.AppendUint(nil, r.Number, 10)})
	r.End = w.Records.Now()
	if sent.Err != nil {
		r.Error = sent.Err.Error()
	}
	w.Records.Write(r)
}

func (w *Relay) arrived(receiver, payload string) {
	number, _ := strconv.ParseUint(payload, 10, 64) // the check reports 0 as a message that was never sent
	now := w.Records.Now()
	w.Records.Write(check.RelayRecord{Number: number, Receiver: receiver, Span: check.Span{Start: now, End: now}})
}

// Settle waits until complete reports that no message is missing, for at most Patience.
func (w *Relay) Settle(ctx context.Context, complete func() bool) { settle(ctx, complete) }

// Close stops the senders and the receivers.
func (w *Relay) Close() {
	for _, sender := range w.senders {
		sender.Close()
	}
	if w.sink != nil {
		w.sink.Close()
	}
	if w.subscriber != nil {
		w.subscriber.Close()
	}
}
