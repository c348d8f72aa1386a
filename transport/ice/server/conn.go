package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/websocket"
	"floe/transport/socket"
)

// conn is one accepted connection. Its goroutine reads requests and replies to the inline ones. Other requests reply
// from their own goroutines.
type conn struct {
	listener *listener
	config   *Config
	socket   net.Conn        // the accepted socket
	stream   net.Conn        // the Ice stream: socket itself, or TLS or WebSocket on top of it
	ws       *websocket.Conn // stream if it is a WebSocket, otherwise nil
	peer     string
	addr     netip.Addr
	number   uint64
	opened   time.Time
	held     atomic.Bool // see Config.Hold

	closing   atomic.Bool
	closeOnce sync.Once

	in        input
	request   Request
	replies   []byte // buffered replies to the requests from the current read
	servants  servantCache
	refreshed bool // whether Refresh was called since the last read
	// events counts the requests to [Lasting] servants, which are publishers. flush copies it to published.
	events    uint64
	published atomic.Uint64

	provisional []provisionalReply // the buffered replies that await confirm
	admitsRetry bool               // see Request.AdmitRetry

	conditions sync.Map // see Request.CloseIf

	slots chan struct{} // semaphore for the requests that run in their own goroutine
	tasks sync.WaitGroup

	mu    sync.Mutex   // held while writing
	wrote atomic.Int64 // when the last write ended; see monotime
	ready atomic.Bool  // set after the handshakes, when heartbeats may be sent
}

// errClosing stops the read loop when the server closes the connection.
var errClosing = errors.New("closing")

// errDraining rejects a new connection while the server is draining.
var errDraining = errors.New("draining")

// errClosed stops the read loop when the client sends CloseConnection.
var errClosed = errors.New("closed by the client")

func newConn(ln *listener, socket net.Conn) *conn {
	c := &conn{
		listener: ln,
		config:   &ln.server.config,
		socket:   socket,
		stream:   socket,
		peer:     socket.RemoteAddr().String(),
		number:   connNumbers.Add(1),
		opened:   time.Now(),
		slots:    make(chan struct{}, ln.server.config.InFlight),
	}
	if a, err := netip.ParseAddrPort(c.peer); err == nil {
		c.addr = a.Addr().Unmap()
	}
	c.request.peer, c.request.client.addr = c.peer, c.addr
	c.request.sizeLimit = c.config.MessageSizeMax
	c.request.conn = c
	if c.config.NewSession != nil {
		c.request.session = c.config.NewSession()
	}
	return c
}

// run serves the connection until it closes.
func (c *conn) run() {
	defer c.tasks.Wait()
	defer c.socket.Close()
	defer c.recoverPanic()
	if err := c.open(); err != nil {
		c.reportBadInput(err)
		return
	}
	defer c.watchCertificate()()
	ctx := c.listener.server.ctx
	if !c.hold(ctx) {
		c.turnAway(ctx)
		return
	}
	defer c.flush() // send buffered replies even after a panic
	err := c.read(ctx)
	c.flush()
	if errors.Is(err, errClosing) {
		c.closeGracefully(ctx)
		return
	}
	c.reportBadInput(err)
}

// recoverPanic confines a panic in a request to its connection.
func (c *conn) recoverPanic() {
	if p := recover(); p != nil {
		c.config.Log.Error("panic, connection closed", "peer", c.peer, "panic", p, "stack", string(debug.Stack()))
		c.socket.Close()
	}
}

// reportBadInput counts and logs err, unless it is a normal close or a network failure.
func (c *conn) reportBadInput(err error) {
	if err == nil || c.closing.Load() || errors.Is(err, errClosed) || errors.Is(err, errDraining) ||
		errors.Is(err, io.EOF) || isLost(err) {
		return
	}
	c.listener.gate.BadInput(c.peer, err)
}

// isLost reports whether err is a network failure, as opposed to invalid input.
func isLost(err error) bool {
	if errors.Is(err, net.ErrClosed) || errors.As(err, new(syscall.Errno)) { // socket.Conn.Push returns a bare errno
		return true
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && !op.Timeout()
}

// open performs the TLS and WebSocket handshakes and sends ValidateConnection.
func (c *conn) open() error {
	t := c.listener.transport
	c.stream.SetDeadline(time.Now().Add(c.config.FrameTimeout))
	var verified *tls.ConnectionState
	if t.TLS != nil {
		secure := tls.Server(c.stream, t.TLS)
		if err := secure.HandshakeContext(c.listener.server.ctx); err != nil {
			c.reportCertificate(err)
			return fmt.Errorf("tls: %w", err)
		}
		c.stream = secure
		c.request.client.staysSecure = t.StaysSecure
		state, verify := secure.ConnectionState(), c.config.Verify
		if chain := state.PeerCertificates; len(state.VerifiedChains) > 0 ||
			len(chain) > 0 && verify != nil && verify(chain) == nil {
			from := &c.request.client
			from.certified, from.name, from.leaf = true, chain[0].Subject.CommonName, chain[0]
			verified = &state
		}
	}
	if err := c.identify(verified); err != nil {
		return err
	}
	if t.WebSocket {
		ws, err := websocket.Accept(c.stream, t.checkOrigin)
		if err != nil {
			return fmt.Errorf("websocket: %w", err)
		}
		c.stream, c.ws = ws, ws
	}
	c.stream.SetDeadline(time.Time{})
	if plain := socket.Wrap(c.stream); plain != nil {
		c.stream = plain
	}
	if c.listener.server.draining.Load() {
		// If a connection closes before it is validated, an Ice client moves on to its next endpoint. A later close
		// would use up one of the client's few retries.
		return errDraining
	}
	c.ready.Store(true)
	return c.write(proto.AppendValidate(nil))
}

// close starts a graceful close and returns immediately. It interrupts the reader only once, because a later interruption
// would end the wait for the events in transit.
func (c *conn) close() {
	c.closeOnce.Do(func() {
		c.closing.Store(true)
		c.socket.SetReadDeadline(time.Unix(1, 0))
	})
}

// read handles messages until the connection closes.
func (c *conn) read(ctx context.Context) error {
	for {
		if err := c.fill(); err != nil {
			return err
		}
		c.refreshed = false
		for {
			h, body, err := c.in.next(c.config.MessageSizeMax)
			if err != nil {
				return err
			}
			if body == nil {
				break
			}
			if err := c.message(ctx, h, body); err != nil {
				return err
			}
		}
		if err := c.flush(); err != nil {
			return err
		}
	}
}

// stallCheck is the longest time between two checks of whether a message has stalled.
const stallCheck = 5 * time.Second

// magic begins every Ice message.
const magic = "IceP"

// fill reads once. A client may stall for FrameTimeout within a message, and indefinitely between messages.
func (c *conn) fill() error {
	if n := min(c.in.len(), len(magic)); string(c.in.rest[:n]) != magic[:n] {
		return fmt.Errorf("%w: bad magic number", proto.ErrProtocol)
	}
	// The request points into the last message, which may be large. Its strings are kept for reuse.
	c.request.Request = proto.Request{Identity: c.request.Identity, Facet: c.request.Facet}
	step := min(stallCheck, c.config.FrameTimeout/4)
	for stalled := time.Duration(0); ; {
		c.stream.SetReadDeadline(c.deadline(step))
		if c.closing.Load() {
			return errClosing
		}
		err := c.in.read(c.stream)
		if err == nil {
			return nil
		}
		if c.closing.Load() {
			return errClosing
		}
		timeout := errors.Is(err, os.ErrDeadlineExceeded)
		switch {
		case timeout && !c.partway():
			stalled = 0
		case timeout:
			stalled += step
			if stalled >= c.config.FrameTimeout {
				return fmt.Errorf("frame stalled after %d bytes for %v", c.in.len(), c.config.FrameTimeout)
			}
		case errors.Is(err, io.EOF) && !c.in.empty():
			return fmt.Errorf("connection closed after %d bytes of a frame", c.in.len())
		default:
			return err
		}
	}
}

// partway reports whether a message or a WebSocket frame is incomplete.
func (c *conn) partway() bool { return !c.in.empty() || c.ws != nil && c.ws.Partway() }

// deadline returns when to check an idle connection again, or zero for never. WebSockets are always checked, because a
// frame can begin and stall without the read returning.
func (c *conn) deadline(step time.Duration) time.Time {
	if !c.in.empty() || c.ws != nil {
		return time.Now().Add(step)
	}
	return time.Time{}
}
