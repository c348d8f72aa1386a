package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"floe/transport/resolve"
)

// Client makes calls and opens streams to peer ports. Every [Port] has one; a process without a port, such as floe sub,
// creates its own. It keeps one RPC connection per address, opened on demand and closed when idle. It is safe for
// concurrent use.
type Client struct {
	opts   Options
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	conns  connSet
	bulk   *Client // handles calls larger than Options.BulkCall; may be nil

	mu     sync.Mutex
	pool   map[string]*clientConn
	closed bool
	wg     sync.WaitGroup
}

// NewClient returns a client; the caller must close it.
func NewClient(opts Options) *Client {
	c := &Client{opts: opts.withDefaults(), pool: map[string]*clientConn{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if opts.BulkCall > 0 {
		opts.BulkCall = 0
		c.bulk = NewClient(opts)
	}
	return c
}

// Close closes all of the client's connections and streams, and waits for its goroutines. Calls in flight fail as not
// sent or with an unknown outcome.
func (c *Client) Close() {
	if c.bulk != nil {
		c.bulk.Close()
	}
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.conns.closeAll()
	c.wg.Wait()
}

// start runs f in a goroutine that Close waits for. It returns false if the client is already closed.
func (c *Client) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.wg.Go(f)
	return true
}

// dialFor opens a connection of kind k to address within timeout. If that is zero, each step has the handshake timeout:
// TCP, TLS and the preambles take a round trip each. If it fails, the peer has received at most a preamble.
func (c *Client) dialFor(ctx context.Context, address string, k kind, timeout time.Duration) (*conn, error) {
	if timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	setDefault(&timeout, c.opts.HandshakeTimeout)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()

	nc, err := c.connect(ctx, address, k, timeout)
	if err != nil {
		return nil, c.dialError(err)
	}
	tracked, ok := c.conns.add(nc, nil)
	if !ok {
		return nil, ErrClosed
	}
	return tracked, nil
}

// connect dials address and performs the handshake.
func (c *Client) connect(ctx context.Context, address string, k kind, perStep time.Duration) (net.Conn, error) {
	connecting, cancel := context.WithTimeout(ctx, perStep)
	defer cancel()
	tcp, err := c.opts.dial(connecting, "tcp", address)
	if err != nil {
		return nil, err
	}
	if k == kindEvents {
		c.opts.prepareForStream(tcp)
	} else {
		detectDeadPeer(tcp, 2*c.opts.PeerTimeout)
	}
	nc := tcp
	if plain, ok := tcp.(tcpConn); ok && k != kindGossip {
		w := newWindowed(plain, plain, true)
		w.setKind(k)
		nc = w
	}
	if err := c.handshake(ctx, &nc, address, k, perStep); err != nil {
		// Closing nc would send a TLS alert. After an interrupted write, the peer would take that for a corrupt record.
		_ = tcp.Close()
		return nil, &UnwelcomeError{address, err}
	}
	if c.opts.WrapDialled == nil {
		nc = newRecordConn(nc, c.opts.recordTimeout(k))
	}
	return nc, nil
}

// dialConn is dialFor for libraries that need a net.Conn. On error, it returns a nil interface value.
func (c *Client) dialConn(address string, k kind, timeout time.Duration) (net.Conn, error) {
	nc, err := c.dialFor(context.Background(), address, k, timeout)
	if err != nil {
		return nil, err
	}
	return nc, nil
}

// handshake wraps *nc in TLS, if configured, and exchanges preambles.
func (c *Client) handshake(ctx context.Context, nc *net.Conn, address string, k kind, perStep time.Duration) error {
	if c.opts.WrapDialled != nil {
		*nc = c.opts.WrapDialled(*nc, address)
	}
	err := handshakeStep(ctx, *nc, perStep, func() error { return sendGreeting(*nc, k) })
	if err == nil {
		err = handshakeStep(ctx, *nc, perStep, func() error { return awaitGreeting(*nc, k) })
	}
	if err == nil && k != kindRPC && isForeign(*nc) {
		return fmt.Errorf("%s: %w", k, errForeign)
	}
	return addCloseHint(err, c.opts.WrapDialled != nil)
}

// handshakeStep runs step, and interrupts its I/O on nc after timeout or when ctx is done.
func handshakeStep(ctx context.Context, nc net.Conn, timeout time.Duration, step func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	release := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	err := step()
	if !release() {
		return ctx.Err()
	}
	return err
}

// dialError returns ErrClosed if the client was closed, because err is then only a consequence of that.
func (c *Client) dialError(err error) error {
	if c.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

// connTo returns the address's connection, which may still be opening.
func (c *Client) connTo(address string) (*clientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	if cc, ok := c.pool[address]; ok {
		return cc, nil
	}
	cc := newClientConn(c, address)
	c.pool[address] = cc
	c.wg.Go(cc.run)
	return cc, nil
}

// Connect waits until calls to address have a connection, and returns how long that connection took to open. If ctx is
// done first, the dial continues, and later calls use its result. The error is a [*NotSentError].
func (c *Client) Connect(ctx context.Context, address string) (opening time.Duration, err error) {
	cc, err := c.connTo(address)
	if err == nil {
		err = cc.waitReady(ctx)
	}
	if err != nil {
		return 0, &NotSentError{address, "request", err}
	}
	return cc.opening, nil
}

// forget removes cc from the pool, so that the next call dials again.
func (c *Client) forget(cc *clientConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pool[cc.address] == cc {
		delete(c.pool, cc.address)
	}
}

// errTooLarge marks a request or frame that exceeds the size limit.
var errTooLarge = errors.New("larger than the frame limit")

// Call sends one request to the peer port at address (host:port) and returns the reply body, which the caller owns.
// method may be at most 255 bytes long. body must not be modified, even after Call returns.
//
// The handler sees ctx's cancellation and deadline; without a deadline, CallTimeout applies. The error is a
// [*RemoteError] if the handler failed, a [*NotSentError] if no handler saw the request, and an [*UnknownOutcomeError]
// otherwise. The last two wrap ctx's error if that was the cause. If the handler returns a bare context error, the
// outcome is also unknown.
func (c *Client) Call(ctx context.Context, address, method string, body []byte) ([]byte, error) {
	if c.bulk != nil && len(body) > c.opts.BulkCall {
		return c.bulk.Call(ctx, address, method, body)
	}
	if len(method) > codeMax || len(body) > c.opts.MaxFrame {
		return nil, &NotSentError{address, clip(method, codeMax), errTooLarge}
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.opts.CallTimeout)
		defer cancel()
	}
	call := newCall(ctx, method, body)
	err := c.send(ctx, address, call)
	if err != nil {
		return nil, &NotSentError{address, method, err}
	}
	reply, err := call.wait(ctx)
	if err == nil {
		return reply, nil
	}
	return nil, call.classify(address, err)
}

// send queues call on the connection to address. An error means that the call was not sent.
func (c *Client) send(ctx context.Context, address string, call *call) error {
	for {
		cc, err := c.connTo(address)
		if err != nil {
			return err
		}
		if err := cc.waitReady(ctx); err != nil {
			return err
		}
		err = cc.enqueue(ctx, call)
		if !errors.Is(err, errRetired) {
			return err
		}
		c.forget(cc)
	}
}

// Resolve looks up a host:port and returns all of its current ip:port addresses.
func (c *Client) Resolve(ctx context.Context, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addresses, err := resolve.Host(ctx, host)
	for i, ip := range addresses {
		addresses[i] = net.JoinHostPort(ip, port)
	}
	return addresses, err
}

// Redial makes the next call to address resolve the name again and open a new connection. Calls in flight finish on the
// old one.
func (c *Client) Redial(address string) {
	if c.bulk != nil {
		c.bulk.Redial(address)
	}
	c.mu.Lock()
	cc := c.pool[address]
	c.mu.Unlock()
	if cc == nil {
		return
	}
	select {
	case <-cc.ready:
		if cc.dialErr == nil && cc.retire() != nil {
			cc.fail(errRetired)
		}
	default: // still dialing, so already fresh
	}
}
