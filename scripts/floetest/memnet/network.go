// Package memnet is an in-memory TCP network for tests. It uses no sockets, so code that runs on it can be tested in
// virtual time (see package virtual). Connections are buffered, honour deadlines and fail with the errors of package
// net. Start reading at [Network].
package memnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
)

// firstPort is the first port that is given to a connection, or to a listener on port 0.
const firstPort = 32768

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Network connects listeners and dialers by IP address and port. Any address can be used without set-up. In a test
// with virtual time, create the network inside the bubble. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	blackhole map[netip.AddrPort]bool
	nextPort  uint16
}

// New returns a network without listeners.
func New() *Network {
	return &Network{listeners: map[netip.AddrPort]*listener{}, blackhole: map[netip.AddrPort]bool{}, nextPort: firstPort}
}

// Listen is like net.Listen. The address is an IP address, which may be unspecified, and a port, which may be 0.
func (n *Network) Listen(_, address string) (net.Listener, error) {
	at, err := resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		at = n.freePort(at.Addr())
	}
	if n.listeners[at] != nil {
		return nil, opError("listen", at, os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	l := &listener{network: n, at: at, backlog: make(chan *Conn, 4096), closed: make(chan struct{})}
	n.listeners[at] = l
	return l, nil
}

// DialContext is like net.Dialer.DialContext. The connection comes from 127.0.0.1 and is a [*Conn].
func (n *Network) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.DialFrom(ctx, loopback, address)
}

// DialFrom is DialContext for a connection that comes from the given host. As with TCP, it returns before the listener
// has accepted the connection.
func (n *Network) DialFrom(ctx context.Context, from netip.Addr, address string) (net.Conn, error) {
	to, err := resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	if err := ctx.Err(); err != nil {
		return nil, opError("dial", to, err)
	}
	c, timesOut := n.connect(from, to)
	switch {
	case timesOut:
		<-ctx.Done()
		return nil, opError("dial", to, ctx.Err())
	case c == nil:
		return nil, opError("dial", to, os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	return c, nil
}

// connect queues a new connection at the listener for an address, and returns the dialer's end. It returns nil if
// nothing listens there.
func (n *Network) connect(from netip.Addr, to netip.AddrPort) (c *Conn, timesOut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.blackhole[to] {
		return nil, true
	}
	for _, host := range []netip.Addr{to.Addr(), netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		l := n.listeners[netip.AddrPortFrom(host, to.Port())]
		if l == nil {
			continue
		}
		near, far := pipe(n.freePort(from), to)
		select {
		case l.backlog <- far:
			return near, false
		default:
			return nil, true
		}
	}
	return nil, false
}

// Blackhole makes new connections to an address wait until their context ends, as if a firewall dropped the packets.
// The returned function undoes that for later connections.
func (n *Network) Blackhole(address string) (undo func()) {
	at := netip.MustParseAddrPort(address)
	set := func(on bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.blackhole[at] = on
	}
	set(true)
	return func() { set(false) }
}

// freePort returns an address of the host on which nothing listens. The caller holds n.mu.
func (n *Network) freePort(host netip.Addr) netip.AddrPort {
	for {
		at := netip.AddrPortFrom(host, n.nextPort)
		n.nextPort = max(n.nextPort+1, firstPort)
		if n.listeners[at] == nil {
			return at
		}
	}
}

// resolve parses host:port. The only host name that exists is localhost.
func resolve(address string) (netip.AddrPort, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	switch host {
	case "":
		host = "0.0.0.0"
	case "localhost":
		host = loopback.String()
	}
	if _, err := netip.ParseAddr(host); err != nil {
		return netip.AddrPort{}, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return netip.ParseAddrPort(net.JoinHostPort(host, port))
}

func opError(op string, at netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: err}
}

type listener struct {
	network *Network
	at      netip.AddrPort
	backlog chan *Conn
	closed  chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, opError("accept", l.at, net.ErrClosed)
	}
}

// Close implements net.Listener. It resets the connections that were not accepted.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.at] != l {
		return opError("close", l.at, net.ErrClosed)
	}
	delete(l.network.listeners, l.at)
	close(l.closed)
	for {
		select {
		case c := <-l.backlog:
			c.Reset()
		default:
			return nil
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
