package server

import (
	"fmt"
	"net"
	"sync"
	"time"

	"floe/transport/internal/listen"
)

// listener is a listening socket and its connections.
type listener struct {
	server    *Server
	transport Transport
	socket    interface{ Close() error }
	gate      *listen.Gate
	wg        sync.WaitGroup // counts serve, the connections and the heartbeat writes

	mu    sync.Mutex
	conns map[*conn]struct{}
}

func newListener(s *Server, t Transport, socket interface{ Close() error }) *listener {
	return &listener{
		server:    s,
		transport: t,
		socket:    socket,
		gate:      listen.NewGate(s.config.Connections, s.config.PerAddress, s.config.Log, "listener", t.Name),
		conns:     make(map[*conn]struct{}),
	}
}

func (ln *listener) close() { ln.socket.Close() }

// serve accepts connections until the server shuts down. It retries with backoff after temporary errors, such as a lack
// of file descriptors.
func (ln *listener) serve(l net.Listener) error {
	defer ln.close()
	if err := ln.gate.Serve(ln.server.closed, l.Accept, ln.accept); !ln.server.isClosed() {
		return fmt.Errorf("listener %s: %w", ln.transport.Name, err)
	}
	return nil
}

func (ln *listener) accept(socket net.Conn) {
	c := newConn(ln, socket)
	if !ln.enter(c) {
		ln.gate.Release(socket)
		socket.Close()
		return
	}
	go func() {
		defer ln.wg.Done()
		defer ln.gate.Release(socket)
		defer ln.leave(c)
		if ln.server.diverted.refuses(c.addr) || ln.server.redirects.takeRetry(c.addr) {
			c.socket.Close()
			return
		}
		defer ln.server.diverted.end(c)
		c.run()
	}()
}

// enter registers a connection, unless the server is shut down.
func (ln *listener) enter(c *conn) bool {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if ln.server.isClosed() {
		return false
	}
	ln.conns[c] = struct{}{}
	ln.wg.Add(1)
	ln.server.accepted.Notify()
	return true
}

func (ln *listener) leave(c *conn) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	delete(ln.conns, c)
}

func (ln *listener) each(f func(*conn)) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	for c := range ln.conns {
		f(c)
	}
}

func (ln *listener) closeConnections() { ln.each((*conn).close) }

func (ln *listener) closeSockets() { ln.each(func(c *conn) { c.socket.Close() }) }

// heartbeat sends a heartbeat on every connection that needs one. Each write has its own goroutine, so that a client
// that does not read cannot delay the others.
func (ln *listener) heartbeat(now time.Time) {
	ln.each(func(c *conn) {
		if c.heartbeatDue(now) {
			ln.wg.Go(c.heartbeat)
		}
	})
}

func (ln *listener) stats() Stats {
	s := ln.gate.Stats()
	return Stats{Listener: ln.transport.Name, Connections: s.Open,
		Accepted: s.Accepted, Refused: s.Refused, BadInput: s.BadInput}
}
