// Package nbi implements the northbound REST interface of rtmgr, the RIC's route manager (/ric/v1 on port 3800). Start
// with [Server.Handler] and [Sources].
//
// The RIC's managers (e2mgr, submgr and appmgr) use it to report E2 terminations (E2Ts), RANs, subscriptions and xApps.
// [Sources] also polls them for the same data. This inventory is stored in the replicated state as derive.Facts, from
// which package derive computes the routes.
//
// Any node can serve a request. It responds with 2xx once the change is committed, or with 503 and a reason if that
// does not happen before the caller would time out. The adapter has no state of its own.
package nbi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/httpguard"
	"floe/transport/internal/listen"
)

// Limits of the listener.
const (
	// MaxConns is the maximum number of open connections. Further ones are closed immediately.
	MaxConns = listen.MaxConns
	// maxBody is the size limit in bytes for a request body or a manager's response.
	maxBody = 16 << 20
	// maxItems is the maximum number of items in one JSON array or object.
	maxItems = 500_000
	// smallBody is the size up to which a body is read without waiting for a slot. Routine requests are smaller.
	smallBody = 64 << 10
	// maxLarge is the number of larger bodies that are read concurrently, which limits memory use.
	maxLarge = 8
	// maxHeader is the size limit in bytes for a request's headers.
	maxHeader = 64 << 10
	// headerTimeout limits the time to read a request's headers.
	headerTimeout = 5 * time.Second
	// bodyTimeout limits the time to read an entire request.
	bodyTimeout = 30 * time.Second
	// responseTimeout limits the time to handle a request. It must exceed maxWait.
	responseTimeout = maxWait + 30*time.Second
	// idleTimeout is how long a connection without requests stays open.
	idleTimeout = 2 * time.Minute
)

// Stats holds a server's counters since it started.
type Stats struct {
	// Accepted counts calls that were committed.
	Accepted uint64
	// BadInput counts calls that were rejected as invalid.
	BadInput uint64
	// BadConns counts connections that sent data, but no valid request in time.
	BadConns uint64
	// Failed counts calls that could not be committed in time.
	Failed uint64
	// Refused counts connections beyond MaxConns.
	Refused uint64
	// Connections is the number of currently open connections.
	Connections int
}

// Server serves the REST interface on one node.
type Server struct {
	config Config
	log    hclog.Logger
	server *http.Server
	large  chan struct{} // semaphore for reading large bodies
	conns  *listen.Gate
	good   atomic.Uint64
	bad    atomic.Uint64
	failed atomic.Uint64
	waits  context.Context // canceled by Shutdown, which interrupts ?wait=applied
	stop   context.CancelFunc

	lastStray atomic.Pointer[strayCall]
}

// New returns a server; the caller calls Serve and Shutdown.
func New(config Config) *Server {
	config = config.withDefaults()
	s := &Server{config: config, log: config.Log, large: make(chan struct{}, maxLarge)}
	s.conns = listen.NewGate(MaxConns, listen.PerAddress, s.log, "listener", "nbi")
	s.conns.SetLimits(config.Connections, config.PerAddress)
	s.waits, s.stop = context.WithCancel(context.Background())
	s.server = httpguard.Track(&http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       bodyTimeout,
		WriteTimeout:      responseTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
	}, s.log)
	return s
}

// Serve serves a listener until Shutdown, and then returns nil.
func (s *Server) Serve(l net.Listener) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(s.waits)
	defer cancel()
	watcher.Go(func() { s.closeConnsInStandby(ctx) })
	if err := s.server.Serve(httpguard.Listener{Listener: l, Gate: s.conns}); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("nbi listener %s: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown waits for running requests until ctx is done, and then closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	if err := s.server.Shutdown(ctx); err != nil {
		_ = s.server.Close()
		return fmt.Errorf("nbi: calls were still running: %w", err)
	}
	return nil
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	c := s.conns.Stats()
	return Stats{Accepted: s.good.Load(), BadInput: s.bad.Load(), BadConns: c.BadInput,
		Failed: s.failed.Load(), Refused: c.Refused, Connections: c.Open}
}
