package client

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// gridLink is a link through a locator. It has delivered the event "first" to old, and its connections have closed since.
type gridLink struct {
	*fixture
	registry  *server
	old, next *topicServer
}

func indirect(adapter string) proto.Proxy {
	p := proxyTo(proto.Twoway)
	p.AdapterID = adapter
	return p
}

// returns makes p the result of every call.
func returns(p proto.Proxy) func(*server) {
	return func(s *server) { s.result = func(*proto.Request) []byte { return proxyEncaps(p) } }
}

func remoteAt(p proto.Proxy) topics.Remote {
	return topics.Remote{Identity: otherCluster.Identity, Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)}
}

func (s *fixture) linked() bool { return len(s.group.View().Graph.Topic("a").Links) > 0 }

func newGridLink(t *testing.T) *gridLink {
	g := &gridLink{registry: newServer(t), old: asTopic(newServer(t)), next: asTopic(newServer(t))}
	g.old.set(returns(indirect("publish")))
	g.next.set(returns(indirect("publish")))
	g.register(g.old)

	config := Config{Locator: proxyTo(proto.Twoway, g.registry.endpoint()), DiscardInterval: time.Minute}
	g.fixture = newFixture(t, config, delivery.Config{Interval: time.Minute, MaxDelay: time.Second, ReapEvery: time.Second})
	g.group.linkTo(remoteAt(indirect("manager")))
	g.publish("first")
	time.Sleep(2 * time.Minute)
	return g
}

func (g *gridLink) register(s *topicServer) {
	g.registry.set(returns(proxyTo(proto.Twoway, s.endpoint())))
}

func TestIndirectLinkFollowsTheLocatorAlthoughANamesakeHasTheOldAddress(t *testing.T) {
	for name, meanwhile := range map[string]func(*server){
		"at once":         always(replyOK),
		"inactive":        returns(proto.Proxy{}),
		"slow activation": once("findAdapterById", holdReply),
		"the publisher registers later": func(s *server) {
			s.decide = func(r *proto.Request) action {
				if bytes.Contains(r.Encaps, []byte("publish")) {
					return replyUserException
				}
				return replyOK
			}
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGridLink(t)
			g.old.set(returns(proxyTo(proto.Twoway, g.old.endpoint())))
			g.register(g.next)
			g.registry.set(meanwhile)
			g.publish("second")
			time.Sleep(8 * time.Second)

			g.register(g.next)
			g.registry.set(always(replyOK))
			g.registry.release()
			time.Sleep(2 * time.Second)
			wantEqual(t, g.old.events(), []string{"first"})
			wantEqual(t, g.next.events(), []string{"second"})
		})
	}
}

func TestIndirectLinkGoesWhereAFailedLocatorLastSaid(t *testing.T) {
	for name, fail := range map[string]func(*server){
		"down":   (*server).stop,
		"frozen": func(s *server) { s.set(freezes) },
		"empty":  func(s *server) { s.set(always(replyUserException)) },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGridLink(t)
			fail(g.registry)
			g.publish("second")
			time.Sleep(6 * time.Second)
			wantEqual(t, g.old.events(), []string{"first", "second"})
		})

		memnet.Run(t, name+" after withdrawing the address", func(t *testing.T) {
			g := newGridLink(t)
			g.registry.set(returns(proto.Proxy{}))
			g.publish("second")
			time.Sleep(time.Second)
			fail(g.registry)
			time.Sleep(30 * time.Second)
			wantEqual(t, g.old.events(), []string{"first"})
		})
	}
}

func TestIndirectLinkEndsWithItsTarget(t *testing.T) {
	for name, end := range map[string]func(*server){
		"the topic is destroyed": func(s *server) { s.set(always(replyObjectNotExist)) },
		"the server is removed":  (*server).stop,
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGridLink(t)
			g.registry.set(always(replyUserException))
			end(g.old.server)
			g.publish("second")
			becomesTrue(t, "the link is removed", time.Minute, 70*time.Second, func() bool { return !g.linked() })
		})
	}
}

func TestIndirectSubscriberDoesNotReturnToAWithdrawnAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		old, next := newServer(t), newServer(t)
		registry := newServer(t, returns(proxyTo(proto.Twoway, old.endpoint())))
		st := newFixture(t, Config{Locator: proxyTo(proto.Twoway, registry.endpoint())}, delivery.Config{})
		st.group.subscribe("s", indirect("adapter"), retry("-1"))
		st.publish("first")
		time.Sleep(time.Second)

		old.stop()
		registry.set(returns(proto.Proxy{}))
		time.Sleep(time.Second)
		st.publish("second")
		time.Sleep(time.Second)

		serverAt(t, old.address()).set(always(replyObjectNotExist))
		registry.set(returns(proxyTo(proto.Twoway, next.endpoint())))
		time.Sleep(time.Second)
		wantEqual(t, next.executedEvents(), []string{"second"})
	})
}

func TestOnlyAResponseOfTheLocatorEndsACacheEntry(t *testing.T) {
	for failure, kept := range map[error]bool{errInactive: false, ErrNotRegistered: false, context.DeadlineExceeded: true} {
		l := newLocator(nil)
		p := indirect("manager")
		l.store(locatorKey(&p), make([]proto.Endpoint, 1))
		l.accept(&p, nil, failure)
		if _, found := l.cached(locatorKey(&p), -1); found != kept {
			t.Errorf("after %q, the entry is kept: %v", failure, found)
		}
	}
}

func TestConcurrentLookupsOfLinksShareOneQuery(t *testing.T) {
	for name, c := range map[string]struct {
		wait         waitPolicy
		firstGivesUp bool
		queries      int
	}{
		"links":                   {wait: failFast, queries: 2},
		"the first link gives up": {wait: failFast, firstGivesUp: true, queries: 3},
		"subscribers":             {wait: keepWaiting, queries: 21},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			target := newServer(t)
			registry := newServer(t, returns(proxyTo(proto.Twoway, target.endpoint())), always(holdReply))
			l := newFixture(t, Config{Locator: proxyTo(proto.Twoway, registry.endpoint())}, delivery.Config{}).client.locator

			var lookups sync.WaitGroup
			lookUp := func(ctx context.Context, adapter string, wantErr error) {
				lookups.Go(func() {
					p := indirect(adapter)
					endpoints, err := l.query(ctx, &p, c.wait)
					if !errors.Is(err, wantErr) || err == nil && endpoints[0].Port != target.endpoint().Port {
						t.Errorf("got %v and %v, want the target or %v", endpoints, err, wantErr)
					}
				})
				time.Sleep(10 * time.Millisecond)
			}

			first, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			var firstErr error
			if c.firstGivesUp {
				firstErr = context.Canceled
				time.AfterFunc(time.Second, giveUp)
			}
			lookUp(first, "west", firstErr)
			for range 19 {
				lookUp(t.Context(), "west", nil)
			}
			lookUp(t.Context(), "east", nil)

			time.Sleep(2 * time.Second)
			registry.release()
			lookups.Wait()
			wantEqual(t, len(registry.executedEvents()), c.queries)
		})
	}
}
