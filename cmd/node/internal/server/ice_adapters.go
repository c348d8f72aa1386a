package server

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"floe/cluster/atomicfile"
	"floe/cluster/logstore"
	"floe/transport/ice"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// adapterTLS returns the TLS settings for a socket of the named listener, which serves the named object adapters.
type adapterTLS func(listener string, adapters ...string) *tls.Config

// IceListener returns the name of the listener flag for an endpoint type. UDP shares the flag of TCP.
func IceListener(t proto.EndpointType) string { return iceKindOf(t).name }

func iceKindOf(t proto.EndpointType) iceKind {
	return iceKinds[max(0, slices.IndexFunc(iceKinds, func(k iceKind) bool { return k.kind == t }))]
}

// addressOf returns the bind address for an endpoint.
func (o *options) addressOf(e iceconfig.Endpoint) string {
	host := o.Bind
	if e.IP.IsValid() {
		host = e.IP.String()
	} else if o.IceAnyHost {
		host = map[int]string{4: "0.0.0.0", 6: "::"}[e.IPVersion] // "" is both, if the system has both
	}
	return net.JoinHostPort(host, strconv.Itoa(int(e.Port)))
}

// networkOf is like network, but also keeps the IPv6 wildcard from accepting IPv4 if Ice.IPv4 is 0.
func (o *options) networkOf(kind string, e iceconfig.Endpoint) string {
	at := o.addressOf(e)
	if e.IPVersion == 6 && strings.HasPrefix(at, "[::]") {
		return kind + "6"
	}
	return network(kind, at)
}

// addresses returns the bind addresses of a listener flag, and of the adapters' endpoints of the same type.
func (o *options) addresses(name string) []string {
	all := slices.Clone(o.at[name])
	for _, e := range slices.Concat(o.IceService.Manager.Endpoints, o.IceService.Publish.Endpoints) {
		if IceListener(e.Type) == name {
			all = append(all, o.addressOf(e))
		}
	}
	return all
}

// openAdapters opens the endpoints of the two object adapters. Call it after opening the listeners from flags, which
// serve both adapters.
func (s *sockets) openAdapters(o *options, host string, secure adapterTLS) error {
	manager, publish := &o.IceService.Manager, &o.IceService.Publish
	shared := s.published["ice"]
	advertised := map[*iceconfig.Adapter][]string{manager: slices.Clone(shared), publish: slices.Clone(shared)}
	for _, l := range adapterListeners(o, manager, publish) {
		var names []string
		for _, a := range l.adapters {
			names = append(names, a.Name)
		}
		bound, err := s.openEndpoint(o, l.Endpoint, l.role, secure(IceListener(l.Type), names...), l.adapters...)
		if err != nil {
			return fmt.Errorf("%s.Endpoints: %w", names[0], err)
		}
		for _, a := range l.adapters {
			for _, e := range o.publishedEndpoints(a, l.Endpoint, bound, host) {
				h, port, err := published(bound, e.Host, "ice-published", plainHost(o.IcePublished))
				if err != nil {
					return err
				}
				e.Host, e.Port = h, int32(port)
				if !slices.Contains(advertised[a], e.String()) { // a host name may have several listeners
					advertised[a] = append(advertised[a], e.String())
				}
			}
		}
	}
	for a := range advertised {
		if len(a.Published) > 0 && o.IcePublished == "" {
			advertised[a] = endpointStrings(a.Published)
		}
	}
	s.published["ice"] = advertised[manager]
	if !slices.Equal(advertised[manager], advertised[publish]) {
		s.published[ice.PublishListener] = advertised[publish]
	}
	return nil
}

func endpointStrings(endpoints []proto.Endpoint) []string {
	var all []string
	for _, e := range endpoints {
		all = append(all, e.String())
	}
	return all
}

type adapterListener struct {
	iceconfig.Endpoint
	role     ice.Role
	adapters []*iceconfig.Adapter
}

// adapterListeners lists the sockets of the two adapters. They share any endpoint that both name, and all endpoints if
// only one adapter is configured.
func adapterListeners(o *options, manager, publish *iceconfig.Adapter) []adapterListener {
	var all []adapterListener
	both := []*iceconfig.Adapter{manager, publish}
	for i, role := range []ice.Role{ice.RoleManager, ice.RolePublish} {
		for _, e := range both[i].Endpoints {
			same := slices.IndexFunc(all, func(l adapterListener) bool {
				return e.Port != 0 && l.Type == e.Type && o.addressOf(l.Endpoint) == o.addressOf(e)
			})
			switch {
			case same < 0 && both[1-i].From == nil:
				all = append(all, adapterListener{e, ice.RoleAll, both})
			case same < 0:
				all = append(all, adapterListener{e, role, both[i : i+1]})
			case all[same].role != role:
				all[same].role, all[same].adapters = ice.RoleAll, both
			}
		}
	}
	return all
}

// openEndpoint opens one socket and returns its address.
func (s *sockets) openEndpoint(o *options, e iceconfig.Endpoint, role ice.Role, secure *tls.Config,
	adapters ...*iceconfig.Adapter) (net.Addr, error) {
	at, k := o.addressOf(e), iceKindOf(e.Type)
	if e.Type == proto.EndpointUDP {
		p, err := net.ListenPacket(o.networkOf("udp", e), at)
		if err != nil {
			return nil, err
		}
		s.packets = append(s.packets, icePackets{s.gate.packets("udp", o.allowList("ice"), p), role})
		if size := o.IceService.UDPBuffer; size > 0 {
			err = p.(*net.UDPConn).SetReadBuffer(size)
		}
		return p.LocalAddr(), err
	}
	l, err := net.Listen(o.networkOf("tcp", e), at)
	if err != nil {
		return nil, err
	}
	s.addListening(k.name, l.Addr().String())
	k.transport.Origins = commonOrigins(adapters)
	if k.secure {
		k.transport.TLS = secure
	}
	l = s.restrict(o, k.name, k.transport.Name, l)
	s.ice = append(s.ice, iceSocket{s.byPeer[k.transport.Name].Listener(l), k.transport, role})
	return l.Addr(), nil
}

// commonOrigins returns the web origins that all of a listener's adapters allow, for Transport.Origins.
func commonOrigins(adapters []*iceconfig.Adapter) string {
	var all []string
	for _, a := range adapters {
		all = append(all, a.Origins...)
	}
	if len(all) == 0 {
		return ""
	}
	for _, a := range adapters {
		all = slices.DeleteFunc(all, func(o string) bool { return len(a.Origins) > 0 && !slices.Contains(a.Origins, o) })
	}
	return cmp.Or(strings.Join(all, " "), "none") // no origin has this form
}

// publishedByName is publishedEndpoints by the rule of Ice 3.8: an adapter that other hosts can reach publishes the
// machine's name, and none of its loopback endpoints.
func (o *options) publishedByName(a *iceconfig.Adapter, e iceconfig.Endpoint, bound netip.AddrPort, name string) []proto.Endpoint {
	external := func(e iceconfig.Endpoint) bool { return firstExternal([]string{o.addressOf(e)}) != "" }
	ip := bound.Addr().Unmap()
	byBindFlag := !e.IP.IsValid() && !ip.IsUnspecified() // the name may lead to another interface
	switch {
	case ip.IsLoopback() && slices.ContainsFunc(a.Endpoints, external):
		return nil
	case ip.IsLoopback() || byBindFlag:
		name = ip.String()
	}
	e.Host, e.Port = cmp.Or(a.PublishedHost, name), int32(bound.Port())
	return []proto.Endpoint{e.Endpoint}
}

// publishedEndpoints returns the endpoints to put in proxies for a bound endpoint. For a wildcard address it uses
// every interface, as Ice 3.7 does. If the node has chosen its address by its own rules, it uses that: peerHost.
func (o *options) publishedEndpoints(a *iceconfig.Adapter, e iceconfig.Endpoint, bound net.Addr, peerHost string) []proto.Endpoint {
	if machine, err := os.Hostname(); err == nil && o.IceService.Version.PublishesHostName && o.Advertise == "" {
		at, _ := netip.ParseAddrPort(bound.String()) // cannot fail: it is a socket's address
		return o.publishedByName(a, e, at, machine)
	}
	name := e.Host
	if _, err := netip.ParseAddr(name); err == nil {
		name = ""
	}
	addresses := boundAt(bound)
	if at, _ := netip.ParseAddrPort(addresses[0]); at.Addr().IsUnspecified() {
		interfaces := slices.DeleteFunc(slices.Clone(addresses[1:]), func(at string) bool {
			return e.IPVersion == 6 && !strings.HasPrefix(at, "[")
		})
		asIce := o.IceBox && !o.IceOlderData && o.Advertise == "" || net.ParseIP(peerHost).IsLoopback()
		if asIce && len(interfaces) > 0 {
			addresses = interfaces
		} else {
			addresses, name = addresses[:1], peerHost
		}
	}
	var all []proto.Endpoint
	for _, address := range addresses {
		at, _ := netip.ParseAddrPort(address) // cannot fail: it is a socket's address
		e.Host, e.Port = cmp.Or(a.PublishedHost, name, o.Advertise, at.Addr().Unmap().String()), int32(at.Port())
		all = append(all, e.Endpoint)
	}
	return slices.CompactFunc(all, func(a, b proto.Endpoint) bool { return a.Host == b.Host })
}

// checkPublished rejects an --ice-published with ports if the adapters listen on different ports.
func (o *options) checkPublished() error {
	_, _, err := net.SplitHostPort(o.IcePublished)
	listeners := adapterListeners(o, &o.IceService.Manager, &o.IceService.Publish)
	separate := slices.ContainsFunc(listeners, func(l adapterListener) bool {
		return l.role != ice.RoleAll && l.Type != proto.EndpointUDP
	})
	if separate && (err == nil || strings.Contains(o.IcePublished, " -")) {
		return usagef("--ice-published names ports for both adapters, but they listen separately: set %s.PublishedEndpoints and %s.PublishedEndpoints, or serve both with --ice",
			o.IceService.Manager.Name, o.IceService.Publish.Name)
	}
	return nil
}

// hadSharedAdapters reports whether this node has run with both adapters on the same ports. Publisher proxies from that
// time also name the topic manager's port, where oneway events would otherwise be lost without an error.
func (n *Node) hadSharedAdapters() (bool, error) {
	marker := filepath.Join(n.options.DataDir, "separate-adapters")
	if _, err := os.Stat(marker); err == nil || len(n.sockets.published[ice.PublishListener]) == 0 {
		return false, nil
	}
	if n.cluster.Identity().State != logstore.Member {
		return false, atomicfile.Write(marker, nil)
	}
	n.log.Warn("the topic manager's port still accepts events for older proxies; to end that, create this file and restart", "file", marker)
	return true, nil
}
