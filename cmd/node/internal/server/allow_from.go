package server

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/seldom"
)

// allowList returns the ranges to which --allow-from restricts a listener, or none if it does not.
func (o *options) allowList(name string) []netip.Prefix {
	inCommon := o.needsAllowList(name) || o.IceBox && usesIceTLS(name) // IceSSL properties may admit anybody
	if own := o.AllowFromFor[name]; len(own) > 0 || !inCommon {
		return own
	}
	return o.AllowFrom
}

// ownLists returns the lists that --allow-from gives to single listeners.
func (o *options) ownLists() map[string][]string {
	lists := map[string][]string{}
	for name, ranges := range o.AllowFromFor {
		for _, p := range ranges {
			lists[name] = append(lists[name], p.String())
		}
	}
	return lists
}

// needsAllowList reports whether only addresses protect a listener, so that the common list covers it.
func (o *options) needsAllowList(name string) bool {
	return name != "peer" && name != "http" && !usesIceTLS(name) && !o.encryptedNATS(name)
}

// restrict applies --allow-from to l, a socket of the listener with that name. label names it in metrics.
func (s *sockets) restrict(o *options, name, label string, l net.Listener) net.Listener {
	if name == "metrics" { // its health checks answer any address, so mayScrape applies the list to each request
		s.gate.register(label)
		return l
	}
	if ranges := o.allowList(name); len(ranges) > 0 || o.needsAllowList(name) {
		return s.gate.listener(label, ranges, l)
	}
	return l
}

// mayScrape applies --allow-from to a request for /metrics on the metrics listener.
func (n *Node) mayScrape(local, client net.Addr) bool {
	ranges := n.options.allowList("metrics")
	return len(ranges) == 0 || n.gate.admits("metrics", "scrape", ranges, local, client) // without a list, it binds loopback
}

// admitPeers applies the peer port's own list, if it has one, in addition to also, which may be nil.
func (n *Node) admitPeers(also func(netip.Addr) bool) func(netip.Addr) bool {
	ranges := n.options.allowList("peer")
	if len(ranges) == 0 {
		return also
	}
	n.gate.register("peer")
	at, _ := net.ResolveTCPAddr("tcp", n.options.at["peer"][0]) // only logged
	return func(ip netip.Addr) bool {
		from := net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))
		return n.gate.admits("peer", "peer", ranges, at, from) && (also == nil || also(ip))
	}
}

// gate enforces --allow-from. It admits clients on this machine and in the allowed ranges, and counts and logs the
// rest. It is safe for concurrent use.
type gate struct {
	log hclog.Logger

	logged seldom.Lines[netip.Addr] // rate-limits the log per listener and address
	secure refusedTLS

	mu      sync.Mutex
	refused map[string]uint64 // keyed by the listener's metric label
}

func newGate(log hclog.Logger) *gate {
	return &gate{log: log, refused: map[string]uint64{}}
}

// listener wraps l to reject disallowed clients. Without ranges it returns l, which then has TLS, is bound to loopback,
// or was opened by an Ice configuration in place of icebox. name is its metric label.
func (g *gate) listener(name string, ranges []netip.Prefix, l net.Listener) net.Listener {
	g.register(name)
	if len(ranges) == 0 {
		return l
	}
	return &gatedListener{l, g, name, ranges}
}

// packets is like listener, for datagrams.
func (g *gate) packets(name string, ranges []netip.Prefix, p net.PacketConn) net.PacketConn {
	g.register(name)
	if len(ranges) == 0 {
		return p
	}
	return &gatedPacketConn{p, g, name, ranges}
}

// register creates a listener's counter, so that its metric exists before the first refusal.
func (g *gate) register(listener string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused[listener] = 0
}

// counts returns the number of refusals per listener.
func (g *gate) counts() map[string]uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.refused)
}

// admits reports whether a client may use a listener, and counts and logs a refusal. what is "connection",
// "datagram" or "scrape".
func (g *gate) admits(listener, what string, ranges []netip.Prefix, at, from net.Addr) bool {
	ip := ipOf(from)
	if isAllowed(ip, ranges) {
		return true
	}
	g.count(listener)
	if listener == "ssl" || listener == "wss" {
		g.secure.forAddress(ip, "ice-"+listener, ranges)
	}
	if withheld, ok := g.logged.May(listener, ip, time.Now()); ok {
		g.log.Warn(what+" refused by --allow-from", "listener", at, "peer", from, "suppressed", withheld)
	}
	return false
}

func (g *gate) count(listener string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused[listener]++
}

// gatedListener is a net.Listener filtered by a gate.
type gatedListener struct {
	net.Listener
	gate   *gate
	name   string
	ranges []netip.Prefix
}

// Accept returns the next allowed connection, and closes the others.
func (a *gatedListener) Accept() (net.Conn, error) {
	for {
		c, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if a.gate.admits(a.name, "connection", a.ranges, a.Addr(), c.RemoteAddr()) {
			return c, nil
		}
		_ = c.Close()
	}
}

// gatedPacketConn is a net.PacketConn filtered by a gate.
type gatedPacketConn struct {
	net.PacketConn
	gate   *gate
	name   string
	ranges []netip.Prefix
}

// ReadFrom returns the next allowed datagram.
func (a *gatedPacketConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := a.PacketConn.ReadFrom(b)
		if err != nil || a.gate.admits(a.name, "datagram", a.ranges, a.LocalAddr(), from) {
			return n, from, err
		}
	}
}

// ipOf returns a client's IP address, normalized for comparison with prefixes.
func ipOf(from net.Addr) netip.Addr {
	ap, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap().WithZone("")
}

func isAllowed(ip netip.Addr, ranges []netip.Prefix) bool {
	return ip.IsLoopback() || slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Contains(ip) })
}
