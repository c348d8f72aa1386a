package relay

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"floe/fsm"
	"floe/routing"
)

// apps maps a sender to its other names and addresses, using the applications' registrations. The maps are built on
// first use.
type apps struct {
	version uint64 // incremented when the registrations change
	from    []fsm.App
	once    sync.Once
	// by maps a name or address to its application, or to nil if several share it.
	by map[string]*app
	// byHost maps an IP address to its application, or to nil if several run there.
	byHost map[netip.Addr]*app
}

// app is one registered application.
type app struct {
	name      string
	endpoints []string // where it may receive messages; includes name
}

// compileApps returns old if the same apps are registered.
func compileApps(from []fsm.App, old *apps) *apps {
	if old == nil {
		return &apps{version: 1, from: from}
	}
	if slices.EqualFunc(from, old.from, func(a, b fsm.App) bool { return a.Name == b.Name && a.Serial == b.Serial }) {
		return old
	}
	return &apps{version: old.version + 1, from: from}
}

// indexed builds the maps if necessary, and returns a.
func (a *apps) indexed() *apps {
	a.once.Do(func() { a.index(a.from) })
	return a
}

func (a *apps) index(from []fsm.App) {
	a.by, a.byHost = make(map[string]*app, 4*len(from)), map[netip.Addr]*app{}
	all := make([]*app, 0, len(from))
	for i := range from {
		if from[i].Dialed && slices.Contains(from[i].Control, from[i].Name) {
			continue // a bare listener: its data port is unknown
		}
		one := newApp(&from[i])
		all = append(all, one)
		// Messages that the library itself sends, such as alarms, carry the control address.
		for _, known := range slices.Concat(one.endpoints, from[i].Control) {
			claim(a.by, known, one)
		}
		for _, host := range hostsOf(one.endpoints) {
			claim(a.byHost, host, one)
		}
	}
	for _, one := range all {
		a.by[one.name] = one // an application's name takes precedence over other matches
	}
}

// claim maps a name or address to an application. If another one already has it, the entry becomes nil. That happens
// with applications behind one NAT, or on one host with the same control port.
func claim[K comparable](by map[K]*app, known K, one *app) {
	if other, taken := by[known]; taken && other != one {
		one = nil
	}
	by[known] = one
}

func newApp(from *fsm.App) *app {
	one := &app{name: from.Endpoint(), endpoints: []string{from.Endpoint()}}
	_, port, err := net.SplitHostPort(one.name)
	if err != nil {
		return one
	}
	for _, control := range from.Control {
		host, _, err := net.SplitHostPort(control)
		endpoint := net.JoinHostPort(host, port)
		if err == nil && !slices.Contains(one.endpoints, endpoint) {
			one.endpoints = append(one.endpoints, endpoint)
		}
	}
	return one
}

// origin describes the sender that a message's header names.
type origin struct {
	routing.Sender
	own   []string     // endpoints that belong to the sender
	hosts []netip.Addr // addresses of the hosts where it may run
}

// origin returns the sender for a message's source and source IP fields.
func (a *apps) origin(src, srcIP string) *origin {
	o := &origin{Sender: routing.Sender{Source: src, Address: srcIP}, own: []string{src, srcIP}}
	o.hosts = hostsOf(o.own)
	known := a.indexed().by[src]
	if replica := a.by[srcIP]; known == nil || replica != nil && replica.name == known.name {
		known = replica
	}
	if known == nil {
		return o
	}
	o.Name, o.hosts = known.name, append(o.hosts, hostsOf(known.endpoints)...)
	for _, endpoint := range known.endpoints {
		if a.by[endpoint] == known && !slices.Contains(o.own, endpoint) {
			o.own = append(o.own, endpoint)
		}
	}
	return o
}

// has reports whether an endpoint belongs to the sender.
func (o *origin) has(endpoint string) bool { return slices.Contains(o.own, endpoint) }
