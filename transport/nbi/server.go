package nbi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/httpguard"
	"floe/transport/internal/listen"
)

// Limits of the listener.
const (
	// MaxConns is how many connections are open at a time; those beyond are
	// closed at once.
	MaxConns = listen.MaxConns
	// maxBody is the largest body of a call or of a manager's answer, in bytes.
	maxBody = 16 << 20
	// maxItems is the largest array or object in a body.
	maxItems = 500_000
	// smallBody is the largest body, in bytes, that is read without waiting
	// for others: all that managers send in the course of a day.
	smallBody = 64 << 10
	// maxLarge is how many larger bodies are read at a time, so that they
	// don't fill the memory.
	maxLarge = 8
	// maxHeader is the most a request's header may have, in bytes.
	maxHeader = 64 << 10
	// headerTimeout bounds the reading of a request's header.
	headerTimeout = 5 * time.Second
	// bodyTimeout bounds the reading of a request.
	bodyTimeout = 30 * time.Second
	// answerTimeout bounds a call, and is more than the longest wait.
	answerTimeout = maxWait + 30*time.Second
	// idleTimeout is how long a connection without requests stays open.
	idleTimeout = 2 * time.Minute
)

// Stats are figures of a server since its start.
type Stats struct {
	// Accepted counts calls that were committed.
	Accepted uint64
	// BadInput counts calls that were refused for what they said.
	BadInput uint64
	// BadConns counts connections that sent something, but never a request in
	// time.
	BadConns uint64
	// Failed counts calls that could not be committed in time.
	Failed uint64
	// Refused counts connections beyond MaxConns.
	Refused uint64
	// Connections are open now.
	Connections int
}

// Server is the REST face of one node.
type Server struct {
	config Config
	log    hclog.Logger
	server *http.Server
	large  chan struct{} // a place for each large body that is read
	conns  *listen.Gate
	good   atomic.Uint64
	bad    atomic.Uint64
	failed atomic.Uint64
	waits  context.Context // ends the waiting for apps
	stop   context.CancelFunc
}

// New returns a server; the caller calls Serve and Shutdown.
func New(config Config) *Server {
	config = config.filled()
	s := &Server{config: config, log: config.Log, large: make(chan struct{}, maxLarge)}
	s.conns = listen.NewGate(MaxConns, listen.PerAddress, s.log, "listener", "nbi")
	s.waits, s.stop = context.WithCancel(context.Background())
	s.server = httpguard.Track(&http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       bodyTimeout,
		WriteTimeout:      answerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
	}, s.log)
	return s
}

// Serve serves a listener until Shutdown, and then returns nil.
func (s *Server) Serve(l net.Listener) error {
	if err := s.server.Serve(httpguard.Listener{Listener: l, Gate: s.conns}); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("nbi listener %s: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown lets running calls end until ctx does, and then closes their
// connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	if err := s.server.Shutdown(ctx); err != nil {
		_ = s.server.Close() // err is the one to tell
		return fmt.Errorf("nbi: calls were still running: %w", err)
	}
	return nil
}

// Stats returns the figures so far.
func (s *Server) Stats() Stats {
	c := s.conns.Stats()
	return Stats{Accepted: s.good.Load(), BadInput: s.bad.Load(), BadConns: c.BadInput, Failed: s.failed.Load(), Refused: c.Refused, Connections: c.Open}
}
