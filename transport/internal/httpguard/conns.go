package httpguard

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/listen"
)

// Listener admits connections through a gate. Use it with a server that [Track] has set up. It needs no backoff after
// accept errors, because net/http has its own.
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

// Track sets up a server to release the connections of a [Listener] when they close. A connection that sent data but
// was never marked as [Served] counts as bad input. net/http's own messages concern single connections, so they go to
// the debug log. A panic of the server's handler, which must be set, is logged as an error.
func Track(s *http.Server, log hclog.Logger) *http.Server {
	s.Handler = logPanics(s.Handler, log)
	s.BaseContext = ListenerContext
	s.ErrorLog = log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug})
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	s.ConnState = func(nc net.Conn, state http.ConnState) {
		if c, ok := connOf(nc); ok && (state == http.StateClosed || state == http.StateHijacked) {
			if c.gotData.Load() && !c.served.Load() {
				c.gate.BadInput(c.RemoteAddr(), c.fault())
			}
			c.gate.Release(c)
		}
	}
	return s
}

// logPanics logs a panic of next, and aborts the response. A handler that panics with [http.ErrAbortHandler] does so on
// purpose.
func logPanics(next http.Handler, log hclog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if p != http.ErrAbortHandler {
				log.Error("panic, connection closed", "peer", r.RemoteAddr, "method", r.Method, "path", r.URL.Path,
					"panic", p, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}()
		next.ServeHTTP(w, r)
	})
}

// conn is one accepted connection.
type conn struct {
	net.Conn
	gate                     *listen.Gate
	tls                      bool // the bytes are TLS records rather than HTTP
	gotData, served, notHTTP atomic.Bool
	timedOut                 atomic.Bool // the read deadline expired
}

// A node that dials this port instead of a peer port starts with one of these bytes, and recognizes badRequest. Other
// protocols get no response, because an RMR client would read it as the length of a huge frame.
const (
	peerPreamble = 0xf1
	tlsHandshake = 0x16
	badRequest   = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"
)

// Read records that the client has sent data. If the first bytes cannot start an HTTP request, it reports EOF at once,
// because the client may be waiting for a response in another protocol.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.gotData.Swap(true) && (b[0] == peerPreamble || !c.tls && !beginsRequest(b[:n])) {
		c.notHTTP.Store(true)
		if b[0] == peerPreamble || b[0] == tlsHandshake {
			_, _ = io.WriteString(c.Conn, badRequest) // only a hint
		}
		return 0, io.EOF
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.timedOut.Store(true)
	}
	return n, err
}

// Write logs a warning if the client does not read its response in time.
func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.gate.Warn("connection closed", "peer", c.RemoteAddr(), "reason", "the client did not read the response in time")
	}
	return n, err
}

// beginsRequest reports whether b can be the start of an HTTP request, which begins with an upper-case method.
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

// fault returns the reason why a connection never delivered a request.
func (c *conn) fault() string {
	switch {
	case c.notHTTP.Load():
		return "not HTTP"
	case c.timedOut.Load():
		return "no HTTP request in time"
	case c.tls:
		return "TLS handshake failed, or the client left: a certificate may have been rejected, or the client does not use TLS"
	}
	return "the client left before it had sent a request"
}

type connKey struct{}

// connOf returns the Listener's connection behind nc, unwrapping TLS if necessary.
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

// Conn returns the accepted connection of a request, below any TLS. It returns nil if no [Listener] accepted it.
func Conn(r *http.Request) net.Conn {
	if c, ok := connOf(r.Context().Value(connKey{})); ok {
		return c.Conn
	}
	return nil
}
