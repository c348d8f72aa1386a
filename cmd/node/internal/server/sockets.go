package server

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"floe/transport/ice"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/rmr/relay"
	"floe/transport/socket"
)

// sockets holds the listeners of the protocol adapters.
type sockets struct {
	gate    *gate
	byPeer  peerCounters
	ice     []iceSocket
	packets []icePackets
	// plain maps the name of each non-Ice listener to its sockets.
	plain map[string][]net.Listener
	// listening maps a listener's name to its bound addresses, for display. published maps it to its advertised
	// addresses.
	listening map[string]string
	published map[string][]string
}

type iceSocket struct {
	net.Listener
	transport server.Transport
	role      ice.Role
}

type icePackets struct {
	net.PacketConn
	role ice.Role
}

type iceKind struct {
	name      string
	kind      proto.EndpointType
	transport server.Transport
	secure    bool
}

// iceKinds are the listeners that carry Ice.
var iceKinds = []iceKind{
	{"ice", proto.EndpointTCP, server.Transport{Name: "tcp"}, false},
	{"ice-ssl", proto.EndpointSSL, server.Transport{Name: "ssl"}, true},
	{"ice-ws", proto.EndpointWS, server.Transport{Name: "ws", WebSocket: true}, false},
	{"ice-wss", proto.EndpointWSS, server.Transport{Name: "wss", WebSocket: true}, true},
}

// openSockets opens all listeners. host is advertised for those with a wildcard address. secure supplies the TLS
// settings for Ice, gate restricts the plaintext listeners, and byPeer counts connections.
func openSockets(o *options, host string, secure adapterTLS, gate *gate, byPeer peerCounters) (*sockets, error) {
	s := &sockets{
		gate: gate, byPeer: byPeer, plain: map[string][]net.Listener{},
		listening: map[string]string{}, published: map[string][]string{},
	}
	if err := s.openAll(o, host, secure); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *sockets) openAll(o *options, host string, secure adapterTLS) error {
	for _, k := range iceKinds {
		transport := k.transport
		if k.secure && len(o.at[k.name]) > 0 {
			transport.TLS = secure(k.name, o.IceService.Manager.Name, o.IceService.Publish.Name)
			transport.StaysSecure = true
		}
		for _, at := range o.at[k.name] {
			if err := s.openIce(o, k.name, at, host, k.kind, transport); err != nil {
				return err
			}
		}
	}
	if err := s.openAdapters(o, host, secure); err != nil {
		return err
	}
	for _, name := range plainKinds {
		for _, at := range o.at[name] {
			if err := s.openPlain(o, name, at, host); err != nil {
				return err
			}
		}
	}
	if err := s.override(o); err != nil {
		return err
	}
	return s.checkStaysSecure(o)
}

// checkStaysSecure returns an error if clients of --ice-ssl or --ice-wss would get proxies without a TLS endpoint.
func (s *sockets) checkStaysSecure(o *options) error {
	if len(o.at["ice-ssl"])+len(o.at["ice-wss"]) == 0 {
		return nil
	}
	for _, list := range [][]string{s.published["ice"], s.published[ice.PublishListener],
		endpointStrings(o.IceService.Manager.Replicated), endpointStrings(o.IceService.Publish.Replicated)} {
		text := strings.Join(list, ":")
		endpoints, _ := proto.ParseEndpoints(text) // cannot fail, unless the list is empty
		if len(list) > 0 && !slices.ContainsFunc(endpoints, func(e proto.Endpoint) bool { return iceKindOf(e.Type).secure }) {
			return usagef("the published endpoints %q would lead clients of --ice-ssl and --ice-wss to plaintext: "+
				"add an ssl or wss endpoint to them, or turn those listeners off", text)
		}
	}
	return nil
}

// plainKinds lists the non-Ice listeners.
var plainKinds = []string{"http", "metrics", "rmr", "rmr-topics", "rtg", "nbi", "nats", "nats-ws"}

// openPlain opens one non-Ice listener.
func (s *sockets) openPlain(o *options, name, at, host string) error {
	l, err := listen(name, at)
	if err != nil {
		return err
	}
	s.addListening(name, l.Addr().String())
	flag, override := publishedAs(o, name)
	advertised, port, err := published(l.Addr(), advertisedFor(l.Addr(), host, o), flag, override)
	if err != nil {
		return err
	}
	s.published[name] = append(s.published[name], net.JoinHostPort(advertised, strconv.Itoa(port)))
	if name == "rmr" || name == "rmr-topics" {
		s.publishBound(name, l.Addr())
	}
	l = s.restrict(o, name, name, l)
	s.plain[name] = append(s.plain[name], s.byPeer[name].Listener(l))
	return nil
}

// publishBound publishes the bind addresses of an RMR listener that differ from its advertised ones. Other nodes need
// them to detect a route that leads to this listener.
func (s *sockets) publishBound(name string, at net.Addr) {
	for _, address := range boundAt(at) {
		if !slices.Contains(s.published[name], address) {
			s.published[relay.BoundListener] = append(s.published[relay.BoundListener], address)
		}
	}
}

// boundAt returns a listener's address. For a wildcard address, it adds the addresses at which other machines can reach
// it.
func boundAt(at net.Addr) []string {
	bound, err := netip.ParseAddrPort(at.String())
	if err != nil || !bound.Addr().IsUnspecified() {
		return []string{at.String()}
	}
	out := []string{at.String()}
	all, _ := net.InterfaceAddrs() // if this fails, the wildcard address alone is returned
	for _, a := range all {
		p, err := netip.ParsePrefix(a.String())
		if err != nil {
			continue
		}
		ip := p.Addr().Unmap()
		if !ip.IsLoopback() && !ip.IsLinkLocalUnicast() && (ip.Is4() || bound.Addr().Is6()) {
			out = append(out, netip.AddrPortFrom(ip, bound.Port()).String())
		}
	}
	return out
}

// publishedAs returns the flag that overrides a listener's advertised address, and its value.
func publishedAs(o *options, name string) (flag, text string) {
	switch name {
	case "rmr":
		return "rmr-published", o.RMRPublished
	case "rmr-topics": // use only the host: the port belongs to --rmr
		text = o.RMRPublished
		if host, _, err := net.SplitHostPort(text); err == nil {
			text = host
		}
		return "rmr-published", text
	case "rtg":
		return "rtg-published", o.RTGPublished
	case "nats":
		return "nats-published", o.NATS.address()
	}
	return "", ""
}

func (s *sockets) openIce(o *options, name, at, host string, kind proto.EndpointType, t server.Transport) error {
	var packets net.PacketConn
	l, err := net.Listener(nil), error(nil)
	if kind == proto.EndpointTCP {
		l, packets, err = listenBoth(name, at)
	} else {
		l, err = listen(name, at)
	}
	if err != nil {
		return err
	}
	s.addListening(name, l.Addr().String())
	advertised, port, err := published(l.Addr(), advertisedFor(l.Addr(), host, o), "ice-published", plainHost(o.IcePublished))
	if err != nil {
		return err
	}
	s.published["ice"] = append(s.published["ice"], endpoint(kind, advertised, port))
	if t.WebSocket && firstExternal([]string{l.Addr().String()}) == "" {
		t.LocalPages = true
		t.PageHosts = o.pageHosts()
	}
	l = s.restrict(o, name, t.Name, l)
	s.ice = append(s.ice, iceSocket{s.byPeer[t.Name].Listener(l), t, ice.RoleAll})
	if packets != nil {
		s.packets = append(s.packets, icePackets{s.gate.packets("udp", o.allowList("ice"), packets), ice.RoleAll})
		s.published["ice"] = append(s.published["ice"], endpoint(proto.EndpointUDP, advertised, port))
	}
	return nil
}

// override replaces the advertised Ice endpoints if --ice-published is a list of endpoints.
func (s *sockets) override(o *options) error {
	text := o.IcePublished
	if !strings.Contains(text, " -") {
		return nil
	}
	endpoints, err := proto.ParseEndpoints(text)
	if err != nil {
		return usagef("--ice-published: %v", err)
	}
	s.published["ice"] = endpointStrings(endpoints)
	delete(s.published, ice.PublishListener)
	return nil
}

func plainHost(text string) string {
	if strings.Contains(text, " -") {
		return ""
	}
	return text
}

// advertisedFor returns the host to advertise instead of the bound one, or "" to advertise the bound one.
func advertisedFor(bound net.Addr, host string, o *options) string {
	if o.Advertise != "" {
		return o.Advertise
	}
	if h, _, err := net.SplitHostPort(bound.String()); err == nil && net.ParseIP(h).IsUnspecified() {
		return host
	}
	return ""
}

func (s *sockets) addListening(name, at string) {
	s.listening[name] = strings.TrimSpace(s.listening[name] + " " + at)
}

// iceAddresses returns the bound addresses of the Ice listeners.
func (s *sockets) iceAddresses() []netip.AddrPort {
	var bound []netip.AddrPort
	for _, l := range s.ice {
		if tcp, ok := l.Addr().(*net.TCPAddr); ok {
			bound = append(bound, tcp.AddrPort())
		}
	}
	return bound
}

// close closes the sockets of a node that will not serve them.
func (s *sockets) close() {
	for _, l := range s.ice {
		_ = l.Close()
	}
	for _, p := range s.packets {
		_ = p.Close()
	}
	for _, list := range s.plain {
		for _, l := range list {
			_ = l.Close()
		}
	}
}

// peerCounters holds each listener's connection counters per remote address. The key is the listener's metric label.
type peerCounters map[string]*socket.Peers

func newPeerCounters() peerCounters {
	b := peerCounters{"peer": {}}
	for _, k := range iceKinds {
		b[k.transport.Name] = &socket.Peers{}
	}
	for _, name := range plainKinds {
		b[name] = &socket.Peers{}
	}
	b["metrics"] = b["http"] // one server handles both, under one label
	return b
}

// traffic returns a listener's counters, or nil for a datagram listener.
func (b peerCounters) traffic(listener string) []socket.PeerTraffic {
	if p := b[listener]; p != nil {
		return p.Figures()
	}
	return nil
}
