// Package rmr exchanges messages with applications that use the RMR library, over its SI95 transport.
//
// Start at [App], which acts as such an application: it sends, receives, calls and replies as the library does. It has
// no route table, so the caller names the endpoint.
//
//	app := rmr.New(rmr.Config{Listener: l})
//	defer app.Close()
//	got, err := app.Receive(ctx)
//	err = app.Reply(ctx, got, 101, []byte("yes"))
//
// Package proto has the wire format.
package rmr

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/listen"
	"floe/transport/resolve"
	"floe/transport/rmr/proto"
)

// App is one RMR application. It is safe for concurrent use.
type App struct {
	cfg    Config
	gate   *listen.Gate
	queue  chan *Received
	queued atomic.Int64 // bytes in queue
	closed chan struct{}
	wg     sync.WaitGroup
	// dialContext opens connections. Tests replace it with an in-memory network.
	dialContext func(ctx context.Context, network, address string) (net.Conn, error)

	received, dropped, refused, late atomic.Uint64

	mu       sync.Mutex
	isClosed bool
	conns    map[*conn]struct{}
	peers    map[string]*peer
	calls    map[[32]byte]chan *Received
}

// Stats counts the incoming traffic since the App was created.
type Stats struct {
	// Received counts the messages that were queued, and Dropped those that found the queue full.
	Received, Dropped uint64
	// Refused counts the connections closed for a malformed frame, a frame timeout or the connection limit.
	Refused uint64
	// Late counts the responses that arrived after their call had returned.
	Late uint64
}

// New returns an App that accepts connections on cfg.Listener, if that is set. Close it after use.
func New(cfg Config) *App {
	a := &App{
		cfg:    cfg.withDefaults(),
		closed: make(chan struct{}),
		conns:  map[*conn]struct{}{},
		peers:  map[string]*peer{},
		calls:  map[[32]byte]chan *Received{},
	}
	a.dialContext = new(resolve.Dialer).DialContext
	a.gate = listen.NewGate(a.cfg.Conns, listen.PerAddress, a.cfg.Log)
	a.queue = make(chan *Received, a.cfg.Queue)
	if a.cfg.Listener != nil {
		a.wg.Go(a.accept)
	}
	return a
}

// Stats returns the counters.
func (a *App) Stats() Stats {
	return Stats{a.received.Load(), a.dropped.Load(), a.refused.Load() + a.gate.Stats().Refused, a.late.Load()}
}

// Close closes the listener and all connections, and waits for the App's goroutines. Queued messages are lost.
func (a *App) Close() {
	a.mu.Lock()
	if !a.isClosed {
		a.isClosed = true
		close(a.closed)
		if a.cfg.Listener != nil {
			_ = a.cfg.Listener.Close()
		}
		for c := range a.conns {
			_ = c.nc.Close()
		}
	}
	a.mu.Unlock()
	a.wg.Wait()
}

func (a *App) accept() {
	_ = a.gate.Serve(a.closed, a.cfg.Listener.Accept, func(nc net.Conn) { // fails only once the listener is closed
		a.addConn(&conn{nc: nc, lock: make(chan struct{}, 1)})
	})
}

// addConn starts to read from c. If the App is closed, it closes c and returns false.
func (a *App) addConn(c *conn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isClosed {
		_ = c.nc.Close()
		return false
	}
	c.keepAlive()
	a.conns[c] = struct{}{}
	a.wg.Go(func() { a.read(c) })
	return true
}

// removeConn closes and forgets c. It is idempotent.
func (a *App) removeConn(c *conn) {
	_ = c.nc.Close()
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.conns[c]; !ok {
		return
	}
	delete(a.conns, c)
	if c.endpoint == "" {
		a.gate.Release(c.nc)
	} else if p := a.peers[c.endpoint]; p != nil && p.conn == c {
		delete(a.peers, c.endpoint)
	}
}

// CallTimeout is how long [App.Call] waits for a response if its context has no deadline.
const CallTimeout = time.Second

// Config configures an App. With the zero value, the App accepts no connections and receives responses on the
// connections that it dials.
type Config struct {
	// Listener is optional. The App accepts connections on it, and closes it.
	Listener net.Listener
	// Source is the NAME:PORT to send as the source of messages. It defaults to the listener's address, if any.
	Source string
	// Queue limits the messages that wait for Receive, 4095 if zero, as in the library. QueueBytes limits their total
	// size, 256 MiB if zero. Messages over either limit are dropped and counted.
	Queue      int
	QueueBytes int64
	// Limit is the maximum size of a sent or received frame in bytes, proto.DefaultLimit if zero.
	Limit int
	// Conns limits the open accepted connections, 1024 if zero. Further ones are closed at once.
	Conns int
	// Timeout limits connecting and each write, 5 s if zero.
	Timeout time.Duration
	// FrameTimeout limits the time from a frame's first byte to its last, 30 s if zero. Between frames a connection may
	// be idle indefinitely.
	FrameTimeout time.Duration
	// Log is optional.
	Log hclog.Logger
}

func (c Config) withDefaults() Config {
	c.Queue = cmp.Or(c.Queue, 4095)
	c.QueueBytes = cmp.Or(c.QueueBytes, 256<<20)
	c.Limit = cmp.Or(c.Limit, proto.DefaultLimit)
	c.Conns = cmp.Or(c.Conns, 1024)
	c.Timeout = cmp.Or(c.Timeout, 5*time.Second)
	c.FrameTimeout = cmp.Or(c.FrameTimeout, 30*time.Second)
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	return c
}
