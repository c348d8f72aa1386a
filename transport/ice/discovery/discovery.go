// Package discovery implements the UDP multicast protocols of Ice's two discovery plug-ins. Start with [Plugin].
//
// As in Ice, a plug-in is a locator inside the process. IceLocatorDiscovery finds a real locator and forwards the calls
// to it. IceDiscovery has no registry: it asks the multicast group for each adapter or object, and responds for the
// adapters that were registered with it.
package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"floe/transport/ice/proto"
)

// Locator is the identity of a plug-in's locator and registry. Its proxy has no endpoints.
var Locator = proto.Identity{Name: "Discovery", Category: "floe"}

// Config holds the properties of a plug-in.
type Config struct {
	// FindsLocator selects IceLocatorDiscovery instead of IceDiscovery.
	FindsLocator bool
	// Scope is the domain id or, with FindsLocator, the locator's instance name. An empty instance name matches any.
	Scope string
	// Lookup lists where queries are sent, and Multicast where they are received. Each host is an IP address. An endpoint
	// without an interface stands for all.
	Lookup, Multicast []proto.Endpoint
	// Reply is where responses are received. The host and port of Published, if set, replace its own in queries.
	Reply, Published proto.Endpoint
	// Timeout is how long to wait for a response before each of the Retries, and after the last.
	Timeout time.Duration
	Retries int
	// LatencyMultiplier times the latency of a replica group's first response is the wait for further ones.
	LatencyMultiplier int
}

// Plugin is a discovery plug-in. It implements client.Discovery, and is safe for concurrent use.
type Plugin struct {
	config  Config
	closed  chan struct{}
	readers sync.WaitGroup
	shared  singleflight.Group

	mu       sync.Mutex
	sockets  []net.PacketConn
	replies  net.PacketConn           // opened by the first query
	queries  map[string]chan response // by the name of their reply object
	adapters map[string]adapter       // by id
	locator  proto.Proxy              // the one found last
}

// adapter is an object adapter of this process.
type adapter struct {
	group string
	proxy proto.Proxy
}

// New returns a plug-in, which has no socket yet.
func New(config Config) *Plugin {
	return &Plugin{config: config, closed: make(chan struct{}),
		queries: map[string]chan response{}, adapters: map[string]adapter{}}
}

// Close ends the queries in flight and closes the sockets.
func (p *Plugin) Close() {
	p.mu.Lock()
	if !p.isClosed() {
		close(p.closed)
	}
	for _, s := range p.sockets {
		_ = s.Close()
	}
	p.mu.Unlock()
	p.readers.Wait()
}

func (p *Plugin) isClosed() bool {
	select {
	case <-p.closed:
		return true
	default:
		return false
	}
}

// Serves reports whether to is the plug-in's locator.
func (p *Plugin) Serves(to *proto.Proxy) bool {
	return to.Identity == Locator && len(to.Endpoints) == 0
}

// Invoke executes a call to the locator or its registry.
func (p *Plugin) Invoke(ctx context.Context, tail []byte, forward func(*proto.Proxy) (proto.Reply, error)) (proto.Reply, error) {
	if p.config.FindsLocator {
		return p.callLocator(ctx, forward)
	}
	d := proto.NewDecoder(tail, proto.Encoding10)
	operation, _, _ := d.String(), d.Byte(), d.Context()
	in, err := proto.OpenEncapsulation(d.Encapsulation())
	if err != nil {
		return proto.Reply{}, err
	}
	var found proto.Proxy
	switch operation {
	case "getRegistry":
		found = proto.NewProxy(Locator)
	case "findObjectById":
		found, err = p.find(ctx, operation, proto.AppendIdentity(nil, in.Identity()))
	case "findAdapterById":
		id, isGroup := in.String(), false
		if found, isGroup = p.ownAdapter(id); found.IsNull() || isGroup {
			found, err = p.find(ctx, operation, proto.AppendString(nil, id))
		}
	case "setAdapterDirectProxy":
		p.register(in.String(), "", in.Proxy())
	case "setReplicatedAdapterDirectProxy":
		p.register(in.String(), in.String(), in.Proxy())
	case "setServerProcessProxy":
	default:
		err = fmt.Errorf("IceDiscovery has no operation %s", operation)
	}
	return proto.Reply{Encaps: encapsulate(proto.AppendProxy(nil, &found, proto.Encoding11))}, err
}

// callLocator forwards a call to the known locator. If there is none or it fails, it looks for one.
func (p *Plugin) callLocator(ctx context.Context, forward func(*proto.Proxy) (proto.Reply, error)) (proto.Reply, error) {
	p.mu.Lock()
	known := p.locator
	p.mu.Unlock()
	if !known.IsNull() {
		if reply, err := forward(&known); err == nil && reply.Status != proto.StatusObjectNotExist {
			return reply, nil
		}
	}
	found, err := p.find(ctx, "findLocator", nil)
	if err != nil || found.IsNull() {
		return proto.Reply{}, cmp.Or(err, errors.New("IceLocatorDiscovery found no locator"))
	}
	p.mu.Lock()
	p.locator = found
	p.mu.Unlock()
	return forward(&found)
}

// scope returns the scope of queries. Once a locator is found, only its replicas can replace it: another deployment's
// would report every subscriber as not registered.
func (p *Plugin) scope() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.config.Scope, p.locator.Identity.Category)
}

// register records an adapter. The null proxy withdraws it.
func (p *Plugin) register(id, group string, proxy proto.Proxy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.adapters[id] = adapter{group, proxy}
	if proxy.IsNull() {
		delete(p.adapters, id)
	}
}

// ownAdapter returns the proxy of a registered adapter or replica group, or the null proxy.
func (p *Plugin) ownAdapter(id string) (found proto.Proxy, isGroup bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a, ok := p.adapters[id]; ok || id == "" {
		return a.proxy, false
	}
	for _, a := range p.adapters {
		if a.group == id {
			found = merge(found, a.proxy)
		}
	}
	return found, true
}

// merge returns b, with the endpoints of a as well.
func merge(a, b proto.Proxy) proto.Proxy {
	all := slices.Clone(a.Endpoints)
	for _, e := range b.Endpoints {
		if !slices.ContainsFunc(all, func(other proto.Endpoint) bool { return other.String() == e.String() }) {
			all = append(all, e)
		}
	}
	b.Endpoints = all
	return b
}
