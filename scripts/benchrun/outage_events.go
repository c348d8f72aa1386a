package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"floe/scripts/suite/ice"
	"floe/scripts/suite/lab"
	"floe/transport/ice/proto"
)

const (
	// eventInterval is the time between two events.
	eventInterval = 10 * time.Millisecond
	// callLimit is how long a publish call may take before the publisher reconnects.
	callLimit = 5 * time.Second
	// arrivalLimit is how long to wait for the last events after the publisher stops.
	arrivalLimit = 5 * time.Second
)

// eventFlow is the event traffic of an outage run: one twoway publisher, and one subscriber on each healthy node.
type eventFlow struct {
	node    *lab.Node
	port    int
	servers []*ice.Server
	stop    context.CancelFunc
	done    sync.WaitGroup

	mu      sync.Mutex
	next    int
	from    int // the first event that counts; earlier ones may predate the subscriptions
	acked   map[int]bool
	arrived []map[int]bool // one for each subscriber
	last    []time.Time
	gap     time.Duration // the longest time for which a subscriber received no event
}

// eventCounts is the outcome of the published events.
type eventCounts struct {
	acked, refused, lost int
	gap                  time.Duration
}

const eventTopic = "events"

// startEvents starts the subscribers and the publisher, and waits until events arrive.
func (c *outageCluster) startEvents(ctx context.Context, healthy []*lab.Node) (*eventFlow, error) {
	f := &eventFlow{node: healthy[0], port: c.service.publishPort, acked: map[int]bool{}, stop: func() {}}
	if err := c.createTopic(ctx, healthy[0], eventTopic); err != nil {
		return nil, fmt.Errorf("create %s: %w", eventTopic, err)
	}
	publisher := proto.Identity{}
	for i, n := range healthy {
		identity, err := f.subscribe(n, i)
		if err != nil {
			f.close()
			return nil, fmt.Errorf("subscribe on %s: %w", n.Name, err)
		}
		publisher = identity
	}
	ctx, f.stop = context.WithCancel(ctx)
	f.done.Go(func() { f.publish(ctx, publisher) })
	for begun := time.Now(); !f.beginCounting(); {
		if time.Since(begun) > healthyTimeout || sleep(ctx, eventInterval) != nil {
			f.close()
			return nil, errors.New("events do not reach every subscriber")
		}
	}
	return f, nil
}

func dialIce(n *lab.Node, port int) (conn *ice.Conn, err error) {
	err = n.Within(func() (err error) {
		conn, err = ice.Dial(net.JoinHostPort(n.Host, strconv.Itoa(port)), callLimit)
		return err
	})
	return conn, err
}

// subscribe starts subscriber i in node n's namespace, and returns the identity of the topic's publisher object.
func (f *eventFlow) subscribe(n *lab.Node, i int) (proto.Identity, error) {
	listener, err := n.Listen()
	if err != nil {
		return proto.Identity{}, err
	}
	server := ice.Serve(listener, func(r *proto.Request) { f.receive(i, r) })
	f.servers, f.arrived, f.last = append(f.servers, server), append(f.arrived, map[int]bool{}), append(f.last, time.Time{})
	conn, err := dialIce(n, lab.IcePort)
	if err != nil {
		return proto.Identity{}, err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(eventTopic, callLimit)
	if err != nil {
		return proto.Identity{}, err
	}
	object, err := conn.Publisher(topic.Identity, callLimit)
	if err != nil {
		return proto.Identity{}, err
	}
	proxy := proto.NewProxy(proto.Identity{Name: n.Name, Category: "outage"}, server.Endpoint())
	return object.Identity, conn.Subscribe(topic.Identity, map[string]string{"retryCount": "-1"}, proxy, callLimit)
}

func (f *eventFlow) receive(i int, r *proto.Request) {
	now := time.Now()
	text, err := ice.ReadText(r.Encaps)
	number, err2 := strconv.Atoi(text)
	if err != nil || err2 != nil {
		return // not an event, but a ping from the service
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.arrived[i]) > 0 {
		f.gap = max(f.gap, now.Sub(f.last[i]))
	}
	f.last[i] = now
	f.arrived[i][number] = true
}

// publish publishes numbered events until ctx is done.
func (f *eventFlow) publish(ctx context.Context, to proto.Identity) {
	var conn *ice.Conn
	for sleep(ctx, eventInterval) == nil {
		if conn == nil {
			conn, _ = dialIce(f.node, f.port) // the next iteration retries a failed dial
		}
		f.mu.Lock()
		f.next++
		number := f.next
		f.mu.Unlock()
		if conn == nil {
			continue
		}
		_, err := conn.Call(ice.Request{Identity: to, Operation: "event", Encaps: ice.Text(strconv.Itoa(number))}, callLimit)
		f.mu.Lock()
		f.acked[number] = err == nil
		f.mu.Unlock()
		if err != nil {
			conn.Close()
			conn = nil
		}
	}
	if conn != nil {
		conn.Close()
	}
}

// beginCounting starts the measurement if every subscriber has received some events, and reports whether it did.
func (f *eventFlow) beginCounting() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, a := range f.arrived {
		if len(a) < 20 {
			return false
		}
	}
	f.gap, f.from = 0, f.next+1
	return true
}

// finish stops the publisher, waits up to arrivalLimit for the events in flight, and returns the counts.
func (f *eventFlow) finish(ctx context.Context) *eventCounts {
	f.stop()
	f.done.Wait()
	begun := time.Now()
	for {
		got := f.count()
		if got.lost == 0 || time.Since(begun) > arrivalLimit || sleep(ctx, eventInterval) != nil {
			return got
		}
	}
}

func (f *eventFlow) count() *eventCounts {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := &eventCounts{refused: f.next - f.from + 1, gap: f.gap}
	for number, acked := range f.acked {
		if !acked || number < f.from {
			continue
		}
		out.acked++
		for i := range f.arrived {
			if !f.arrived[i][number] {
				out.lost++
			}
		}
	}
	out.refused -= out.acked
	for _, last := range f.last { // the run may have finished during a gap
		out.gap = max(out.gap, time.Since(last)-arrivalLimit)
	}
	return out
}

func (f *eventFlow) close() {
	f.stop()
	f.done.Wait()
	for _, s := range f.servers {
		s.Close()
	}
}
