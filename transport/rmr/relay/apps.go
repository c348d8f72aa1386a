package relay

import (
	"net/netip"
	"slices"
	"sync"

	"floe/fsm"
	"floe/routing"
	"floe/transport/internal/appaddr"
)

// apps maps a sender to its other names and addresses, using the applications' registrations. The maps are built on
// first use.
type apps struct {
	version uint64 // incremented when the registrations change
	from    []fsm.App
	once    sync.Once
	// by maps a name or address to the applications that have registered with it, oldest first.
	by map[string][]*app
	// byHost maps an IP address to its latest application, or to nil if several may run there.
	byHost map[netip.Addr]*app
}

// app is one registered application.
type app struct {
	record    fsm.App
	name      string
	endpoints []string // where it may receive messages; includes name
}

// compileApps returns old if the same apps are registered.
func compileApps(from []fsm.App, old *apps) *apps {
	if old == nil {
		return &apps{version: 1, from: from}
	}
	same := func(a, b fsm.App) bool {
		return a.Name == b.Name && a.Serial == b.Serial && len(a.Vacated) == len(b.Vacated)
	}
	if slices.EqualFunc(from, old.from, same) {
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
	a.by = make(map[string][]*app, 4*len(from))
	a.byHost = map[netip.Addr]*app{}

	for _, record := range appaddr.OldestFirst(from) {
		if appaddr.IsListener(record) {
			continue
		}

		one := newApp(record)
		// Messages that the library itself sends, such as alarms, carry the control address.
		for _, known := range slices.Concat(one.endpoints, record.Control) {
			a.by[known] = append(a.by[known], one)
		}
		for _, host := range hostsOf(one.endpoints) {
			a.claimHost(host, one)
		}
	}
}

// claimHost maps an IP address to an application, or to nil if another one may still have it, as behind one NAT.
func (a *apps) claimHost(host netip.Addr, one *app) {
	other, taken := a.byHost[host]
	succeeds := other != nil && appaddr.Succeeds(one.record, other.record)
	if taken && !succeeds {
		one = nil
	}
	a.byHost[host] = one
}

func newApp(from fsm.App) *app {
	return &app{record: from, name: from.Endpoint(), endpoints: appaddr.Endpoints(from)}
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

	known := a.indexed().sender(src, srcIP)
	if known == nil {
		return o
	}

	o.Name = known.name
	o.hosts = append(o.hosts, hostsOf(known.endpoints)...)
	for _, endpoint := range known.endpoints {
		isOwn := endpoint == known.name || len(a.by[endpoint]) == 1
		if isOwn && !o.has(endpoint) {
			o.own = append(o.own, endpoint)
		}
	}
	return o
}

// sender returns the newest application that fits a message's source fields, or nil. The address tells replicas apart.
// An application that requested its table has told its name, so a sender with another name merely has its address.
func (a *apps) sender(src, srcIP string) *app {
	for _, known := range []string{srcIP, src} {
		for _, one := range slices.Backward(a.by[known]) {
			if src == "" || appaddr.Host(src) == appaddr.Host(one.name) {
				return one
			}
		}
	}

	for _, one := range slices.Backward(a.by[srcIP]) {
		if one.record.Dialed {
			return one
		}
	}
	return nil
}

// has reports whether an endpoint belongs to the sender.
func (o *origin) has(endpoint string) bool { return slices.Contains(o.own, endpoint) }
