package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func newClient(t *testing.T, config Config) *Client {
	t.Helper()
	c := clientFor(t, config)
	t.Cleanup(func() { c.Close(t.Context()) })
	return c
}

func (c *Client) ping(ctx context.Context, endpoints ...proto.Endpoint) (proto.Reply, error) {
	p := proxyTo(proto.Oneway, endpoints...) // Call ignores the proxy's mode
	return c.Call(ctx, &p, "ice_ping", proto.ModeNonmutating, nil, nil)
}

func TestCallReturnsEveryStatus(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		tests := []struct {
			action action
			status proto.Status
		}{
			{replyOK, proto.StatusOK}, {replyUserException, proto.StatusUserException},
			{replyObjectNotExist, proto.StatusObjectNotExist}, {replyUnknown, proto.StatusUnknownException},
		}
		s := newServer(t)
		c := newClient(t, Config{})
		for _, test := range tests {
			s.set(always(test.action))
			r, err := c.ping(t.Context(), s.endpoint())
			if err != nil || r.Status != test.status {
				t.Errorf("got %v, %v, want %v", r.Status, err, test.status)
			}
		}
	})
}

func TestCallRetriesOnlyIfNotExecuted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		tests := []struct {
			action   action
			doubtful bool
		}{{closeGracefully, false}, {crash, true}}
		for _, test := range tests {
			s := newServer(t, once("ice_ping", test.action))
			_, err := newClient(t, Config{}).ping(t.Context(), s.endpoint())
			if got := errors.Is(err, ErrDoubtful); got != test.doubtful || !test.doubtful && err != nil {
				t.Errorf("action %v: got error %v", test.action, err)
			}
			if got := len(s.executed()); got != 1 {
				t.Errorf("action %v: executed %d times, want once", test.action, got)
			}
		}
	})
}

func TestCallReturnsErrDoubtfulAtDeadline(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		c := newClient(t, Config{})
		if _, err := c.ping(t.Context(), s.endpoint()); err != nil { // establish the connection
			t.Fatal(err)
		}
		s.set(always(holdReply))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		if _, err := c.ping(ctx, s.endpoint()); !errors.Is(err, ErrDoubtful) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want ErrDoubtful and DeadlineExceeded", err)
		}
		s.release()
		s.set(always(replyOK))
		if _, err := c.ping(t.Context(), s.endpoint()); err != nil {
			t.Errorf("ping after the abandoned call: %v", err)
		}
	})
}

func TestProbeReportsReachability(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		alive, dead, mute := newServer(t), newServer(t), newServer(t)
		alive.set(always(replyObjectNotExist))
		dead.stop()
		mute.set(func(s *server) { s.skipValidate = true })
		c := newClient(t, Config{})
		tests := []struct {
			name  string
			proxy proto.Proxy
			want  bool
		}{
			{"answers", proxyTo(proto.Twoway, alive.endpoint()), true},
			{"oneway", proxyTo(proto.Oneway, alive.endpoint()), true},
			{"refused", proxyTo(proto.Oneway, dead.endpoint()), false},
			{"stopped", proxyTo(proto.Oneway, mute.endpoint()), false},
			{"datagram", proxyTo(proto.Datagram), true},
			{"nowhere", proxyTo(proto.Oneway), false},
		}
		for _, test := range tests {
			if got := c.Probe(t.Context(), proto.AppendProxy(nil, &test.proxy, proto.Encoding11)); got != test.want {
				t.Errorf("%s: got %v, want %v", test.name, got, test.want)
			}
		}
	})
}

func TestPingSucceedsOnlyIfTheObjectExists(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		alive, empty, dead := newServer(t), newServer(t), newServer(t)
		empty.set(always(replyObjectNotExist))
		dead.stop()
		c := newClient(t, Config{})
		for i, s := range []*server{alive, empty, dead} {
			proxy := proxyTo(proto.Oneway, s.endpoint())
			if f := c.Ping(t.Context(), proto.AppendProxy(nil, &proxy, proto.Encoding11)); (f == nil) != (s == alive) {
				t.Errorf("server %d: got %v", i, f)
			}
		}
	})
}

func TestSecureProxiesUseOnlySSL(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		p := proxyTo(proto.Twoway, s.endpoint())
		p.Secure = true
		if _, err := newClient(t, Config{}).Call(t.Context(), &p, "x", 0, nil, nil); !errors.Is(err, ErrNoEndpoint) {
			t.Errorf("got %v, want %v", err, ErrNoEndpoint)
		}
	})
}

// locate turns s into a locator that resolves every object to one adapter, and that adapter to *at.
func locate(s *server, at *proto.Endpoint) {
	s.result = func(r *proto.Request) []byte {
		p := proxyTo(proto.Twoway, *at)
		if string(r.Operation) == "findObjectById" {
			p.Endpoints, p.AdapterID = nil, "adapter"
		}
		return proxyEncaps(p)
	}
}

func TestIndirectSubscriberIsResolvedAgainAfterMoving(t *testing.T) {
	for _, adapter := range []string{"adapter", ""} {
		memnet.Run(t, fmt.Sprintf("adapter %q", adapter), func(t *testing.T) {
			s, l := newServer(t), newServer(t)
			at := s.endpoint()
			l.set(func(s *server) { locate(s, &at) })
			st := newFixture(t, Config{Locator: proxyTo(proto.Twoway, l.endpoint())}, delivery.Config{})
			p := proxyTo(proto.Oneway)
			p.AdapterID = adapter
			st.group.subscribe("s", p, retry("-1"))
			st.publish("a")
			eventually(t, "the event arrives", func() bool { return len(s.executed()) == 1 })
			s.stop()
			moved := newServer(t)
			l.set(func(*server) { at = moved.endpoint() })
			eventually(t, "events arrive at the new address", func() bool { st.publish("b"); return len(moved.executed()) > 0 })
		})
	}
}

// When the locator cache is full, it is cleared and the locator is queried again.
func TestLocatorCacheIsClearedWhenFull(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, l := newServer(t), newServer(t)
		at, asked := s.endpoint(), 0
		l.set(func(s *server) {
			locate(s, &at)
			answer := s.result
			s.result = func(r *proto.Request) []byte { asked++; return answer(r) }
		})
		c := newClient(t, Config{Locator: proxyTo(proto.Twoway, l.endpoint())})
		p := proxyTo(proto.Twoway)
		p.AdapterID = "adapter"
		find := func(want int) {
			t.Helper()
			got, err := c.locator.addresses(t.Context(), &p, -1, failFast)
			if err != nil || len(got) != 1 {
				t.Errorf("got %v, %v", got, err)
			}
			l.set(func(*server) {
				if asked != want {
					t.Errorf("locator queries = %d, want %d", asked, want)
				}
			})
		}
		find(1)
		for i := range 10_000 - 1 {
			c.locator.store(fmt.Sprint("other", i), []proto.Endpoint{at})
		}
		find(1)
		c.locator.store("one more", []proto.Endpoint{at})
		find(2)
		if got := len(c.locator.cache); got != 2 {
			t.Errorf("cache size after clearing = %d, want 2", got)
		}
	})
}

func TestUnregisteredSubscriberIsRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		l := newServer(t, always(replyUserException))
		st := newFixture(t, Config{Locator: proxyTo(proto.Twoway, l.endpoint())}, delivery.Config{})
		p := proxyTo(proto.Oneway)
		p.AdapterID = "adapter"
		st.group.subscribe("s", p, retry("-1"))
		st.publish("a")
		eventually(t, "the subscriber is removed", func() bool { return !st.group.subscribed("s") })
	})
}

func TestIndirectSubscriberWithoutLocatorIsRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway), retry("0"))
		st.publish("a")
		eventually(t, "the subscriber is removed", func() bool { return !st.group.subscribed("s") })
	})
}

func TestUncachedConnectionsUseAllEndpoints(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first, second := newServer(t), newServer(t)
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway, first.endpoint(), second.endpoint()), uncached)
		eventually(t, "both were used", func() bool {
			st.publish("a")
			return len(first.executed()) > 0 && len(second.executed()) > 0
		})
	})
}

func TestClientSendsHeartbeatsWhileAwaitingReply(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, always(holdReply))
		c := newClient(t, Config{IdleTimeout: 20 * time.Second})
		beats := 0
		s.set(func(s *server) { s.beat = func() { beats++ } })
		done := make(chan error, 1)
		go func() { _, err := c.ping(t.Context(), s.endpoint()); done <- err }()
		becomesTrue(t, "two heartbeats have come", 20*time.Second, 22*time.Second, func() bool { s.mu.Lock(); defer s.mu.Unlock(); return beats > 1 })
		s.release()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestSelectionFiltersAndOrdersEndpoints(t *testing.T) {
	p, err := proto.ParseProxy("x:tcp -p 1:ssl -p 2:ws -p 3:wss -p 4")
	if err != nil {
		t.Fatal(err)
	}
	for want, s := range map[string]Selection{
		"1234": {Ordered: true}, "2413": {Ordered: true, PreferSecure: true}, "24": {Ordered: true, SecureOnly: true},
	} {
		list, err := s.usable(&p)
		got := ""
		for _, a := range list {
			got += fmt.Sprint(a.port)
		}
		if got != want {
			t.Errorf("%+v: ports %s, %v; want %s", s, got, err, want)
		}
	}
}

func TestClientWithTLSTriesSecureEndpointsFirst(t *testing.T) {
	p, err := proto.ParseProxy("x:tcp -p 1:ssl -p 2:ws -p 3:wss -p 4")
	if err != nil {
		t.Fatal(err)
	}
	config := func() *tls.Config { return nil }
	for name, tt := range map[string]struct {
		config Config
		first  string
	}{
		"TLS":         {Config{TLS: config}, "[2 4]"},
		"IceSSL":      {Config{TLSFor: func(string) *tls.Config { return nil }}, "[2 4]"},
		"fixed order": {Config{TLS: config, Selection: Selection{Ordered: true}}, "[1]"},
		"without TLS": {Config{}, "[1 2 3 4]"},
	} {
		first := map[int32]bool{}
		for range 200 {
			list, _ := tt.config.withDefaults().Selection.usable(&p)
			if len(list) != 4 {
				t.Fatalf("%s: tries only %v", name, list)
			}
			first[list[0].port] = true
		}
		if got := fmt.Sprint(slices.Sorted(maps.Keys(first))); got != tt.first {
			t.Errorf("%s: tries the ports %s first, want %s", name, got, tt.first)
		}
	}
}
