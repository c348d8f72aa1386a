package nats

import (
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/native"
	"floe/transport/socket"
)

const (
	// connectTimeout limits the TLS handshake, and the wait for the first operation.
	connectTimeout = 10 * time.Second
	// A client that is silent after maxPings pings is stale.
	pingInterval = 2 * time.Minute
	maxPings     = 2
	// linger is how long a client has to read the last line and close. Closing with
	// unread input would reset the connection and discard that line.
	linger = 2 * time.Second
)

// conn is the connection of one client.
type conn struct {
	server      *Server
	id          uint64
	tcp         net.Conn // below TLS
	certificate *x509.Certificate
	client      *native.Client
	out         output
	written     chan struct{} // closed when out has ended

	// Used by the reader.
	options   options
	connected bool
	replied   bool // out has lines from the current read

	mayPublish atomic.Bool
	failed     atomic.Bool // input is discarded
	pings      atomic.Int32

	mu       sync.Mutex
	admitted bool
	token    string
	updates  bool   // the client takes further INFO lines
	info     string // the last one
	ended    bool
	// ping also limits the wait for the first operation.
	ping, expiry, closer *time.Timer
}

func newConn(s *Server, id uint64, tcp, nc net.Conn, name string) *conn {
	c := &conn{server: s, id: id, tcp: tcp, options: defaultOptions, written: make(chan struct{})}
	c.client = s.config.Native.Connect(name, &c.out)
	c.out = output{nc: nc, direct: socket.Wrap(nc), client: c.client, timeout: s.config.SendTimeout, ended: c.outputEnded}
	c.out.room.L = &c.out.mu
	return c
}

// serve returns when the connection has ended.
func (c *conn) serve() {
	c.mu.Lock()
	c.schedule(&c.ping, connectTimeout, c.keepAlive)
	c.mu.Unlock()
	c.read()
	c.finish("", linger)
	<-c.written
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	for _, timer := range []**time.Timer{&c.ping, &c.expiry, &c.closer} {
		c.schedule(timer, 0, nil)
	}
}

// schedule stops a timer, and starts it again unless the connection has ended; mu is held.
func (c *conn) schedule(timer **time.Timer, d time.Duration, f func()) {
	if *timer != nil {
		(*timer).Stop()
	}
	if !c.ended {
		*timer = time.AfterFunc(d, f)
	}
}

func (c *conn) read() {
	from := io.Reader(c.out.nc)
	if c.out.direct != nil {
		from = c.out.direct
	}
	var in input
	var b []byte
	for err := error(nil); err == nil; {
		b, err = in.read(from, b)
		c.pings.Store(0)
		var violation error
		b, violation = c.process(b)
		c.flush()
		if text, ok := violation.(protocolError); ok {
			c.server.noteViolation(c.tcp, text)
			c.fail(text)
		} else if removed := c.server.config.Removed; removed != nil && removed() {
			c.finish("", c.server.config.SendTimeout)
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
	if c.client.Flush(); c.replied {
		c.replied = false
		c.out.Flush()
	}
}

// reply answers an operation, after the messages that earlier ones caused.
func (c *conn) reply(text string) {
	c.client.Commit()
	if c.replied = true; !c.out.add(text, false) {
		c.flush()
		c.out.awaitRoom()
	}
}

func (c *conn) keepAlive() {
	c.mu.Lock()
	admitted := c.admitted
	c.schedule(&c.ping, pingInterval, c.keepAlive)
	c.mu.Unlock()
	switch {
	case !admitted:
		c.fail(errAuthTimeout)
	case c.pings.Add(1) > maxPings:
		c.fail(errStale)
	default:
		c.out.urge("PING\r\n")
	}
}

// sendInfo sends INFO if it has changed and the client takes updates.
func (c *conn) sendInfo() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.updates {
		return
	}
	if info := c.server.infoLine(c.id, c.tcp); info != c.info {
		c.info = info
		c.out.urge(info)
	}
}

// fail ends the connection with an error.
func (c *conn) fail(err protocolError) {
	if !c.failed.Swap(true) {
		c.finish(err.line(), linger)
	}
}

// finish writes the backlog and a last line, and closes within the given time. What
// the client publishes until it notices is still delivered.
func (c *conn) finish(last string, within time.Duration) {
	c.client.UnsubscribeAll()
	c.out.add(last, true)
	c.out.Wake()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.schedule(&c.closer, within, c.abort)
}

func (c *conn) abort() {
	_ = c.tcp.Close() // ends the reader and a blocked writer
	c.client.Close()
	c.out.Wake() // it may wait for the spool
}

func (c *conn) outputEnded(err error) {
	defer close(c.written)
	c.client.Close()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.server.gate.Warn("closing a client that reads nothing", "peer", c.tcp.RemoteAddr(), "timeout", c.out.timeout)
	}
	if half, ok := c.out.nc.(interface{ CloseWrite() error }); ok && err == nil {
		_ = half.CloseWrite() // the deadline ends the connection in any case
	}
	_ = c.tcp.SetReadDeadline(time.Now().Add(linger))
}
