package client

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/peers"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// retrieve calls retrieve on a topic manager and returns the topic's proxy.
func retrieve(t *testing.T, c *Client, manager, topic string) proto.Proxy {
	t.Helper()
	m, err := proto.ParseProxy(manager)
	if err != nil {
		t.Fatal(err)
	}
	r, err := c.Call(t.Context(), &m, "retrieve", proto.ModeIdempotent, nil, stringParams(topic))
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxyResult(&r)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func operations(events []peers.Event) []string {
	list := make([]string, len(events))
	for i, e := range events {
		list[i] = e.Op
	}
	return list
}

// The link recovers by itself when a real IceStorm is killed and restarted on the same ports.
func TestLinkToARealIceStorm(t *testing.T) {
	data := t.TempDir()
	storm := peers.IceStorm(t, "--dir", data)
	sub := peers.Subscribe(t, storm.Service, peers.CPP, "b", "--create", "--any", "--mode", "oneway", "--identity", "s1")
	st := newFixture(t, Config{}, delivery.Config{})
	topic := retrieve(t, st.client, storm.Manager, "b")
	st.group.linkTo(topics.Remote{Identity: topics.Identity(topic.Identity), Proxy: proto.AppendProxy(nil, &topic, proto.Encoding11)})
	const n = 3000
	st.publish(names(n)...)
	if got := operations(sub.WaitEvents(n)); !slices.Equal(got, names(n)) {
		t.Errorf("got %d events, not those published in order", len(got))
	}
	eventually(t, "all are answered", func() bool { return st.receiver().Delivered == n })
	sub.Stop()
	storm.Kill()
	st.publish("while-down")
	back := peers.IceStorm(t, append(storm.SamePorts(), "--dir", data)...)
	sub = peers.Subscribe(t, back.Service, peers.CPP, "b", "--any", "--identity", "s2")
	st.publish("after")
	eventually(t, "the event arrives", func() bool { return slices.Contains(operations(sub.Events()), "after") })
	eventually(t, "the forward request has its reply", func() bool { return st.receiver().State == "idle" })
	if r := st.receiver(); r.Lost() > 1 {
		t.Errorf("got %+v", r)
	}
}

// The C++ subscribers also subscribe to a real IceStorm, but only so that they start and report their endpoints.
func TestDeliveryToCPPSubscribersInEachMode(t *testing.T) {
	storm := peers.IceStorm(t)
	modes := map[string]proto.ProxyMode{"oneway": proto.Oneway, "batch": proto.BatchOneway, "twoway": proto.Twoway}
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			sub := peers.Subscribe(t, storm.Service, peers.CPP, name, "--create", "--any", "--identity", name)
			p, err := proto.ParseProxy(name + ":" + sub.Endpoints)
			if err != nil {
				t.Fatal(err)
			}
			p.Mode = mode
			st := newFixture(t, Config{}, delivery.Config{})
			st.group.subscribe(name, p)
			st.publish(names(200)...)
			wantEqual(t, operations(sub.WaitEvents(200)), names(200), anyOrder(mode))
			eventually(t, "all are counted", func() bool { return st.delivered() == 200 })
		})
	}
}

// anyOrder ignores the order for a twoway subscriber, which may process events on several threads.
func anyOrder(mode proto.ProxyMode) cmp.Option {
	if mode != proto.Twoway {
		return cmp.Options{}
	}
	return cmp.Transformer("sorted", func(list []string) string { return fmt.Sprint(slices.Sorted(slices.Values(list))) })
}

// The client finds a subscriber through a real IceGrid registry, also after the subscriber has moved to another port.
func TestSubscriberIsResolvedThroughRealIceGrid(t *testing.T) {
	registry, storm := peers.IceGridRegistry(t), peers.IceStorm(t)
	locator, err := proto.ParseProxy(registry.Locator)
	if err != nil {
		t.Fatal(err)
	}
	storm.Properties = append(storm.Properties, "--Ice.Default.Locator="+registry.Locator)
	subscribe := func(topic string) *peers.Subscriber {
		return peers.Subscribe(t, storm.Service, peers.CPP, topic, "--create", "--any", "--identity", "s1", "--adapter", "subs")
	}
	sub := subscribe("first")
	st := newFixture(t, Config{Locator: locator}, delivery.Config{})
	p := proto.Proxy{Identity: proto.Identity{Name: "s1"}, Protocol: proto.Protocol10, Encoding: proto.Encoding11, AdapterID: "subs"}
	st.group.subscribe("s1", p, retry("-1"))
	st.publish("a")
	sub.WaitEvents(1)
	sub.Stop()
	sub = subscribe("second")
	st.publish("b")
	if got := operations(sub.WaitEvents(1)); !slices.Contains(got, "b") {
		t.Errorf("got %v", got)
	}
}
