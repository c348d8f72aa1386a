package relay_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"floe/scripts/floetest/memnet"
)

// lan is a container network, whose addresses pass from host to host. An address without a host is silent, unless it was
// vacated in order. A name leads to the oldest host that has it, as a Service can.
type lan struct {
	wires *memnet.Network

	mu       sync.Mutex
	hosts    []*lanHost // oldest first
	created  int
	refusing map[string]bool
}

// lanHost implements rmrapp.Network. Its listeners are at an address of lan.wires that never changes.
type lanHost struct {
	lan        *lan
	name, wire string
	ip         string // guarded by lan.mu, like cut
	cut        bool
}

func (l *lan) attach(name, ip string) *lanHost {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.created++
	h := &lanHost{lan: l, name: name, ip: ip, wire: fmt.Sprint("127.1.0.", l.created)}
	l.hosts = append(l.hosts, h)
	delete(l.refusing, ip)
	return h
}

func (l *lan) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *lan) detach(h *lanHost) {
	l.update(func() { l.hosts = slices.DeleteFunc(l.hosts, func(other *lanHost) bool { return other == h }) })
}

// find returns a copy of the host with a name or address.
func (l *lan) find(host string) (found lanHost, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.hosts {
		if h.name == host || h.ip == host || h.wire == host {
			return *h, nil
		}
	}
	if net.ParseIP(host) == nil {
		return lanHost{}, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return lanHost{ip: host, wire: "127.1.0.0", cut: !l.refusing[host]}, nil
}

func (l *lan) resolve(_ context.Context, host string) ([]netip.Addr, error) {
	found, err := l.find(host)
	if err != nil {
		return nil, err
	}
	return []netip.Addr{netip.MustParseAddr(found.ip)}, nil
}

func (h *lanHost) Listen(network, address string) (net.Listener, error) {
	_, port, _ := net.SplitHostPort(address)
	return h.lan.wires.Listen(network, net.JoinHostPort(h.wire, port))
}

func (h *lanHost) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	from, _ := h.lan.find(h.wire)
	to, err := h.lan.find(host)
	if err != nil {
		return nil, err
	}
	if from.cut || to.cut {
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}

	nc, err := h.lan.wires.DialFrom(ctx, netip.MustParseAddr(from.ip), net.JoinHostPort(to.wire, port))
	if err != nil {
		return nil, err
	}
	return lanConn{nc.(*memnet.Conn), netip.MustParseAddrPort(net.JoinHostPort(to.ip, port))}, nil
}

type lanConn struct {
	*memnet.Conn
	remote netip.AddrPort
}

func (c lanConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }
