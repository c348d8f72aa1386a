package client

import (
	"context"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// registryOf returns a registry that locates everything at target.
func registryOf(t *testing.T, target *server) *server {
	return newServer(t, returns(proxyTo(proto.Twoway, target.endpoint())))
}

// locatedBy returns a configuration whose locator tries the registries in order.
func locatedBy(registries ...*server) Config {
	config := Config{Selection: Selection{Ordered: true}, Locator: proxyTo(proto.Twoway)}
	for _, r := range registries {
		config.Locator.Endpoints = append(config.Locator.Endpoints, r.endpoint())
	}
	return config
}

func TestSubscriberOutlivesTheRegistryThatHasItsQuery(t *testing.T) {
	uncached := []topics.Setting{{Key: "locatorCacheTimeout", Value: "0"}, {Key: "connectionCached", Value: "0"}}
	for name, tt := range map[string]struct {
		killed bool
		qos    []topics.Setting
	}{
		"killed":                          {killed: true},
		"frozen":                          {},
		"frozen, a lookup for each event": {qos: uncached},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			target := newServer(t)
			master, slave := newServer(t, freezes), registryOf(t, target)
			st := newFixture(t, locatedBy(master, slave), delivery.Config{})
			st.group.subscribe("s", indirect("adapter"), tt.qos...)
			st.publish(names(5)...)
			time.Sleep(2 * time.Second)
			if tt.killed {
				master.stop()
			}

			time.Sleep(3 * time.Minute)
			wantEqual(t, st.group.subscribed("s"), true)
			wantEqual(t, len(target.executedEvents()), 5)
			wantEqual(t, len(st.Findings()), 0)
		})
	}
}

func TestOnlyAnUnansweredQueryOfASubscriberReplacesItsConnection(t *testing.T) {
	for name, tt := range map[string]struct {
		wait        waitPolicy
		hasEvents   bool
		connections int
	}{
		"a subscriber's query":                 {wait: keepWaiting, connections: 2},
		"a link's query":                       {wait: failFast, connections: 1},
		"the connection also has a subscriber": {wait: keepWaiting, hasEvents: true, connections: 1},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			registry := newServer(t, once("findAdapterById", holdReply))
			st := newFixture(t, locatedBy(registry), delivery.Config{})
			if tt.hasEvents {
				st.group.subscribe("s", proxyTo(proto.Twoway, registry.endpoint()))
				st.publish("a")
			}

			for range 2 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				st.client.locator.query(ctx, new(indirect("adapter")), tt.wait)
				cancel()
			}
			registry.set(func(s *server) { wantEqual(t, s.accepted, tt.connections) })

			time.Sleep(3 * time.Minute)
			wantEqual(t, len(st.client.connections()), 0)
		})
	}
}

func TestSubscriberWaitsForTheOnlyRegistryAndItsAnswerDecides(t *testing.T) {
	for name, tt := range map[string]struct {
		answer func(*server)
		kept   bool
	}{
		"running":        {answer: always(replyOK), kept: true},
		"not registered": {answer: always(replyUserException)},
		"inactive":       {answer: returns(proto.Proxy{})},
		"dead":           {answer: returns(proxyTo(proto.Twoway, proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: 1}))},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			target := newServer(t)
			registry := registryOf(t, target)
			registry.set(always(crash))
			st := newFixture(t, locatedBy(registry), delivery.Config{})
			st.group.subscribe("s", indirect("adapter"))
			st.publish("a")
			time.Sleep(5 * time.Minute)
			wantEqual(t, st.group.subscribed("s"), true)
			if got := st.Problems(); len(got) != 1 || !strings.Contains(got[0], "start a registry") {
				t.Errorf("problems: %q", got)
			}

			registry.set(func(s *server) {
				always(replyOK)(s)
				tt.answer(s)
			})
			time.Sleep(10 * time.Second)
			wantEqual(t, st.group.subscribed("s"), tt.kept)
			wantEqual(t, len(target.executedEvents()) == 1, tt.kept)
			wantEqual(t, len(st.Problems()), 0)
		})
	}
}

func TestSubscriberAtACachedAddressNeedsNoRegistry(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		target := newServer(t)
		registry := registryOf(t, target)
		st := newFixture(t, locatedBy(registry), delivery.Config{})
		st.group.subscribe("s", indirect("adapter"))
		for _, name := range []string{"a", "b"} {
			st.publish(name)
			time.Sleep(2 * time.Minute)
			registry.stop()
		}
		wantEqual(t, target.executedEvents(), []string{"a", "b"})
		wantEqual(t, len(st.Findings()), 0)
	})
}

func TestPingWithoutARegistryFindsTheSubscriberUnreachable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClient(t, locatedBy(newServer(t, always(crash))))
		f := c.Ping(t.Context(), proto.AppendProxy(nil, new(indirect("adapter")), proto.Encoding11))
		if f == nil || f.Class != delivery.Unreachable {
			t.Errorf("got %+v, want the class Unreachable", f)
		}
	})
}

func TestWellKnownSubscriberIsLocatedAgainOnceItsServerLacksIt(t *testing.T) {
	for name, tt := range map[string]struct {
		durable bool
		want    []string
	}{
		"durable":  {durable: true, want: []string{"second", "third"}},
		"ordinary": {want: []string{"third"}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			old, next := newServer(t), newServer(t)
			registry := registryOf(t, old)
			var st *fixture
			if tt.durable {
				st = newDurable(t, locatedBy(registry))
			} else {
				st = newFixture(t, locatedBy(registry), delivery.Config{})
			}
			st.group.subscribe("s", proxyTo(proto.Twoway), retry("-1"))
			st.publish("first")
			time.Sleep(time.Second)

			old.set(always(replyObjectNotExist))
			registry.set(returns(proxyTo(proto.Twoway, next.endpoint())))
			st.publish("second")
			time.Sleep(time.Second)
			wantEqual(t, st.group.subscribed("s"), tt.durable)

			if !tt.durable {
				st.group.subscribe("s", proxyTo(proto.Twoway))
			}
			st.publish("third")
			time.Sleep(time.Second)
			wantEqual(t, next.executedEvents(), tt.want)
		})
	}
}

func TestWellKnownSubscriberThatThrowsObjectNotExistGetsNoEventTwice(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		target := newServer(t, func(s *server) {
			s.decide = func(r *proto.Request) action {
				if string(r.Operation) != "e0" {
					return replyOK
				}
				time.Sleep(time.Millisecond) // the reply ends the subscription, so all events must be in flight by then
				return replyObjectNotExist
			}
		})
		st := newFixture(t, locatedBy(registryOf(t, target)), delivery.Config{ReapEvery: time.Second})
		st.group.subscribe("s", proxyTo(proto.Twoway), retry("-1"))
		st.publish(names(twowayWindow)...)
		time.Sleep(10 * time.Second)
		wantEqual(t, target.executedEvents(), names(twowayWindow))
	})
}

func TestOnlyAMissingWellKnownObjectEndsItsCacheEntry(t *testing.T) {
	for name, tt := range map[string]struct {
		adapter string
		reply   action
		kept    bool
	}{
		"missing":               {reply: replyObjectNotExist},
		"another exception":     {reply: replyUnknown, kept: true},
		"missing at an adapter": {adapter: "shared", reply: replyObjectNotExist, kept: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			st := newFixture(t, locatedBy(registryOf(t, newServer(t, always(tt.reply)))), delivery.Config{})
			p := indirect(tt.adapter)
			st.group.subscribe("s", p)
			st.publish("a")
			time.Sleep(time.Second)

			_, found := st.client.locator.cached(locatorKey(&p), -1)
			wantEqual(t, found, tt.kept)
		})
	}
}
