package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// accept serves the connections that next returns, until Shutdown.
func (p *Port) accept(next func() (net.Conn, error)) {
	var last net.Conn
	counted := func() (_ net.Conn, err error) {
		for last, err = next(); err == nil && !p.admits(last.RemoteAddr()); last, err = next() {
			_ = last.Close()
		}
		if err != nil || p.cfg.Count == nil {
			return last, err
		}
		return p.cfg.Count(last), nil
	}
	_ = p.gate.Serve(p.draining.Done(), counted, func(nc net.Conn) { // fails only at Shutdown
		tcp := last.(tcpConn)
		p.wg.Go(func() { p.open(nc, tcp, func() { p.gate.Release(nc) }) })
	})
}

func (p *Port) admits(from net.Addr) bool {
	return p.cfg.Admit == nil || p.cfg.Admit(from.(*net.TCPAddr).AddrPort().Addr())
}

func (p *Port) admitsDatagram(from netip.Addr) bool {
	admitted := p.cfg.Admit == nil || p.cfg.Admit(from)
	return admitted && !p.callsOnly(from)
}

func (p *Port) callsOnly(from netip.Addr) bool {
	return p.cfg.CallsOnly != nil && p.cfg.CallsOnly(from)
}

// open performs the handshake on an accepted connection and dispatches it by kind. tcp is the underlying socket.
func (p *Port) open(accepted net.Conn, tcp tcpConn, released func()) {
	detectDeadPeer(tcp, 2*p.cfg.PeerTimeout)
	w := newWindowed(accepted, tcp, false)
	var nc net.Conn = w
	if p.cfg.WrapAccepted != nil {
		nc = p.cfg.WrapAccepted(w)
	}
	// A connection moves from p.handshaking to p.accepted, so that Shutdown can close unfinished handshakes first. It
	// is released when it leaves the last set that it was in.
	pending, ok := p.handshaking.add(nc, nil)
	if !ok {
		released()
		return
	}
	hello, err := p.handshake(nc, accepted.RemoteAddr())
	if err != nil {
		_ = pending.Close()
		released()
		p.reject(nc.RemoteAddr(), err)
		return
	}
	k := hello.kind
	if k != kindRPC && k != kindLink && k != kindRelay && isForeign(nc) {
		_ = pending.Close()
		released()
		p.reject(nc.RemoteAddr(), fmt.Errorf("%s: %w", k, errForeign))
		return
	}
	w.setKind(k)
	w.on.Store(k == kindEvents || k == kindRPC)
	if k == kindGossip && nc == w {
		nc = accepted // gossip needs no send window
	}
	if p.cfg.WrapAccepted == nil && k != kindRelay {
		nc = newRecordConn(nc, p.cfg.recordTimeout(k))
	}
	c, ok := p.accepted.add(nc, released)
	p.handshaking.remove(pending)
	if ok {
		p.dispatch(c, w, k)
	}
}

// reject logs and counts a failed handshake, unless it was a port probe or the port is shutting down.
func (p *Port) reject(peer net.Addr, err error) {
	if !errors.Is(err, errProbe) && !p.isDraining() {
		p.gate.BadInput(peer, err)
	}
}

func (p *Port) isDraining() bool { return p.draining.Err() != nil }

// errProbe marks a connection that closed without sending anything, as port probes do.
var errProbe = errors.New("closed without a byte")

// handshake reads the preamble within the handshake timeout and responds to it.
func (p *Port) handshake(nc net.Conn, from net.Addr) (preamble, error) {
	if err := nc.SetDeadline(time.Now().Add(p.cfg.HandshakeTimeout)); err != nil {
		return preamble{}, err
	}
	hello, n, err := readPreamble(nc)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return preamble{}, fmt.Errorf("no preamble within %s: %w", p.cfg.HandshakeTimeout, errNoPreamble)
	case n == 0 && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return preamble{}, errProbe
	case err != nil:
		return preamble{}, err
	}
	response := preamble{version: version, kind: hello.kind, status: p.statusFor(hello)}
	if response.status == statusOK && hello.kind != kindRPC && p.callsOnly(from.(*net.TCPAddr).AddrPort().Addr()) {
		response.status = statusClosed
	}
	b := response.bytes()
	if _, err := nc.Write(b[:]); err != nil {
		return preamble{}, err
	}
	switch response.status {
	case statusVersion, statusKind:
		return preamble{}, fmt.Errorf("preamble of version %d, %s", hello.version, hello.kind)
	case statusClosed:
		return preamble{}, errProbe // not the peer's fault, so not counted as bad input
	}
	return hello, nc.SetDeadline(time.Time{})
}

// statusFor returns the status with which to respond to a preamble.
func (p *Port) statusFor(hello preamble) status {
	if hello.version != version || hello.status != statusOK {
		return statusVersion
	}
	open := false
	switch hello.kind {
	case kindRaft:
		open = !p.raft.closed()
	case kindGossip:
		open = !p.gossip.closed()
	case kindRPC:
		open = p.serving.Load() != nil
	case kindEvents:
		open = p.streams.Load() != nil
	case kindLink:
		if p.cfg.WrapAccepted == nil {
			return statusKind
		}
		open = !p.links.closed()
	case kindRelay:
		open = p.relays.Load() != nil && !p.links.closed()
	default:
		return statusKind
	}
	if !open || p.isDraining() {
		return statusClosed
	}
	return statusOK
}

// dispatch passes c to the server for its kind. w is the connection underneath c.
func (p *Port) dispatch(c *conn, w *windowed, k kind) {
	switch k {
	case kindRaft:
		p.raft.hand(c)
	case kindGossip:
		p.gossip.hand(c)
	case kindLink:
		p.links.hand(c)
	case kindRelay:
		p.serveRelay(c)
	case kindRPC:
		p.handlers.serve(func() { p.serveCalls(c) })
	case kindEvents:
		p.cfg.prepareForStream(w.tcp)
		p.handlers.serve(func() { p.serveStream(c, w) })
	}
}

// handOver passes c to send, and closes it if its listener does not accept it within the handshake timeout.
func (p *Port) handOver(c *conn, send func(c *conn, timeout <-chan time.Time) bool) {
	timer := time.NewTimer(p.cfg.HandshakeTimeout)
	defer timer.Stop()
	accepted := send(c, timer.C)
	if !accepted {
		_ = c.Close()
	}
}
