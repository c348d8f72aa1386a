package workload

import (
	"fmt"
	"slices"
	"sync/atomic"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// subscriber records the events of one subscription. Several may share a server.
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

// subscribe starts two programs on each node's host, which subscribe to every topic: an ordered one and one of another
// kind.
func (e *Events) subscribe() error {
	for i, n := range e.Nodes {
		for _, kind := range []int{0, 1 + i%(len(kinds)-1)} {
			if err := e.subscribeOn(n, kind); err != nil {
				return fmt.Errorf("subscribe through %s: %w", n.Name, err)
			}
		}
	}
	return nil
}

// facetOf returns the facet by which a program knows the topic of an event. An ordered one has none on the first and the
// last topic, and so the same proxy on both. No link leads to the first or from it to the last, so an event's origin
// tells them apart.
func facetOf(topic string, ordered bool) string {
	if ordered && topic != eventTopics[1] {
		return ""
	}
	return topic
}

// topicOf returns the topic through which a request came; see facetOf.
func topicOf(r *proto.Request) string {
	if r.Facet != "" {
		return r.Facet
	}
	if text, _ := ice.ReadText(r.Encaps); parsePayload(text).Topic == eventTopics[0] { // arrived notes an unreadable one
		return eventTopics[0]
	}
	return eventTopics[2]
}

// subscribeOn starts a program that has one identity and one port for all topics, as most Ice programs do.
func (e *Events) subscribeOn(n Node, kind int) error {
	k := kinds[kind]
	l, err := n.listen()
	if err != nil {
		return err
	}
	identity := proto.Identity{Name: n.Name + "-" + k.name, Category: "suite"}
	byTopic := map[string]*subscriber{}
	for _, topic := range eventTopics {
		byTopic[topic] = &subscriber{Subscriber: check.Subscriber{Name: fmt.Sprintf("%s-%s-%s", n.Name, topic, k.name),
			Identity: identity.Name, Topic: topic, Node: n.Name, Ordered: k.ordered}}
	}
	server := ice.Serve(l, func(r *proto.Request) {
		if s := byTopic[topicOf(r)]; s != nil { // an event with an altered facet counts as lost
			e.arrived(s, r)
		}
	})
	for _, topic := range eventTopics {
		byTopic[topic].server = server
		e.subscribers = append(e.subscribers, byTopic[topic])
	}

	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	qos := map[string]string{"retryCount": "-1"} // never drop the subscriber
	if k.ordered {
		qos["reliability"] = "ordered"
	}
	for _, topic := range eventTopics {
		proxy := proto.NewProxy(identity, server.Endpoint())
		proxy.Mode = k.mode
		proxy.Facet = facetOf(topic, k.ordered)
		if err := subscribeTo(conn, n, topic, qos, proxy); err != nil {
			return err
		}
	}
	return nil
}

func subscribeTo(conn *ice.Conn, n Node, topic string, qos map[string]string, proxy proto.Proxy) error {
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
