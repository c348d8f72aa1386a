package imported

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/transport/ice/proto"
	"floe/transport/resolve"
)

const (
	// maxLookupTime limits how long name servers delay a change.
	maxLookupTime = 2 * time.Second
	// concurrentLookups limits the names that are resolved at once.
	concurrentLookups = 64
)

// hostOf returns the host of an endpoint. Ice takes an empty one for the local machine.
func hostOf(e proto.Endpoint) string { return cmp.Or(e.Host, "127.0.0.1") }

// hidesReceiver reports whether an endpoint says nothing about the host that receives the events.
func hidesReceiver(e proto.Endpoint) bool {
	address, _ := netip.ParseAddr(e.Host) // a host name is no multicast address
	return e.Opaque() || address.IsMulticast()
}

// splitHosts returns the IP addresses and the host names in a proxy.
func splitHosts(p proto.Proxy) (addresses []netip.Addr, names []string) {
	for _, e := range p.Endpoints {
		if hidesReceiver(e) {
			continue
		}
		if address, err := netip.ParseAddr(hostOf(e)); err == nil {
			addresses = append(addresses, address)
		} else {
			names = append(names, e.Host)
		}
	}
	return addresses, names
}

// unresolvedHosts returns the host names of the subscribers whose proxies have no IP address that suffices in v.
func unresolvedHosts(v *fsm.View, all []subscriber, suffices func(*fsm.View, subscriber, netip.Addr) bool) (hosts []string) {
	for _, s := range all {
		addresses, names := splitHosts(s.proxy)
		if !slices.ContainsFunc(addresses, func(address netip.Addr) bool { return suffices(v, s, address) }) {
			hosts = append(hosts, names...)
		}
	}
	return hosts
}

// addresses returns the known addresses of a proxy, and reports whether it has no others.
func (k *Keeper) addresses(p proto.Proxy) (all []netip.Addr, complete bool) {
	complete = len(p.Endpoints) > 0 && !slices.ContainsFunc(p.Endpoints, hidesReceiver)

	all, names := splitHosts(p)
	for _, name := range names {
		all = append(all, k.hosts[name]...)
		if len(k.hosts[name]) == 0 {
			complete = false
		}
	}
	return all, complete
}

// resolve looks up the names that it has not tried yet. It leaves half of the request's time for the change.
func (k *Keeper) resolve(ctx context.Context, names []string) {
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		_, tried := k.hosts[name]
		return tried
	})
	limit := maxLookupTime
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	lookUp := k.LookUp
	if lookUp == nil {
		lookUp = resolve.IP
	}
	found := make([][]netip.Addr, len(names))
	slots := make(chan struct{}, concurrentLookups)
	var lookups sync.WaitGroup
	for i, name := range names {
		slots <- struct{}{}
		lookups.Go(func() {
			found[i], _ = lookUp(ctx, name) // after an error, the address is unknown
			<-slots
		})
	}
	lookups.Wait()

	if k.hosts == nil {
		k.hosts = map[string][]netip.Addr{}
	}
	for i, name := range names {
		k.hosts[name] = found[i]
	}
}
