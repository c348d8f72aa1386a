// Package server is a generic server for the Ice protocol 1.0 over tcp, ssl, ws, wss and udp. It manages connections
// and dispatches requests to servants, and is independent of IceStorm. Start with [Server] and [Servant].
//
// # Connections
//
// The server sends ValidateConnection and then reads. An invalid frame, or one that stalls for Config.FrameTimeout,
// aborts the connection and is counted and logged at a limited rate. After Config.Heartbeat without a write, the server
// sends a heartbeat even if no request is running: after 60s of silence, Ice 3.7 clients abandon a call and Ice 3.8
// clients close any connection.
//
// Shutdown stops reading, completes the requests in flight, sends CloseConnection and briefly waits for the client to
// close. Ice then allows the client to retry its remaining requests elsewhere.
//
// # Dispatch
//
// The connection's goroutine parses requests in place, runs the non-blocking ones (Servant.Inline) itself, and sends
// their replies with one write per read. Every other request is copied and runs in its own goroutine, up to
// Config.InFlight per connection. A request with id 0 never gets a reply.
package server

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"maps"
	"slices"

	"floe/cluster/wake"
)

// Server serves Ice objects on any number of listeners. All methods are safe for concurrent use.
type Server struct {
	config Config
	ctx    context.Context // canceled when Shutdown stops waiting
	cancel context.CancelFunc
	slots  chan struct{} // semaphore for the requests that run in their own goroutine

	wg        sync.WaitGroup // counts the heartbeat goroutine
	draining  atomic.Bool
	diverted  diverted
	redirects redirects
	accepted  wake.Signal // notified when a connection is added

	keptBytes atomic.Int64 // see keptBytesMax

	mu                sync.Mutex
	closed            chan struct{} // closed at Shutdown
	listeners         map[*listener]struct{}
	heartbeatsStarted bool
}

// ErrClosed is returned by Serve and ServePacket after Shutdown.
var ErrClosed = errors.New("the ice server is shut down")

// New returns a server without listeners.
func New(config Config) *Server {
	config = config.withDefaults()
	ctx, cancel := context.WithCancel(context.Background())
	return &Server{
		config:    config,
		ctx:       ctx,
		cancel:    cancel,
		slots:     make(chan struct{}, config.Dispatches),
		accepted:  wake.NewSignal(),
		closed:    make(chan struct{}),
		listeners: make(map[*listener]struct{}),
	}
}

// Serve accepts connections until Shutdown, then returns nil. It returns an error if l fails first. It closes l.
func (s *Server) Serve(l net.Listener, t Transport) error {
	ln := newListener(s, t, l)
	if !s.add(ln) {
		l.Close()
		return ErrClosed
	}
	defer s.remove(ln)
	return ln.serve(l)
}

func (s *Server) add(ln *listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed() {
		return false
	}
	s.listeners[ln] = struct{}{}
	ln.wg.Add(1)
	if !s.heartbeatsStarted {
		s.heartbeatsStarted = true
		s.wg.Go(s.heartbeats)
	}
	return true
}

func (s *Server) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

// remove unregisters a listener once its connections have closed.
func (s *Server) remove(ln *listener) {
	ln.wg.Done()
	ln.wg.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, ln)
}

func (s *Server) all() []*listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.listeners))
}

// Shutdown closes the listeners, closes every connection gracefully and waits for all goroutines. If ctx is done first,
// it aborts the remaining connections and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	if !s.isClosed() {
		close(s.closed)
	}
	s.mu.Unlock()
	listeners := s.all()
	for _, ln := range listeners {
		ln.close()
		ln.closeConnections()
	}
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		s.wg.Wait()
		for _, ln := range listeners {
			ln.wg.Wait()
		}
	}()
	defer s.cancel()
	select {
	case <-gone:
		return nil
	case <-ctx.Done():
	}
	s.cancel()
	for _, ln := range listeners {
		ln.closeSockets()
	}
	<-gone
	return ctx.Err()
}

// Drain(true) closes all connections gracefully, and refuses new ones in a way that sends clients to their other
// endpoints. Drain(false) accepts them again.
func (s *Server) Drain(on bool) {
	s.draining.Store(on)
	if !on {
		return
	}
	for _, ln := range s.all() {
		ln.closeConnections()
	}
}

// heartbeats sends heartbeats until the server shuts down.
func (s *Server) heartbeats() {
	s.accepted.Repeat(s.closed, max(s.config.Heartbeat/5, time.Millisecond), func(now time.Time) (more bool) {
		for _, ln := range s.all() {
			ln.heartbeat(now)
			more = more || ln.stats().Connections > 0
		}
		return more
	})
}

// Stats holds the statistics of one listener.
type Stats struct {
	// Listener is the name of the listener's Transport.
	Listener string
	// Connections is the number of open connections.
	Connections int
	// Accepted counts all accepted connections.
	Accepted uint64
	// Refused counts the connections that exceeded a limit.
	Refused uint64
	// BadInput counts the connections and datagrams that violated the protocol.
	BadInput uint64
}

// Stats returns the statistics of every active listener.
func (s *Server) Stats() []Stats {
	var out []Stats
	for _, ln := range s.all() {
		out = append(out, ln.stats())
	}
	return out
}
