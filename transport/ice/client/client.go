// Package client is the outgoing side of the Ice protocol: it delivers events to subscribers, forwards them over links,
// and makes twoway calls. Start with [Client], which is a [delivery.Opener].
//
// A Client keeps one connection per endpoint, shared by all senders. Each connection has a reader for replies, and a
// writer that collects messages from its senders in turn and writes them with one system call. liveness.go decides how
// long to wait for a subscriber.
//
// A message is resent only if it was certainly not executed: it was not completely handed to the kernel, or the peer
// closed the connection gracefully without replying. The exception is a batch for another floe cluster, which detects
// duplicates with [Dedupe]. A oneway event counts as delivered once the peer's host has acknowledged it, and as dropped
// if its connection closes before that. The events of a durable receiver are all sent twoway, and again until they have
// a reply.
//
// A link to another floe cluster goes to its peer port if [PeerPorts] offers that. Only the handshake differs.
//
// The connection lifecycle follows the chapter "The Ice Protocol" of the Ice 3.7 manual.
package client

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/transport/resolve"
)

// Client sends to Ice objects. All methods are safe for concurrent use.
type Client struct {
	connected atomic.Int64 // number of connections

	config  Config
	log     hclog.Logger
	ctx     context.Context // canceled by Close
	stop    context.CancelFunc
	wg      sync.WaitGroup
	locator *locator
	opened  wake.Signal // notified when a connection is added

	homes      homes
	interfaces interfaces
	closesAt   atomic.Pointer[time.Time] // see ExpectClose

	// dialContext opens a connection. Tests replace it.
	dialContext func(ctx context.Context, network, address string) (net.Conn, error)

	mu     sync.Mutex
	slots  map[address]*slot
	conns  map[*conn]struct{}
	closed bool
}

// slot is an entry of the connection cache: a connection, or a dial in progress.
type slot struct {
	done  chan struct{} // closed once conn or err is set
	conn  *conn
	err   error
	began time.Time
}

// New returns a client. The caller must call [Client.Close].
func New(config Config) *Client {
	config = config.withDefaults()
	ctx, stop := context.WithCancel(context.Background())
	c := &Client{config: config, log: config.Log, ctx: ctx, stop: stop,
		slots: make(map[address]*slot), conns: make(map[*conn]struct{})}
	c.locator, c.opened = newLocator(c), wake.NewSignal()
	c.interfaces.list = net.InterfaceAddrs
	c.loadHomes()
	dialer := &resolve.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true}}
	c.dialContext = dialer.DialContext
	c.wg.Go(c.housekeep)
	return c
}

// ExpectClose announces when [Client.Close] will stop waiting for replies. Links then send no request whose reply may come
// later, because its events would be repeated if they are durable, and otherwise dropped if they go to an IceStorm.
func (c *Client) ExpectClose(at time.Time) { c.closesAt.Store(&at) }

// Close waits until outstanding requests have their replies or ctx is done, and then closes all connections gracefully.
// Closing takes at most [FarewellTime], and ends soon after ctx's deadline. Close the senders, or suspend their hub,
// first.
func (c *Client) Close(ctx context.Context) {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.awaitDrained(ctx)
	for _, conn := range c.connections() {
		conn.closeGracefully()
	}
	c.stop()
	if c.config.Discovery != nil {
		c.config.Discovery.Close()
	}
	grace := FarewellTime
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, max(time.Until(deadline), 100*time.Millisecond))
	}
	force := time.AfterFunc(grace, c.closeSockets)
	defer force.Stop()
	c.wg.Wait()
}

// closeSockets closes all sockets, which unblocks stalled writes.
func (c *Client) closeSockets() {
	for _, conn := range c.connections() {
		conn.closeSocket()
	}
}

// awaitDrained waits until no connection has data to send or replies outstanding.
func (c *Client) awaitDrained(ctx context.Context) {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for ctx.Err() == nil && c.busy() {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (c *Client) busy() bool {
	return slices.ContainsFunc(c.connections(), func(conn *conn) bool { return !conn.drained() })
}

func (c *Client) connections() []*conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.conns))
}

func (c *Client) connectionsTo(addresses []address) []*conn {
	return slices.DeleteFunc(c.connections(), func(conn *conn) bool { return !slices.Contains(addresses, conn.address) })
}

func (c *Client) slot(a address) (*slot, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	if s := c.slots[a]; s != nil {
		return s, nil
	}
	s := &slot{done: make(chan struct{}), began: time.Now()}
	c.slots[a] = s
	c.wg.Go(func() { c.dialAndRun(a, s) })
	return s, nil
}

// dialAndRun dials the connection for s and runs it until it closes.
func (c *Client) dialAndRun(a address, s *slot) {
	conn, err := c.dial(a)
	c.mu.Lock()
	if err != nil {
		delete(c.slots, a)
	} else {
		c.conns[conn] = struct{}{}
		c.opened.Notify()
	}
	s.conn, s.err = conn, err
	c.mu.Unlock()
	close(s.done)
	if err == nil {
		c.connected.Add(1)
		defer c.connected.Add(-1)
		conn.run()
	}
}

// start runs f in a goroutine that Close waits for. It reports false if the client is closed.
func (c *Client) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Go(f)
	}
	return !c.closed
}

// forget removes conn from the cache, so that no new sender uses it.
func (c *Client) forget(conn *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.slots[conn.address]; s != nil && s.conn == conn {
		delete(c.slots, conn.address)
	}
}

// remove unregisters a closed connection.
func (c *Client) remove(conn *conn) {
	c.forget(conn)
	c.mu.Lock()
	delete(c.conns, conn)
	c.mu.Unlock()
}

// housekeep periodically checks all connections for timeouts and idleness.
func (c *Client) housekeep() {
	every := min(c.config.IdleTimeout, c.config.SendTimeout, c.config.Heartbeat) / 8
	c.opened.Repeat(c.ctx.Done(), min(max(every, time.Millisecond), time.Second), func(now time.Time) bool {
		open := c.connections()
		for _, conn := range open {
			conn.check(now)
		}
		return len(open) > 0
	})
}

var (
	// ErrDoubtful means that the connection broke or timed out after a request was written, so its outcome is unknown.
	ErrDoubtful = errors.New("no answer; the request may have been executed")
	// ErrGone is wrapped by [Clusters] when a topic no longer exists.
	ErrGone = errors.New("the topic no longer exists")
	// ErrNotRegistered means that the locator does not know an adapter or object.
	ErrNotRegistered = errors.New("not registered at the locator")
	// ErrNoEndpoint means that a proxy has no usable endpoint.
	ErrNoEndpoint = errors.New("no usable endpoint")
	// ErrClosed means that the client has been closed.
	ErrClosed = errors.New("client is closed")
)

var (
	// errPeerClosed means that the peer sent CloseConnection.
	errPeerClosed = errors.New("closed by the peer")
	// errIdle means that the client closed a connection that had no outstanding requests.
	errIdle    = errors.New("closed after being idle")
	errTimeout = errors.New("timed out")
	// errHostUnresponsive means that the peer's host has stopped acknowledging TCP segments.
	errHostUnresponsive = errors.New("the peer's host stopped acknowledging data")
)
