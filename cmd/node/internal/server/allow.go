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

// gate lets in those from this machine and from the ranges of --allow-from.
// Others are counted, and told of in the log. It is safe for concurrent use.
type gate struct {
	log    hclog.Logger
	ranges []netip.Prefix

	told seldom.Lines[netip.Addr] // for each listener

	mu      sync.Mutex
	refused map[string]uint64 // by listener, as the metrics name it
}

func newGate(ranges []netip.Prefix, log hclog.Logger) *gate {
	return &gate{log: log, ranges: ranges, refused: map[string]uint64{}}
}

// listener filters the connections of one. Without ranges it listens on this
// machine alone, and nobody is refused.
func (g *gate) listener(name string, l net.Listener) net.Listener {
	g.watch(name)
	if len(g.ranges) == 0 {
		return l
	}
	return &allowed{l, g, name}
}

// packets does the same for datagrams.
func (g *gate) packets(name string, p net.PacketConn) net.PacketConn {
	g.watch(name)
	if len(g.ranges) == 0 {
		return p
	}
	return &allowedPackets{p, g, name}
}

// watch has a listener counted, from 0 on; it is not served yet.
func (g *gate) watch(listener string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused[listener] = 0
}

// counts returns how many were refused at each listener.
func (g *gate) counts() map[string]uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.refused)
}

// lets tells whether one who comes to a listener may in. what is a
// connection or a datagram.
func (g *gate) lets(listener, what string, at, from net.Addr) bool {
	ip := ipOf(from)
	if mayIn(ip, g.ranges) {
		return true
	}
	g.count(listener)
	if withheld, say := g.told.May(listener, ip, time.Now()); say {
		g.log.Warn(what+" refused by --allow-from", "listener", at, "peer", from, "suppressed", withheld)
	}
	return false
}

func (g *gate) count(listener string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused[listener]++
}

// allowed is a listener with a gate.
type allowed struct {
	net.Listener
	gate *gate
	name string
}

// Accept returns the next connection that is allowed; others are closed.
func (a *allowed) Accept() (net.Conn, error) {
	for {
		c, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if a.gate.lets(a.name, "connection", a.Addr(), c.RemoteAddr()) {
			return c, nil
		}
		_ = c.Close() // never used
	}
}

// allowedPackets does the same for datagrams.
type allowedPackets struct {
	net.PacketConn
	gate *gate
	name string
}

// ReadFrom returns the next datagram that is allowed.
func (a *allowedPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := a.PacketConn.ReadFrom(b)
		if err != nil || a.gate.lets(a.name, "datagram", a.LocalAddr(), from) {
			return n, from, err
		}
	}
}

// ipOf is the address of one who comes, as ranges have it.
func ipOf(from net.Addr) netip.Addr {
	ap, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap().WithZone("")
}

func mayIn(ip netip.Addr, ranges []netip.Prefix) bool {
	return ip.IsLoopback() || slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Contains(ip) })
}
