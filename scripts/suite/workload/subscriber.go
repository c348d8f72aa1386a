package workload

import (
	"fmt"
	"slices"
	"sync/atomic"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// subscriber is an Ice object that records the events it receives.
type subscriber struct {
	check.Subscriber
	server *ice.Server
	last   atomic.Int64 // time of the last arrival
	age    atomic.Int64 // latency of the last event, in nanoseconds
}

// kinds lists the kinds of subscription.
var kinds = []struct {
	name    string
	mode    proto.ProxyMode
	ordered bool
}{
	{"ordered", proto.Twoway, true},
	{"oneway", proto.Oneway, false},
	{"twoway", proto.Twoway, false},
	{"batch", proto.BatchOneway, false},
}

// subscribe creates two subscribers for each topic on each node's host: an ordered one and one of another kind.
func (e *Events) subscribe() error {
	for i, n := range e.Nodes {
		if err := e.subscribeOn(n, 1+i%(len(kinds)-1)); err != nil {
			return fmt.Errorf("subscribe through %s: %w", n.Name, err)
		}
	}
	return nil
}

func (e *Events) subscribeOn(n Node, other int) error {
	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, topic := range eventTopics {
		for _, kind := range []int{0, other} {
			if err := e.add(conn, n, topic, kind); err != nil {
				return err
			}
		}
	}
	return nil
}

func (e *Events) add(conn *ice.Conn, n Node, topic string, kind int) error {
	k := kinds[kind]
	s := &subscriber{Subscriber: check.Subscriber{Name: fmt.Sprintf("%s-%s-%s", n.Name, topic, k.name), Topic: topic,
		Node: n.Name, Ordered: k.ordered}}
	l, err := n.listen()
	if err != nil {
		return err
	}
	s.server = ice.Serve(l, func(r *proto.Request) { e.arrived(s, r) })
	e.subscribers = append(e.subscribers, s)
	proxy := proto.NewProxy(proto.Identity{Name: s.Name, Category: "suite"}, s.server.Endpoint())
	proxy.Mode = k.mode
	qos := map[string]string{"retryCount": "-1"} // never drop the subscriber
	if k.ordered {
		qos["reliability"] = "ordered"
	}
	t, err := conn.TopicProxy(n.Prefix+topic, Patience)
	if err != nil {
		return err
	}
	isOwn := func(e proto.Endpoint) bool { return e.Host == n.IceHost }
	if n.Within != nil && !slices.ContainsFunc(t.Endpoints, isOwn) { // Ice would dial these, unlike the suite's client
		return fmt.Errorf("the proxy of %s lacks the node's address %s: %v", topic, n.IceHost, t.Endpoints)
	}
	return conn.Subscribe(t.Identity, qos, proxy, Patience)
}

// arrived records one delivery, and returns the event as its payload describes it.
func (e *Events) arrived(s *subscriber, r *proto.Request) check.Publication {
	if string(r.Operation) != "event" {
		return check.Publication{} // a liveness ping from floe
	}
	now := e.Got.Now() // read the clock first, because the rest may be descheduled
	text, err := ice.ReadText(r.Encaps)
	if err != nil {
		text = "unreadable" // the check reports this as an event that was never sent
	}
	context, _ := r.Context.Lookup("cost")
	sent := parsePayload(text)
	g := check.EventDelivery{Time: now, Subscriber: s.Name, Topic: s.Topic, Context: string(context), Origin: sent.Topic,
		Publisher: sent.Publisher, Seq: sent.Seq, Cost: sent.Cost}
	s.age.Store(now - sent.Start)
	s.last.Store(now)
	e.Got.Write(g)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.newest == nil {
		e.newest = map[string]int64{}
	}
	e.newest[sent.Publisher] = max(e.newest[sent.Publisher], sent.Start)
	return sent
}
