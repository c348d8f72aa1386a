package httpguard

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/listen"
)

// Listener applies a gate to the listener of a server that Track has set up.
// net/http backs off after accept errors by itself.
type Listener struct {
	net.Listener
	Gate *listen.Gate
	TLS  bool
}

// Accept returns the next connection that the gate admits.
func (l Listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.Gate.Admit(c) {
			return &conn{Conn: c, gate: l.Gate, tls: l.TLS}, nil
		}
	}
}

// Track has a server release the connections of a Listener, and count as bad
// input those that sent something but were never Served. The messages of
// net/http concern single connections and go to the debug log.
func Track(s *http.Server, log hclog.Logger) *http.Server {
	s.BaseContext = ListenerContext
	s.ErrorLog = log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug})
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	s.ConnState = func(nc net.Conn, state http.ConnState) {
		if c, ok := connOf(nc); ok && (state == http.StateClosed || state == http.StateHijacked) {
			if c.got.Load() && !c.served.Load() {
				c.gate.BadInput(c.RemoteAddr(), c.fault())
			}
			c.gate.Release(c)
		}
	}
	return s
}

// conn is one accepted connection.
type conn struct {
	net.Conn
	gate                 *listen.Gate
	tls                  bool // what comes is no HTTP, but TLS
	got, served, foreign atomic.Bool
	late                 atomic.Bool // its time to send a request ran out
}

// Read notes that the client has sent something. What can't be the beginning
// of a request ends the connection at once, as its client may wait for
// another protocol's answer.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.got.Swap(true) && !c.tls && !beginsRequest(b[:n]) {
		c.foreign.Store(true)
		return 0, io.EOF
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.late.Store(true)
	}
	return n, err
}

// Write tells of a client that does not read what it asked for.
func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.gate.Warn("connection closed", "peer", c.RemoteAddr(), "reason", "the client did not read the response in time")
	}
	return n, err
}

// beginsRequest tells whether a request may begin so: with a method in
// capital letters.
func beginsRequest(b []byte) bool {
	for _, c := range b {
		if c == ' ' {
			return true
		}
		if (c < 'A' || c > 'Z') && c != '-' {
			return false
		}
	}
	return true
}

// fault is what was wrong with a connection that never had a request.
func (c *conn) fault() string {
	switch {
	case c.foreign.Load():
		return "not HTTP"
	case c.late.Load():
		return "no HTTP request in time"
	case c.tls:
		return "TLS handshake failed, or the client left: a certificate may have been rejected, or the client does not use TLS"
	}
	return "the client left before it had sent a request"
}

type connKey struct{}

// connOf finds what the listener accepted, perhaps below TLS.
func connOf(nc any) (*conn, bool) {
	if over, ok := nc.(*tls.Conn); ok {
		nc = over.NetConn()
	}
	c, ok := nc.(*conn)
	return c, ok
}

// Served marks a request's connection as one that speaks HTTP.
func Served(r *http.Request) {
	if c, ok := connOf(r.Context().Value(connKey{})); ok {
		c.served.Store(true)
	}
}
