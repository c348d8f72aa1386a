package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// accept takes connections from next until Shutdown.
func (p *Port) accept(next func() (net.Conn, error)) {
	var last net.Conn
	counted := func() (_ net.Conn, err error) {
		if last, err = next(); err != nil || p.cfg.Count == nil {
			return last, err
		}
		return p.cfg.Count(last), nil
	}
	_ = p.gate.Serve(p.draining.Done(), counted, func(nc net.Conn) { // fails only at Shutdown
		tcp := last.(tcpConn)
		p.wg.Go(func() { p.open(nc, tcp, func() { p.gate.Release(nc) }) })
	})
}

// open reads the preamble and hands the connection, which runs on tcp, to its kind.
func (p *Port) open(accepted net.Conn, tcp tcpConn, released func()) {
	tune(tcp, 2*p.cfg.PeerTimeout)
	w := newWindowed(accepted, tcp, false)
	var nc net.Conn = w
	if p.cfg.WrapAccepted != nil {
		nc = p.cfg.WrapAccepted(w)
	}
	// Two sets take turns, so that Shutdown can tell the two states apart;
	// the connection ends, and is released, when it leaves its last one.
	early, ok := p.handshaking.add(nc, nil)
	if !ok {
		released()
		return
	}
	hello, err := p.handshake(nc)
	if err != nil {
		_ = early.Close() // err is the one that matters
		released()
		p.reject(nc.RemoteAddr(), err)
		return
	}
	k := hello.kind
	if k != kindRPC && abroad(nc) {
		_ = early.Close()
		released()
		p.reject(nc.RemoteAddr(), fmt.Errorf("%s: %w", k, errAbroad))
		return
	}
	w.carry(k)
	if w.on.Store(k == kindEvents || k == kindRPC); k == kindGossip && nc == w {
		nc = accepted // as it is
	}
	if p.cfg.WrapAccepted == nil && hello.version > plainVersion {
		nc = seal(nc, p.cfg.StallTimeout)
	}
	c, ok := p.accepted.add(nc, released)
	p.handshaking.remove(early)
	if ok {
		p.dispatch(c, w, k)
	}
}

// reject counts a failed handshake, unless the peer just looked in or the
// port is closing.
func (p *Port) reject(peer net.Addr, err error) {
	if !errors.Is(err, errSilentProbe) && !p.isDraining() {
		p.gate.BadInput(peer, err)
	}
}

func (p *Port) isDraining() bool { return p.draining.Err() != nil }

// errSilentProbe: connected and left without a byte, as port probes do.
var errSilentProbe = errors.New("closed without a byte")

// handshake reads the preamble within the handshake timeout and answers it.
func (p *Port) handshake(nc net.Conn) (preamble, error) {
	if err := nc.SetDeadline(time.Now().Add(p.cfg.HandshakeTimeout)); err != nil {
		return preamble{}, err
	}
	hello, n, err := readPreamble(nc)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return preamble{}, fmt.Errorf("no preamble within %s: %w", p.cfg.HandshakeTimeout, errNoPreamble)
	case n == 0 && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return preamble{}, errSilentProbe
	case err != nil:
		return preamble{}, err
	}
	answer := preamble{version: hello.version, kind: hello.kind, status: p.judge(hello)}
	if answer.status == statusVersion {
		answer.version = version // a lower one would have the dialler give up checksums
	}
	b := answer.bytes()
	if _, err := nc.Write(b[:]); err != nil {
		return preamble{}, err
	}
	switch answer.status {
	case statusVersion, statusKind:
		return preamble{}, fmt.Errorf("preamble of version %d, %s", hello.version, hello.kind)
	case statusClosed:
		return preamble{}, errSilentProbe // told so; no fault of the peer
	}
	return hello, nc.SetDeadline(time.Time{})
}

// judge decides how a preamble is answered.
func (p *Port) judge(hello preamble) status {
	if hello.version < plainVersion || hello.version > version || hello.status != statusOK {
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
	default:
		return statusKind
	}
	if !open || p.isDraining() {
		return statusClosed
	}
	return statusOK
}

// dispatch gives the connection to whoever serves its kind. c runs on w.
func (p *Port) dispatch(c *conn, w *windowed, k kind) {
	switch k {
	case kindRaft:
		p.raft.hand(c)
	case kindGossip:
		p.gossip.hand(c)
	case kindRPC:
		p.handlers.serve(func() { p.serveCalls(c) })
	case kindEvents:
		tune(w.tcp, p.cfg.SendTimeout)
		p.handlers.serve(func() { p.serveStream(c, w) })
	}
}

// handTo gives c to the taker of a channel; c is closed when nobody takes it
// within the handshake timeout.
func (p *Port) handTo(c *conn, send func(c *conn, timeout <-chan time.Time) bool) {
	timer := time.NewTimer(p.cfg.HandshakeTimeout)
	defer timer.Stop()
	if !send(c, timer.C) {
		_ = c.Close() // nobody wants it
	}
}
