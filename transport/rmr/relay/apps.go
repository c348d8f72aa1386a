package relay

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"floe/fsm"
	"floe/routing"
)

// apps tells under which other names a sender is known, from the
// registrations. It is indexed at its first use.
type apps struct {
	version uint64 // grows with each change
	from    []fsm.App
	once    sync.Once
	// by leads from a name or address to the app that has it; nil: several have.
	by map[string]*app
	// byHost leads from an IP address to the only app there; nil: several are.
	byHost map[netip.Addr]*app
}

// app is one registered application.
type app struct {
	name      string
	endpoints []string // at which it may take messages, its name among them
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

// indexed returns a with its maps filled.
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
		// Messages of its own, such as alarms, bear the control address.
		for _, known := range slices.Concat(one.endpoints, from[i].Control) {
			claim(a.by, known, one)
		}
		for _, host := range hostsOf(one.endpoints) {
			claim(a.byHost, host, one)
		}
	}
	for _, one := range all {
		a.by[one.name] = one // a name overrides whatever else leads there
	}
}

// claim has a name or address lead to an app, or to nobody if another has it
// too: apps behind one address translator, or on one host with one control port.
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
		if endpoint := net.JoinHostPort(host, port); err == nil && !slices.Contains(one.endpoints, endpoint) {
			one.endpoints = append(one.endpoints, endpoint)
		}
	}
	return one
}

// origin is a sender as its messages name it.
type origin struct {
	routing.Sender
	own   []string     // endpoints that are its own
	hosts []netip.Addr // where it may run
}

// origin returns the sender of messages with a source and a source address.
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

// has tells whether an endpoint is the sender's own.
func (o *origin) has(endpoint string) bool { return slices.Contains(o.own, endpoint) }
