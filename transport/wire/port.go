// Package wire implements floe's peer port (--peer, 7400): one TCP listener and one UDP socket with the same port
// number. It carries all traffic between floe nodes, and between nodes and floe's own clients. Start with [Listen] and
// [Client.Call].
//
// A TCP connection begins with an eight-byte preamble that names its kind:
//
//	raft    passed to hashicorp/raft through [Port.RaftLayer]
//	gossip  passed to memberlist through [Port.GossipTransport], which also owns the UDP socket
//	rpc     concurrent requests with one reply each; see [Client.Call] and [Port.Serve]
//	events  framed byte streams; see [Client.OpenStream] and [Port.ServeStreams]
//	link    a byte stream from another cluster, only with TLS; see [Client.OpenLink] and [Port.LinkListener]
//	relay   the same through a shared address, also without TLS; see [Client.OpenRelay] and [Port.ServeRelays]
//
// The package only moves bytes; it knows nothing about topics, commands or membership. Its API uses plain Go types, so
// that package cluster can describe what it needs with its own interfaces.
//
// DESIGN.md has the frame formats and the reasons for them.
package wire

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/internal/listen"
	"floe/transport/resolve"
)

// lastGrace is how long Shutdown waits for handlers after it has cancelled
// their contexts and closed their connections.
const lastGrace = time.Second

// Port is an open peer port. Its methods are safe for concurrent use.
type Port struct {
	cfg       Config
	listener  net.Listener
	advertise string

	client *Client
	raft   *raftLayer
	gossip *gossip
	links  *kindListener

	// serving and streams hold the arguments of Serve and ServeStreams.
	serving atomic.Pointer[Handler]
	streams atomic.Pointer[func(context.Context, *Stream)]
	slots   chan struct{} // semaphore that limits the running handlers

	relays atomic.Pointer[relayRouter] // the argument of ServeRelays

	refusedCalls atomic.Uint64

	gate        *listen.Gate
	handlers    handlers
	handshaking connSet // connections that have not finished the handshake
	accepted    connSet // connections that have
	wg          sync.WaitGroup

	draining context.Context // canceled when Shutdown begins; new work is refused
	drain    context.CancelFunc
	stopping context.Context // canceled when Shutdown stops waiting for handlers
	stop     context.CancelFunc
	once     sync.Once
	done     chan struct{}
}

// Stats holds a port's counters since it was opened. Conns is the number of currently open TCP connections.
type Stats struct {
	BadInput       uint64 // connections closed for invalid input or a stall
	RefusedConns   uint64 // connections over a limit
	DroppedPackets uint64 // gossip packets dropped because memberlist was behind
	AcceptErrors   uint64 // failed accepts, for example when out of file descriptors
	RefusedCalls   uint64 // calls over a limit
	Conns          int
}

// Listen opens the port and starts accepting. RPC and stream connections are refused with a [NotNowError] until Serve
// and ServeStreams are called. Raft and gossip connections wait up to the handshake timeout to be accepted by their
// library. The caller must call Shutdown.
func Listen(cfg Config) (*Port, error) {
	cfg = cfg.withDefaults()
	ln, udp, err := sockets(cfg)
	if err != nil {
		return nil, err
	}
	advertise, err := advertised(cfg, ln.Addr().(*net.TCPAddr).AddrPort())
	if err != nil {
		_, _ = ln.Close(), udp.Close()
		return nil, err
	}
	if ip := ln.Addr().(*net.TCPAddr).IP; cfg.Admit != nil && !ip.IsUnspecified() {
		cfg.dial = (&resolve.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}).DialContext
	}
	_ = udp.SetReadBuffer(packetSockBuf) // best effort; the kernel may grant less
	return startPort(cfg, ln, udp, advertise), nil
}

// startPort returns a port that serves the given sockets.
func startPort(cfg Config, ln net.Listener, udp packetConn, advertise string) *Port {
	p := &Port{
		cfg:       cfg,
		listener:  ln,
		advertise: advertise,
		client:    NewClient(cfg.Options),
		slots:     make(chan struct{}, cfg.MaxHandlers),
		gate:      listen.NewGate(cfg.MaxConns, cfg.MaxConnsPerClient, cfg.Log, "listener", cfg.Flag, "address", ln.Addr()),
		done:      make(chan struct{}),
	}
	p.draining, p.drain = context.WithCancel(context.Background())
	p.stopping, p.stop = context.WithCancel(context.Background())
	p.raft, p.links = &raftLayer{newKindListener(p)}, newKindListener(p)
	p.gossip = newGossip(p, udp)
	p.wg.Go(p.gossip.read)
	p.wg.Go(func() { p.accept(ln.Accept) })
	return p
}

// Addr returns the bound address of the TCP listener and the UDP socket.
func (p *Port) Addr() netip.AddrPort {
	return p.listener.Addr().(*net.TCPAddr).AddrPort()
}

// Advertised returns the host:port at which peers reach this port. It is never a wildcard address.
func (p *Port) Advertised() string { return p.advertise }

// Client returns the port's client for calls and streams to other nodes. Shutdown closes it.
func (p *Port) Client() *Client { return p.client }

// BadInput returns the number of connections that were closed for a protocol violation or a stall.
func (p *Port) BadInput() uint64 { return p.gate.Stats().BadInput }

// Stats returns the counters.
func (p *Port) Stats() Stats {
	s := p.gate.Stats()
	return Stats{
		BadInput:       p.BadInput(),
		RefusedConns:   s.Refused,
		DroppedPackets: p.gossip.dropped.Load(),
		AcceptErrors:   s.AcceptErrors,
		RefusedCalls:   p.refusedCalls.Load(),
		Conns:          s.Open,
	}
}

// Shutdown stops accepting connections, and refuses new requests in a way that callers can retry elsewhere. It waits
// for running handlers and stream callbacks until ctx is done. Then it closes every connection, including dialed ones,
// and waits for the port's goroutines. Shut down Raft and memberlist first.
//
// The contexts of stream callbacks are canceled immediately, and those of RPC handlers when ctx is done. An error means
// that a handler was still running.
func (p *Port) Shutdown(ctx context.Context) error {
	p.once.Do(func() {
		p.drain()
		_ = p.listener.Close()
		p.handshaking.closeAll()
		go p.finish(ctx)
	})
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
	}
	select {
	case <-p.done:
		return nil
	case <-time.After(lastGrace):
		return fmt.Errorf("shut down peer port %s: a handler is still running: %w", p.Addr(), ctx.Err())
	}
}

// finish completes the shutdown. It returns when all of the port's other goroutines have exited.
func (p *Port) finish(ctx context.Context) {
	defer close(p.done)
	p.waitServed(ctx)
	p.stop()
	_, _ = p.raft.Close(), p.links.Close() // never fail
	p.gossip.close()
	p.accepted.closeAll()
	p.client.Close()
	p.wg.Wait()
}

// waitServed returns when no RPC or stream connection is left, or ctx is done.
func (p *Port) waitServed(ctx context.Context) {
	select {
	case <-p.handlers.idle():
	case <-ctx.Done():
	}
}

// handlers counts the RPC and stream connections that are being served, so that Shutdown can wait for them.
type handlers struct {
	mu      sync.Mutex
	served  int
	waiting chan struct{} // closed when served drops to 0
}

// serve counts a connection while f runs.
func (h *handlers) serve(f func()) {
	h.count(1)
	defer h.count(-1)
	f()
}

func (h *handlers) count(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.served += n
	if h.served == 0 && h.waiting != nil {
		close(h.waiting)
		h.waiting = nil
	}
}

// idle returns a channel that is closed once no connection is being served.
func (h *handlers) idle() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiting == nil {
		h.waiting = make(chan struct{})
		if h.served == 0 {
			close(h.waiting)
			done := h.waiting
			h.waiting = nil
			return done
		}
	}
	return h.waiting
}
