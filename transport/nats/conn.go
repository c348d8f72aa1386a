package nats

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/clients"
	"floe/transport/internal/auth"
	"floe/transport/internal/readbuf"
	"floe/transport/internal/tcpinfo"
	"floe/transport/native"
	"floe/transport/socket"
	"floe/transport/typed"
)

const (
	// connectTimeout limits the TLS handshake, and the wait for credentials.
	connectTimeout = 10 * time.Second
	pingInterval   = 2 * time.Minute
	// webSocketPingInterval keeps an idle connection open behind HTTP proxies, which usually end it after a minute.
	webSocketPingInterval = 30 * time.Second
	// staleAfter is how long a client may leave the pings unanswered before it is disconnected.
	staleAfter = 6 * time.Minute
	// linger is how long a client has to close after its host last received anything. Closing with unread input would
	// reset the connection and discard the last line.
	linger = 2 * time.Second
	// busyInput is the size up to which the read buffer grows under load.
	busyInput = 256 << 10
)

// conn is the connection of one client.
type conn struct {
	confirmation // used only by the reader

	server   *Server
	listener *listener
	id       uint64
	tcp      net.Conn             // the raw socket, without TLS
	secure   *tls.ConnectionState // nil unless the client presented a certificate
	client   *native.Client
	out      output
	written  chan struct{} // closed once out has stopped writing
	settled  func()        // out.releaseLine, bound once so that a PING does not allocate

	// Used only by the reading goroutine.
	in        io.Reader
	options   options
	connected bool
	unwatch   func() // ends the watch of access
	replied   bool   // the current read has queued replies in out
	accepted  uint64 // messages that the client has published
	fromJSON  typed.Session
	encoded   *encodedMessages // nil unless the current read has JSON

	published  atomic.Uint64 // the value of accepted at the last flush
	mayPublish atomic.Bool
	applied    atomic.Pointer[auth.Decision]
	failed     atomic.Bool // set after a fatal error; further input is discarded
	inputEnded atomic.Bool
	pings      atomic.Int32

	mu       sync.Mutex
	about    clients.Info
	admitted bool
	access   *auth.Session // set by the reader, which may read it without mu
	updates  bool          // the client accepts asynchronous INFO updates
	info     string        // the last INFO line sent
	ended    bool
	// refused has the ids of the SUBs that were denied. Only the reader changes it, and may read it without mu.
	refused map[clients.Subscription]string
	// toldWithheld has the subscriptions of which the client knows that they cannot be workers.
	toldWithheld map[clients.Subscription]bool
	// The ping timer also limits the wait for credentials.
	ping, closer, lingering *time.Timer
}

func newConn(s *Server, l *listener, id uint64, tcp, nc net.Conn) *conn {
	c := &conn{server: s, listener: l, id: id, tcp: tcp, options: defaultOptions, written: make(chan struct{}), unwatch: func() {}}
	c.about = clients.Info{Address: tcp.RemoteAddr().String(), Since: time.Now()}
	c.toldWithheld = map[clients.Subscription]bool{}
	c.client = s.config.Native.Connect(c.ID().String(), &c.out)
	c.in = nc
	c.out = output{nc: nc, uncopied: uncopiedTLS, client: c.client, timeout: s.config.SendTimeout, ended: c.outputEnded}
	if plain := socket.Wrap(nc); plain != nil {
		c.in, c.out.uncopied = plain, uncopied
	}
	c.fromJSON = s.config.Converter.Session()
	c.out.toJSON = s.config.Converter.Session()
	c.out.direct, _ = c.in.(pusher)
	c.out.space.L = &c.out.mu
	c.settled = c.out.releaseLine
	return c
}

// serve reads and executes operations until the connection closes.
func (c *conn) serve() {
	first := c.listener.pingInterval
	if c.server.authRequired(c.server.config.Cluster.View()) {
		first = connectTimeout
	}
	c.mu.Lock()
	c.schedule(&c.ping, first, c.keepAlive)
	c.mu.Unlock()
	c.read()
	c.inputEnded.Store(true)
	c.finish("", linger)
	c.client.EndAnswers()
	<-c.written
	c.unwatch()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	for _, timer := range []**time.Timer{&c.ping, &c.closer, &c.lingering} {
		c.schedule(timer, 0, nil)
	}
}

// schedule stops a timer, and restarts it unless the connection is closed. c.mu must be held.
func (c *conn) schedule(timer **time.Timer, d time.Duration, f func()) {
	if *timer != nil {
		(*timer).Stop()
	}
	if !c.ended {
		*timer = time.AfterFunc(d, f)
	}
}

func (c *conn) read() {
	in := readbuf.Buffer{Busy: busyInput}
	var b []byte
	for err := error(nil); err == nil; {
		unconsumed := len(b)
		b, err = in.Read(c.in, b)
		var frameErr error
		if c.out.framing != nil {
			b, frameErr = c.unframe(b, unconsumed)
		}

		c.client.Burst().SetBusy(in.Filled())
		c.pings.Store(0)
		c.refreshGrant()
		var violation error
		b, violation = c.process(b)
		if err := c.confirm(); err != nil {
			violation = err
		}
		c.flush()
		c.releaseEncoded()
		if text, ok := violation.(protocolError); ok {
			c.server.logViolation(c, text, b)
			c.fail(text)
		} else if failure, ok := violation.(storageError); ok {
			c.listener.gate.Warn("cannot store a message of a durable topic, connection closed",
				"peer", c.tcp.RemoteAddr(), "error", failure)
			c.client.UnsubscribeAll()
			c.client.EndAnswers() // before the worker reconnects, and acknowledges an event whose result is lost
			c.fail(refusalPrefix + failure.protocolError)
		} else if violation != nil { // this node is at fault; any -ERR could make the client give up on the others too
			c.failed.Store(true)
			c.finish("", linger)
		} else if !c.server.keepsClients() {
			c.finish("", c.server.config.SendTimeout)
		} else if c.diskRefused {
			c.movePublisher()
		}
		c.diskRefused = false

		if frameErr == io.EOF {
			return
		} else if frameErr != nil {
			c.failFraming(frameErr)
		}
	}
}

// process executes the complete operations in b and returns the rest.
func (c *conn) process(b []byte) ([]byte, error) {
	p := parser{maxPayload: c.server.config.MaxPayload}
	for !c.failed.Load() {
		n, err := p.next(b)
		if n == 0 {
			return b, err
		}
		if err := c.execute(&p.operation); err != nil {
			return nil, err
		}
		b = b[n:]
	}
	return nil, nil
}

func (c *conn) flush() {
	c.published.Store(c.accepted)
	c.client.Flush()
	if c.replied {
		c.replied = false
		c.out.Flush()
	}
}

// reply queues the response to an operation, behind the messages that earlier operations produced.
func (c *conn) reply(text string) {
	c.client.Commit()
	c.replied = true
	c.awaitSpace(c.out.add(text, false))
}

// awaitSpace stops reading from a client that does not read the responses to its operations.
func (c *conn) awaitSpace(hasSpace bool) {
	if !hasSpace {
		c.flush()
		c.out.awaitSpace()
	}
}

func (c *conn) keepAlive() {
	c.mu.Lock()
	admitted := c.admitted
	c.schedule(&c.ping, c.listener.pingInterval, c.keepAlive)
	c.mu.Unlock()
	switch {
	case !admitted && c.server.authRequired(c.server.config.Cluster.View()):
		c.fail(errAuthTimeout)
	case c.pings.Add(1) > c.listener.maxPings():
		c.fail(errStale)
	default:
		c.out.addUrgent("PING\r\n")
	}
}

// sendInfo sends INFO if it has changed and the client accepts updates.
func (c *conn) sendInfo() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.updates {
		return
	}
	if info := c.server.infoLine(c.listener, c.id, c.tcp); info != c.info {
		c.info = info
		c.out.addUrgent(info)
	}
}

// fail sends err to the client and closes the connection.
func (c *conn) fail(err protocolError) {
	if !c.failed.Swap(true) {
		c.finish(err.line(), linger)
	}
}

// finish writes the backlog and a last line, and closes the connection within the given time. Messages that the client
// publishes in the meantime are still delivered.
func (c *conn) finish(last string, within time.Duration) {
	c.client.UnsubscribeAll()
	c.out.add(last, true)
	c.out.Wake()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.schedule(&c.closer, within, c.abort)
}

func (c *conn) abort() {
	if clientLeft := c.inputEnded.Load(); !clientLeft {
		c.client.ReportDisconnect(c.pings.Load() > c.listener.maxPings())
	}
	_ = c.tcp.Close() // unblocks the reader and the writer
	c.client.Close()
	c.out.Wake() // the writer may be waiting for the spool
}

func (c *conn) outputEnded(err error) {
	defer close(c.written)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.client.ReportDisconnect(true)
		c.listener.gate.Warn("closing a client that reads nothing",
			"peer", c.tcp.RemoteAddr(), "client", c.ID(), "name", c.Info().Name, "timeout", c.out.timeout)
	}
	c.client.Close()
	if closer, ok := c.out.nc.(interface{ CloseWrite() error }); ok && err == nil {
		_ = closer.CloseWrite() // on failure, the connection closes after lingering
	}
	c.lingerFrom(c.unacked())
}

// lingerFrom ends the reader once the client's host has received nothing more for the linger time. The socket may still
// hold megabytes of the backlog, which any input after the close would discard.
func (c *conn) lingerFrom(unacked int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.schedule(&c.lingering, linger, func() {
		if left := c.unacked(); left < unacked {
			c.lingerFrom(left)
		} else {
			_ = c.tcp.SetReadDeadline(time.Now()) // on a closed connection the read fails too
		}
	})
}

// unacked returns the number of written bytes that the client's host has not received, or 0 if that is unknown.
func (c *conn) unacked() int {
	nc := c.tcp
	if tcp := socket.TCP(nc); tcp != nil {
		nc = tcp
	}
	n, err := tcpinfo.Of(nc).Unacked()
	if err != nil {
		return 0
	}
	return n
}
