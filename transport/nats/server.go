// Package nats serves the core NATS client protocol. It parses and encodes operations and checks credentials. Package
// native implements the subscriptions, the queues and the exchange between nodes.
//
// Start reading at [Server.Serve], then conn.go for a connection's lifecycle and execute.go for its operations.
// websocket.go carries the same protocol over WebSocket.
package nats

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/internal/auth"
	"floe/transport/internal/listen"
	"floe/transport/native"
	"floe/transport/seldom"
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
	// It does not apply to WebSocket.
	Published string
	// WebSocket has the settings of the second listener, which shares all others.
	WebSocket WebSocketConfig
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
	plain      *listener
	webSocket  *listener
	refusals   chan struct{} // semaphore; see maxRefusals
	denials    seldom.Lines[string]
	lastID     atomic.Uint64
	draining   atomic.Bool
	stopping   context.Context
	stop       context.CancelFunc
	watching   sync.Once // starts the goroutines that serve all connections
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
	gate := listen.NewGate(limit, cmp.Or(config.MaxPerAddress, limit), config.Log)
	s.plain = &listener{name: Listener, gate: gate, tls: config.TLS, pingInterval: pingInterval}
	s.webSocket = &listener{name: WebSocketListener, gate: gate.Sibling("listener", WebSocketListener), tls: config.WebSocket.TLS,
		pingInterval: webSocketPingInterval}
	for _, l := range []*listener{s.plain, s.webSocket} {
		l.gate.Refuse = func(tcp net.Conn) { s.refuse(l, tcp) }
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	return s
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

func (s *Server) serve(l *listener, tcp net.Conn) {
	c := s.greet(l, tcp)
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

func (s *Server) open() map[*conn]chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.conns)
}

// watchState tells the open connections about changes of the members.
func (s *Server) watchState() {
	var plain, webSocket []string
	for s.stopping.Err() == nil {
		changed := s.config.Cluster.Changed()
		v := s.config.Cluster.View()
		plainNow, webSocketNow := s.connectURLs(s.plain, v), s.connectURLs(s.webSocket, v)
		if !slices.Equal(plainNow, plain) || !slices.Equal(webSocketNow, webSocket) {
			plain, webSocket = plainNow, webSocketNow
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

// logViolation logs why a connection is closed. unparsed is the input that the parser rejected, if any.
func (s *Server) logViolation(c *conn, err protocolError, unparsed []byte) {
	switch {
	case err == errAuthorization:
		s.logDenied(c.tcp, "no valid token or certificate")
	case beginsHTTP(unparsed) && !c.listener.isWebSocket():
		c.listener.gate.BadInput(c.tcp.RemoteAddr(), noWebSocket)
	default:
		c.listener.gate.BadInput(c.tcp.RemoteAddr(), err)
	}
}

func (s *Server) logDenied(nc net.Conn, reason string) {
	const message = "NATS client refused: permission denied"
	if suppressed, ok := s.denials.May(message, "", time.Now()); ok {
		s.config.Audit.Warn(message, "peer", nc.RemoteAddr(), "reason", reason, "suppressed", suppressed)
	}
}
