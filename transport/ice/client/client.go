package client

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
)

// Client sends to Ice objects. All methods are safe for concurrent use.
type Client struct {
	connected atomic.Int64 // number of connections

	config  Config
	log     hclog.Logger
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	wg      sync.WaitGroup
	locator *locator
	opened  wake.Signal // a connection was added

	// dialContext opens a connection, and unackedBytes is the function of that name. Tests replace both.
	dialContext  func(ctx context.Context, network, address string) (net.Conn, error)
	unackedBytes func(net.Conn) (n int, known bool)

	mu     sync.Mutex
	slots  map[address]*slot
	conns  map[*conn]struct{}
	closed bool
}

// slot is one place of the connection cache: a connection, or the attempt.
type slot struct {
	done  chan struct{} // closed once conn or err is set
	conn  *conn
	err   error
	began time.Time
}

// New returns a client. [Client.Close] ends it.
func New(config Config) *Client {
	config = config.withDefaults()
	ctx, stop := context.WithCancel(context.Background())
	c := &Client{config: config, log: config.Log, ctx: ctx, stop: stop, slots: make(map[address]*slot), conns: make(map[*conn]struct{})}
	c.locator, c.opened = newLocator(c), wake.NewSignal()
	dialer := &net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true}}
	c.dialContext, c.unackedBytes = dialer.DialContext, unackedBytes
	c.wg.Go(c.housekeep)
	return c
}

// Close waits until outstanding requests are answered or ctx ends, closes
// all connections gracefully and returns when everything has ended: within
// [FarewellTime], and soon after ctx's deadline. Senders should be closed, or
// their hub suspended, before.
func (c *Client) Close(ctx context.Context) {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.settle(ctx)
	for _, conn := range c.open() {
		conn.retire()
	}
	c.stop()
	grace := FarewellTime
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, max(time.Until(deadline), 100*time.Millisecond))
	}
	force := time.AfterFunc(grace, c.cut)
	defer force.Stop()
	c.wg.Wait()
}

// cut ends what does not end gracefully: a write that stands still.
func (c *Client) cut() {
	for _, conn := range c.open() {
		conn.closeSocket()
	}
}

// settle waits until no connection has anything to do.
func (c *Client) settle(ctx context.Context) {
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
	for _, conn := range c.open() {
		if !conn.quiet() {
			return true
		}
	}
	return false
}

func (c *Client) open() []*conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]*conn, 0, len(c.conns))
	for conn := range c.conns {
		list = append(list, conn)
	}
	return list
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
	c.wg.Go(func() { c.fill(a, s) })
	return s, nil
}

// fill makes the connection of a slot and then runs it to its end.
func (c *Client) fill(a address, s *slot) {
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

// start runs f in a goroutine that Close waits for. It reports false once
// the client is closed.
func (c *Client) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Go(f)
	}
	return !c.closed
}

// forget takes a connection out of the cache: it takes no new senders.
func (c *Client) forget(conn *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.slots[conn.address]; s != nil && s.conn == conn {
		delete(c.slots, conn.address)
	}
}

// ended notes that a connection has ended.
func (c *Client) ended(conn *conn) {
	c.forget(conn)
	c.mu.Lock()
	delete(c.conns, conn)
	c.mu.Unlock()
}

// housekeep looks after idle and silent connections.
func (c *Client) housekeep() {
	every := min(c.config.IdleTimeout, c.config.SendTimeout, c.config.Heartbeat) / 8
	c.opened.Repeat(c.ctx.Done(), min(max(every, time.Millisecond), time.Second), func(now time.Time) bool {
		open := c.open()
		for _, conn := range open {
			conn.check(now)
		}
		return len(open) > 0
	})
}
