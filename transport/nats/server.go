// Package nats serves the core NATS client protocol. It parses and encodes operations and checks credentials. Package
// native implements the subscriptions, the queues and the exchange between nodes.
//
// Start reading at [Server.Serve], then conn.go for a connection's lifecycle and execute.go for its operations.
package nats

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/internal/auth"
	"floe/transport/internal/listen"
	"floe/transport/native"
	"floe/transport/seldom"
	"floe/transport/socket"
	"floe/transport/standing"
	"floe/transport/typed"
)

// Listener is the name of the listener in flags, metrics and member addresses.
const Listener = "nats"

// DefaultMaxConnections is the default of Config.MaxConnections, and that of nats-server.
const DefaultMaxConnections = 65536

const (
	// maxRefusals limits the refused connections that stay open until their clients have read the error.
	maxRefusals = 64
	// maxPayload keeps a message well below the size limit of frames between nodes.
	maxPayload = 8 << 20
	// lameDuck is how long clients have to leave a draining node by themselves. The remaining connections are closed
	// gradually over a second such period, so that they do not all reconnect at once.
	lameDuck = time.Second
)

// Config configures a [Server]. TLS, Standing and the fields after it are optional.
type Config struct {
	Node string
	// Cluster is the local replica of the cluster's state.
	Cluster interface {
		View() *fsm.View
		Changed() <-chan struct{}
	}
	Native      *native.Native
	Converter   *typed.Converter
	TLS         *tls.Config
	MaxPayload  int
	SendTimeout time.Duration
	Log, Audit  hclog.Logger
	// Denied, if set, is told of each operation that a grant or a role denies.
	Denied func(peer string, denial error)
	// Standing decides whether the node keeps its clients. Otherwise they are disconnected, and use another node.
	Standing standing.Source
	// Removed reports whether the node has been removed from the cluster. It is used only if Standing is nil.
	Removed func() bool
	// MaxConnections limits the open connections. The default is [DefaultMaxConnections].
	MaxConnections int
	// MaxPerAddress limits the connections from one non-loopback address. By default there is no such limit.
	MaxPerAddress int
	// Published is the HOST:PORT that INFO names as this server's, instead of the address that the client reached.
	Published string
	// HideAddresses leaves the addresses of the cluster's nodes out of INFO.
	HideAddresses bool
	// Certificates has the CAs that must keep vouching for the certificates of open connections.
	Certificates *certs.Source
	// RoomElsewhere reports whether another node can store durable events. Publishers are then sent away while this
	// node's disk refuses theirs.
	RoomElsewhere func(ctx context.Context) bool
}

// Server serves NATS clients. It is safe for concurrent use.
type Server struct {
	config     Config
	authorizer *auth.Authorizer
	gate       *socket.Gate
	refusals   chan struct{} // semaphore; see maxRefusals
	denials    seldom.Lines[string]
	lastID     atomic.Uint64
	draining   atomic.Bool
	stopping   context.Context
	stop       context.CancelFunc
	running    sync.WaitGroup

	mu    sync.Mutex
	conns map[*conn]chan struct{} // each channel is closed when its connection has closed
}

// New returns a server, which the caller must shut down.
func New(config Config) *Server {
	config.MaxPayload = min(config.MaxPayload, maxPayload)
	if config.Standing == nil && config.Removed != nil {
		config.Standing = removalSource{removed: config.Removed}
	}
	config.Standing = cmp.Or[standing.Source](config.Standing, standing.Fixed{})
	s := &Server{config: config, refusals: make(chan struct{}, maxRefusals), conns: map[*conn]chan struct{}{}}
	s.authorizer = &auth.Authorizer{Cluster: config.Cluster, Certificates: config.Certificates, TLS: config.TLS != nil}
	limit := cmp.Or(config.MaxConnections, DefaultMaxConnections)
	s.gate = listen.NewGate(limit, cmp.Or(config.MaxPerAddress, limit), config.Log)
	s.gate.Refuse = s.refuse
	s.stopping, s.stop = context.WithCancel(context.Background())
	return s
}

// Stats returns the counters of the listener.
func (s *Server) Stats() socket.GateStats { return s.gate.Stats() }

// Serve accepts clients until Shutdown, which closes the listener.
func (s *Server) Serve(l net.Listener) error {
	context.AfterFunc(s.stopping, func() { _ = l.Close() })
	s.start(s.watchState)
	s.start(s.watchGroups)
	s.start(s.watchStanding)
	return s.gate.Serve(s.stopping.Done(), l.Accept, func(nc net.Conn) {
		release := func() {
			_ = nc.Close() // nothing is left to send
			s.gate.Release(nc)
		}
		if s.draining.Load() || !s.start(func() { s.serve(nc); release() }) {
			release()
		}
	})
}

// refuse tells a client that it is over a connection limit, and closes the connection. It does not block.
func (s *Server) refuse(tcp net.Conn) {
	select {
	case s.refusals <- struct{}{}:
		release := func() {
			_ = tcp.Close()
			<-s.refusals
		}
		if !s.start(func() { s.explainRefusal(tcp); release() }) {
			release()
		}
	default: // the client may miss the error, because it gets no TLS handshake and no time to read
		_ = tcp.SetDeadline(time.Now().Add(linger)) // a new socket has space for both lines
		_, _ = io.WriteString(tcp, s.infoLine(s.lastID.Add(1), tcp)+errConnections.line())
		_ = tcp.Close()
	}
}

// explainRefusal sends INFO and the error, and gives the client time to read them. It ignores errors.
func (s *Server) explainRefusal(tcp net.Conn) {
	defer context.AfterFunc(s.stopping, func() { _ = tcp.Close() })()
	_ = tcp.SetDeadline(time.Now().Add(linger))
	_, _ = io.WriteString(tcp, s.infoLine(s.lastID.Add(1), tcp))
	nc := tcp
	if s.config.TLS != nil {
		nc = tls.Server(tcp, s.config.TLS)
	}
	_, _ = io.WriteString(nc, errConnections.line())
	if closer, ok := nc.(interface{ CloseWrite() error }); ok {
		_ = closer.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, nc)
}

// start runs f in a goroutine that Shutdown waits for. It returns false if Shutdown has already begun.
func (s *Server) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Err() != nil {
		return false
	}
	s.running.Go(f)
	return true
}

func (s *Server) serve(tcp net.Conn) {
	c := s.greet(tcp)
	if c == nil {
		return
	}
	defer c.client.Close()
	ended := make(chan struct{})
	defer close(ended)
	s.mu.Lock()
	s.conns[c] = ended
	s.mu.Unlock()
	if s.draining.Load() || s.stopping.Err() != nil { // draining or shutdown began during the handshake
		c.finish("", linger)
	}
	c.serve()
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
}

// greet sends INFO and starts TLS. It returns nil if either fails.
func (s *Server) greet(tcp net.Conn) *conn {
	_ = tcp.SetDeadline(time.Now().Add(connectTimeout)) // on a closed connection the write fails too
	defer tcp.SetDeadline(time.Time{})
	id := s.lastID.Add(1)
	info := s.infoLine(id, tcp)
	if _, err := io.WriteString(tcp, info); err != nil {
		return nil
	}
	nc, state := tcp, tls.ConnectionState{}
	if s.config.TLS != nil {
		var err error
		if nc, state, err = acceptTLS(s.stopping, tcp, s.config.TLS); err != nil {
			s.logFailedHandshake(tcp, err)
			return nil
		}
	}
	c := newConn(s, id, tcp, nc, fmt.Sprint("nats-", id))
	// With TLS, the greeting is repeated after the first PONG, because nats.go trusts no addresses that arrive in plaintext.
	if s.config.TLS == nil {
		c.info = info
	}
	if len(state.PeerCertificates) > 0 {
		c.secure = new(state)
	}
	return c
}

func (s *Server) open() map[*conn]chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.conns)
}

// watchState tells the open connections about changes of the members.
func (s *Server) watchState() {
	var urls []string
	for s.stopping.Err() == nil {
		changed := s.config.Cluster.Changed()
		v := s.config.Cluster.View()
		if now := s.connectURLs(v); !slices.Equal(now, urls) {
			urls = now
			for c := range s.open() {
				c.sendInfo()
			}
		}
		wake.On(s.stopping, changed)
	}
}

// Drain enters or leaves lame-duck mode, in which clients are sent to other nodes.
func (s *Server) Drain(on bool) {
	if s.draining.Swap(on) == on {
		return
	}
	conns, delay := s.open(), lameDuck
	for c := range conns {
		c.sendInfo()
		time.AfterFunc(delay, func() {
			if on && s.draining.Load() {
				c.finish("", s.config.SendTimeout)
			}
		})
		delay += lameDuck / time.Duration(len(conns))
	}
}

// Wait waits until the open connections have closed or ctx is done, and returns how many are left.
func (s *Server) Wait(ctx context.Context) int {
	for _, ended := range s.open() {
		select {
		case <-ended:
		case <-ctx.Done():
			return len(s.open())
		}
	}
	return 0
}

// Shutdown closes each connection once its backlog is written, or when ctx is done.
func (s *Server) Shutdown(ctx context.Context) {
	s.mu.Lock()
	s.draining.Store(true)
	s.stop()
	s.mu.Unlock()
	for c := range s.open() {
		c.sendInfo()
		c.finish("", s.config.SendTimeout)
	}
	s.Wait(ctx)
	for c := range s.open() {
		c.abort()
	}
	s.running.Wait()
}

// noWebSocket is the reason that is logged for input that begins like an HTTP request.
const noWebSocket = "an HTTP request; floe has no NATS over WebSocket, so connect with nats:// or tls://"

func beginsHTTP(input []byte) bool { return bytes.HasPrefix(input, []byte("GET ")) }

// logFailedHandshake counts a failed TLS handshake as bad input, unless the connection merely ended. A load balancer's
// health check may end with a reset.
func (s *Server) logFailedHandshake(tcp net.Conn, err error) {
	lost := err == io.EOF || errors.As(err, new(syscall.Errno))
	if lost || s.stopping.Err() != nil {
		return
	}
	if plaintext, ok := errors.AsType[tls.RecordHeaderError](err); ok && beginsHTTP(plaintext.RecordHeader[:]) {
		s.gate.BadInput(tcp.RemoteAddr(), noWebSocket)
		return
	}
	s.gate.BadInput(tcp.RemoteAddr(), err)
}

// logViolation logs why a connection is closed. unparsed is the input that the parser rejected, if any.
func (s *Server) logViolation(nc net.Conn, err protocolError, unparsed []byte) {
	switch {
	case err == errAuthorization:
		s.logDenied(nc, "no valid token or certificate")
	case beginsHTTP(unparsed):
		s.gate.BadInput(nc.RemoteAddr(), noWebSocket)
	default:
		s.gate.BadInput(nc.RemoteAddr(), err)
	}
}

func (s *Server) logDenied(nc net.Conn, reason string) {
	const message = "NATS client refused: permission denied"
	if suppressed, ok := s.denials.May(message, "", time.Now()); ok {
		s.config.Audit.Warn(message, "peer", nc.RemoteAddr(), "reason", reason, "suppressed", suppressed)
	}
}
