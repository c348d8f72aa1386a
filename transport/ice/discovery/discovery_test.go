package discovery

import (
	"cmp"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"floe/transport/ice/proto"
)

// These tests use unicast on loopback. scripts/e2e/ice38 tests against the real plug-ins.

var loopback = proto.Endpoint{Type: proto.EndpointUDP, Host: "127.0.0.1"}

func newPlugin(t *testing.T, c Config) *Plugin {
	c.Reply, c.Timeout = loopback, cmp.Or(c.Timeout, time.Minute)
	p := New(c)
	t.Cleanup(p.Close)
	return p
}

func endpointOf(s net.PacketConn) []proto.Endpoint {
	e := loopback
	e.Port = int32(s.LocalAddr().(*net.UDPAddr).Port)
	return []proto.Endpoint{e}
}

func proxyAt(category string, port int32) proto.Proxy {
	return proto.NewProxy(proto.Identity{Name: "x", Category: category}, proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: port})
}

func encode(values ...any) (b []byte) {
	for _, v := range values {
		if p, ok := v.(proto.Proxy); ok {
			b = proto.AppendProxy(b, &p, proto.Encoding11)
		} else {
			b = proto.AppendString(b, v.(string))
		}
	}
	return b
}

func invoke(t *testing.T, p *Plugin, operation string, params ...any) proto.Proxy {
	t.Helper()
	r, err := p.Invoke(t.Context(), proto.AppendTail(nil, operation, 0, nil, encapsulate(encode(params...))), nil)
	if err != nil {
		t.Fatal(err)
	}
	d, _ := proto.OpenEncapsulation(r.Encaps)
	return d.Proxy()
}

// byCategory puts each object in the adapter that its category names.
func byCategory(id proto.Identity) string { return id.Category }

func TestRegisteredAdaptersAndTheirObjectsAreFound(t *testing.T) {
	server := newPlugin(t, Config{Scope: "d", Multicast: []proto.Endpoint{loopback}})
	if err := server.Respond(byCategory, func(s net.PacketConn) net.PacketConn { return s }); err != nil {
		t.Fatal(err)
	}
	client := newPlugin(t, Config{Scope: "d", Lookup: endpointOf(server.sockets[0])})
	if registry := invoke(t, server, "getRegistry"); !server.Serves(&registry) {
		t.Error("the plug-in is not its own registry")
	}
	invoke(t, server, "setAdapterDirectProxy", "A", proxyAt("", 9))
	for i, id := range []string{"G0", "G1", "G2"} {
		invoke(t, server, "setReplicatedAdapterDirectProxy", id, "G", proxyAt("", int32(i)))
	}
	invoke(t, server, "setReplicatedAdapterDirectProxy", "G2", "G", proto.Proxy{})
	for id, want := range map[string]int{"A": 1, "G0": 1, "G": 2} {
		if got := invoke(t, client, "findAdapterById", id); len(got.Endpoints) != want {
			t.Errorf("%s is at %s, want %d endpoints", id, got.String(), want)
		}
	}
	if got := invoke(t, client, "findObjectById", "o", "G"); got.AdapterID != "G" {
		t.Errorf("the object is at %s", got.String())
	}
	reply := proto.NewProxy(Locator, loopback)
	for _, params := range [][]any{{"other", "A", reply}, {"d", "G2", reply}, {"d", "", reply}, {"d", "A", proxyAt("", 1)}} {
		if b, _ := server.respond(request(server.lookupObject(), "findAdapterById", 0, encode(params...)), byCategory); b != nil {
			t.Errorf("the query %v gets a response", params)
		}
	}
}

// ownPeer makes p send its queries to a socket of the test. handle gets the name of each one's reply object.
func ownPeer(t *testing.T, p *Plugin, handle func(reply proto.Identity)) {
	socket, err := join(&loopback)
	if err != nil {
		t.Fatal(err)
	}
	p.config.Lookup = endpointOf(socket)
	p.read(socket, func(b []byte, _ *net.UDPAddr) {
		_, in, _ := parseRequest(b)
		if in.Bytes(); !p.config.FindsLocator {
			in.Bytes()
		}
		handle(in.Proxy().Identity)
	})
}

func TestQueryIsRepeatedAndMergesAReplicaGroup(t *testing.T) {
	p, seen := newPlugin(t, Config{Timeout: time.Millisecond, Retries: 60000}), 0
	ownPeer(t, p, func(reply proto.Identity) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if seen++; seen >= 3 && p.queries[reply.Name] != nil {
			for _, port := range []int32{1, 2, 1} {
				p.queries[reply.Name] <- response{proxyAt("", port), true}
			}
			delete(p.queries, reply.Name)
		}
	})
	if got := invoke(t, p, "findAdapterById", "G"); len(got.Endpoints) != 2 {
		t.Errorf("got %s, want two endpoints", got.String())
	}
}

func TestFailedLocatorIsReplacedOnlyByItsReplica(t *testing.T) {
	p, port := newPlugin(t, Config{FindsLocator: true}), int32(0)
	ownPeer(t, p, func(reply proto.Identity) {
		found := func(l proto.Proxy) { p.receive(request(reply, "foundLocator", 0, encode(l))) }
		found(proto.NewProxy(Locator))
		if port++; port > 1 {
			found(proxyAt("Other", 9))
		}
		found(proxyAt("Grid", port))
	})
	var called []int32
	for range 4 {
		if _, err := p.Invoke(t.Context(), nil, func(l *proto.Proxy) (r proto.Reply, err error) {
			if called = append(called, l.Endpoints[0].Port); len(called) == 3 {
				err = io.EOF
			}
			return r, err
		}); err != nil {
			t.Fatal(err)
		}
	}
	if want := []int32{1, 1, 1, 2, 2}; !slices.Equal(called, want) {
		t.Errorf("called the ports %v, want %v", called, want)
	}
}

func FuzzDatagram(f *testing.F) {
	p := New(Config{})
	p.register("A", "G", proxyAt("", 1))
	query := request(p.lookupObject(), "findAdapterById", 0, encode("", "G", proto.NewProxy(Locator, loopback)))
	found, _ := p.respond(query, byCategory)
	for _, b := range [][]byte{query, found, slices.Clip(query[:20]), nil} {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		p.receive(b)
		message, _ := p.respond(b, byCategory)
		if _, _, err := parseRequest(message); message != nil && len(message) < maxDatagram && err != nil {
			t.Errorf("invalid response %x: %v", message, err)
		}
	})
}

// A null proxy would mean "not registered", and remove the subscriber.
func TestFailureToAskIsAnErrorAndNoResult(t *testing.T) {
	const noLocator = "no locator responds"
	for name, spoil := range map[string]func(*Plugin){
		noLocator:               func(*Plugin) {},
		"the plug-in is closed": (*Plugin).Close,
		"no query can be sent":  func(p *Plugin) { p.config.Lookup[0].Host = "" },
		"the port is in use":    func(p *Plugin) { p.config.Reply = p.config.Lookup[0] },
	} {
		p := newPlugin(t, Config{Timeout: time.Millisecond, FindsLocator: name == noLocator})
		ownPeer(t, p, func(proto.Identity) {})
		spoil(p)
		if _, err := p.Invoke(t.Context(), proto.AppendTail(nil, "findAdapterById", 0, nil, encapsulate(encode("A"))), nil); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
