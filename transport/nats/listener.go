package nats

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"floe/transport/internal/websocket"
	"floe/transport/socket"
)

// listener holds what differs between plain NATS and NATS over WebSocket.
type listener struct {
	name string // Listener or WebSocketListener
	gate *socket.Gate
	tls  *tls.Config // nil for plaintext

	pingInterval time.Duration
}

// maxPings returns how many pings a client may leave unanswered.
func (l *listener) maxPings() int32 { return int32(staleAfter/l.pingInterval) - 1 }

func (l *listener) isWebSocket() bool { return l.name == WebSocketListener }

// Serve accepts clients until Shutdown, which closes the listener.
func (s *Server) Serve(l net.Listener) error { return s.accept(s.plain, l) }

// Stats returns the counters of the listener for plain NATS.
func (s *Server) Stats() socket.GateStats { return s.plain.gate.Stats() }

func (s *Server) accept(l *listener, from net.Listener) error {
	context.AfterFunc(s.stopping, func() { _ = from.Close() })
	s.watching.Do(func() {
		s.start(s.watchState)
		s.start(s.watchGroups)
		s.start(s.watchStanding)
	})
	return l.gate.Serve(s.stopping.Done(), from.Accept, func(nc net.Conn) {
		release := func() {
			_ = nc.Close() // nothing is left to send
			l.gate.Release(nc)
		}
		if s.draining.Load() || !s.start(func() { s.serve(l, nc); release() }) {
			release()
		}
	})
}

// refuse tells a client that it is over a connection limit, and closes the connection. It does not block.
func (s *Server) refuse(l *listener, tcp net.Conn) {
	select {
	case s.refusals <- struct{}{}:
		release := func() {
			_ = tcp.Close()
			<-s.refusals
		}
		if !s.start(func() { s.explainRefusal(l, tcp); release() }) {
			release()
		}
	default: // the client may miss the error, because it gets no handshake and no time to read
		if !l.isWebSocket() {
			_ = tcp.SetDeadline(time.Now().Add(linger)) // a new socket has space for both lines
			_, _ = io.WriteString(tcp, s.infoLine(l, s.lastID.Add(1), tcp)+errConnections.line())
		}
		_ = tcp.Close()
	}
}

// explainRefusal sends INFO and the error, and gives the client time to read them. It ignores errors.
func (s *Server) explainRefusal(l *listener, tcp net.Conn) {
	defer context.AfterFunc(s.stopping, func() { _ = tcp.Close() })()
	_ = tcp.SetDeadline(time.Now().Add(linger))
	nc, err := s.handshake(l, tcp, s.infoLine(l, s.lastID.Add(1), tcp))
	if err != nil {
		return
	}

	if l.isWebSocket() {
		_ = writeFramed(nc.Conn, errConnections.line(), thenClose)
	} else {
		_, _ = io.WriteString(nc.Conn, errConnections.line())
	}
	if closer, ok := nc.Conn.(interface{ CloseWrite() error }); ok {
		_ = closer.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, nc.Conn)
}

// greet performs the handshakes of a new connection. It returns nil if one fails.
func (s *Server) greet(l *listener, tcp net.Conn) *conn {
	_ = tcp.SetDeadline(time.Now().Add(connectTimeout)) // on a closed connection the write fails too
	defer tcp.SetDeadline(time.Time{})
	id := s.lastID.Add(1)
	info := s.infoLine(l, id, tcp)
	nc, err := s.handshake(l, tcp, info)
	if err != nil {
		s.logFailedHandshake(l, tcp, err)
		return nil
	}

	c := newConn(s, l, id, tcp, nc.Conn)
	if l.isWebSocket() {
		c.useWebSocket(nc.early)
	}
	// A greeting that preceded TLS is repeated after the first PONG, because nats.go does not trust its addresses.
	if l.tls == nil || l.isWebSocket() {
		c.info = info
	}
	if len(nc.state.PeerCertificates) > 0 {
		c.secure = new(nc.state)
	}
	return c
}

// greeted is a connection whose client has got INFO.
type greeted struct {
	net.Conn // the socket, or TLS on top of it
	state    tls.ConnectionState
	early    []byte // what a WebSocket client has sent behind its opening request
}

// errGreeting is a failure to write INFO, which says nothing about the client's input.
var errGreeting = errors.New("cannot send INFO")

// handshake sends info, and starts TLS if the listener has it. For plain NATS, info comes first. For WebSocket, it
// follows TLS and the upgrade.
func (s *Server) handshake(l *listener, tcp net.Conn, info string) (nc greeted, err error) {
	nc.Conn = tcp
	if !l.isWebSocket() {
		if _, err := io.WriteString(tcp, info); err != nil {
			return nc, errGreeting
		}
	}
	if l.tls != nil {
		nc.Conn, nc.state, err = acceptTLS(s.stopping, tcp, l.tls)
	}
	if err != nil || !l.isWebSocket() {
		return nc, err
	}

	defer context.AfterFunc(s.stopping, func() { _ = tcp.Close() })()
	if nc.early, err = websocket.Upgrade(nc.Conn, s.config.WebSocket.checkOrigin); err != nil {
		return nc, err
	}
	if err := writeFramed(nc.Conn, info, staysOpen); err != nil {
		return nc, errGreeting
	}
	return nc, nil
}

// The values of writeFramed's last argument.
const (
	staysOpen = false
	thenClose = true
)

// writeFramed writes a line to a WebSocket that has no [conn].
func writeFramed(w io.Writer, line string, closes bool) error {
	var e websocket.Encoder
	e.Data(net.Buffers{[]byte(line)}, uncopied) // a long line is not copied, so nothing is left over
	if closes {
		e.Close(false)
	}
	frames := e.Finish()
	_, err := frames.WriteTo(w)
	return err
}

// These reasons are logged for input that begins like an HTTP request.
const (
	noWebSocket    = "an HTTP request; connect with nats:// or tls://, or use WebSocket on the port of --nats-ws"
	plainWebSocket = "an HTTP request without TLS; connect with wss://"
)

func beginsHTTP(input []byte) bool { return bytes.HasPrefix(input, []byte("GET ")) }

// logFailedHandshake counts a failed handshake as bad input, unless the connection merely ended. A load balancer's
// health check may end with a reset.
func (s *Server) logFailedHandshake(l *listener, tcp net.Conn, err error) {
	lost := errors.Is(err, io.EOF) || errors.Is(err, errGreeting) || errors.As(err, new(syscall.Errno))
	if lost || s.stopping.Err() != nil {
		return
	}

	plaintext, isPlaintext := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case l.isWebSocket() && errors.Is(err, os.ErrDeadlineExceeded): // a plain client waits for INFO
		l.gate.BadInput(tcp.RemoteAddr(), fmt.Errorf("%w; a client without WebSocket needs the port of --nats", err))
	case !isPlaintext || !beginsHTTP(plaintext.RecordHeader[:]):
		l.gate.BadInput(tcp.RemoteAddr(), err)
	case l.isWebSocket():
		l.gate.BadInput(tcp.RemoteAddr(), plainWebSocket)
	default:
		l.gate.BadInput(tcp.RemoteAddr(), noWebSocket)
	}
}
