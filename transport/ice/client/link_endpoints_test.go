package client

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestLinkAvoidsThisNodeEvenWhileItsTargetIsDown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		own, far := newServer(t), asTopic(newServer(t))
		both := proxyTo(proto.Twoway, own.endpoint(), far.endpoint())
		far.set(returns(both))
		config := Config{Selection: Selection{Ordered: true}, Listeners: []netip.AddrPort{netip.MustParseAddrPort(own.address())}}
		st := newFixture(t, config, delivery.Config{})
		st.group.linkTo(remoteAt(both))
		st.publish("a")
		time.Sleep(time.Second)
		wantEqual(t, far.events(), []string{"a"})

		far.stop()
		st.publish("b")
		time.Sleep(time.Second)
		wantEqual(t, own.executed(), []string(nil))
	})
}

func TestWithoutOwnRemovesOnlyWhatReachesAListener(t *testing.T) {
	for _, tt := range []struct {
		listener, host string
		removed        bool
	}{
		{"127.0.0.2:10000", "127.0.0.2", true},
		{"127.0.0.2:10000", "127.0.0.3", false},
		{"127.0.0.2:10001", "127.0.0.2", false},
		{"127.0.0.1:10000", "localhost", true},
		{"0.0.0.0:10000", "127.0.0.3", true},
		{"0.0.0.0:10000", "::1", false},
		{"0.0.0.0:10000", "203.0.113.1", false},
		{"[::]:10000", "127.0.0.3", true},
	} {
		c := newClient(t, Config{Listeners: []netip.AddrPort{netip.MustParseAddrPort(tt.listener)}})
		a := address{host: tt.host, port: 10000}
		got := c.withoutOwn(t.Context(), []address{a, {host: tt.host, port: 9}})
		if slices.Contains(got, a) == tt.removed {
			t.Errorf("%+v: %v remain", tt, got)
		}
		if got := c.withoutOwn(t.Context(), []address{a, a}); len(got) != 2 {
			t.Errorf("%+v: %v remain, although there is no other address", tt, got)
		}
	}
}

func TestOnlyThisHostsAddressesAreInterfaceAddresses(t *testing.T) {
	c := newClient(t, Config{})
	for ip, want := range map[string]bool{"127.0.0.1": true, "203.0.113.1": false} {
		if got := c.interfaces.contain(netip.MustParseAddr(ip)); got != want {
			t.Errorf("contain(%s) = %v", ip, got)
		}
	}
}

func TestAttemptsOfOneSecondShareAListOfInterfaces(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newClient(t, Config{Listeners: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:10000")}})
		var own []net.Addr
		reads := 0
		c.interfaces.list = func() ([]net.Addr, error) {
			reads++
			return own, nil
		}
		published := []address{{host: "172.17.0.1", port: 10000}, {host: "203.0.113.1", port: 10000}}

		for range 100 {
			wantEqual(t, len(c.withoutOwn(t.Context(), published)), 2)
			time.Sleep(interfacesMaxAge / 100)
		}
		wantEqual(t, reads, 1)

		own = append(own, &net.IPNet{IP: net.ParseIP("172.17.0.1")})
		wantEqual(t, len(c.withoutOwn(t.Context(), published)), 1)
	})
}

func TestLinkPrefersAnotherEndpointOnlyAfterAGracefulClose(t *testing.T) {
	for name, tt := range map[string]struct {
		end             action
		otherIsDown     bool
		atFirst, atNext []string
	}{
		"graceful close":  {end: closeGracefully, atNext: []string{"a", "b"}},
		"no other server": {end: closeGracefully, otherIsDown: true, atFirst: []string{"a", "b"}},
		"reset":           {end: crash, atFirst: []string{"a", "b"}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			first, next := asTopic(newServer(t, once("forward", tt.end))), asTopic(newServer(t))
			first.set(returns(proxyTo(proto.Twoway, first.endpoint(), next.endpoint())))
			if tt.otherIsDown {
				next.stop()
			}
			st := newFixture(t, Config{Selection: Selection{Ordered: true}}, delivery.Config{})
			st.group.linkTo(remoteTopic(first.server))

			for _, name := range []string{"a", "b"} {
				st.publish(name)
				time.Sleep(time.Second)
			}
			wantEqual(t, first.events(), tt.atFirst)
			wantEqual(t, next.events(), tt.atNext)
		})
	}
}

// A server can publish an address at which the sender's host has another server.
func TestLinkStaysWithItsTargetThroughARestart(t *testing.T) {
	for name, tt := range map[string]struct {
		restart     func(*server)
		atNeighbour []string
	}{
		"idle":               {restart: (*server).closeIdle},
		"busy, back at once": {restart: func(s *server) { s.set(once("forward", closeGracefully)) }, atNeighbour: []string{"forward"}},
		"busy":               {restart: func(s *server) { s.set(closesAndPauses) }},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			far, neighbour := asTopic(newServer(t)), newServer(t, always(replyObjectNotExist))
			far.set(returns(proxyTo(proto.Twoway, far.endpoint(), neighbour.endpoint())))
			config := Config{Selection: Selection{Ordered: true}, DiscardInterval: time.Minute}
			st := newFixture(t, config, delivery.Config{Interval: time.Minute})
			st.group.linkTo(remoteTopic(far.server))
			st.publish("a")
			time.Sleep(time.Second)

			tt.restart(far.server)
			time.Sleep(time.Second)
			st.publish("b")
			time.Sleep(10 * time.Second)

			wantEqual(t, far.events(), []string{"a", "b"})
			wantEqual(t, neighbour.executed(), tt.atNeighbour)
		})
	}
}

// closesAndPauses makes a server close its connection at the next request, and have no objects for a second.
func closesAndPauses(s *server) {
	var stopped time.Time
	s.decide = func(*proto.Request) action {
		switch {
		case stopped.IsZero():
			stopped = time.Now()
			return closeGracefully
		case time.Since(stopped) < time.Second:
			return replyObjectNotExist
		}
		return replyOK
	}
}

func TestPreferOthersLeavesTheHostButNotPreferredEncryption(t *testing.T) {
	closed := address{kind: proto.EndpointTCP, host: "n1", port: 1}
	secure := address{kind: proto.EndpointSSL, host: "n1", port: 2}
	other := address{kind: proto.EndpointTCP, host: "n2", port: 1}
	for preferSecure, want := range map[bool][]address{false: {other, secure, closed}, true: {secure, other, closed}} {
		c := newClient(t, Config{Selection: Selection{PreferSecure: preferSecure}})
		if got := c.preferOthers([]address{closed, secure, other}, closed); !slices.Equal(got, want) {
			t.Errorf("PreferSecure %v: got %v, want %v", preferSecure, got, want)
		}
	}
}
