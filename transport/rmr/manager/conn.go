package manager

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/transport/internal/listen"
	"floe/transport/internal/tcpinfo"
	"floe/transport/rmr/proto"
	"floe/transport/socket"
)

const (
	// maxFrame limits the size of an incoming frame. It is far above the few hundred bytes of a request or an
	// acknowledgement, even one that ends in garbage.
	maxFrame = 1 << 20
	// frameTimeout limits the time from a frame's first byte to its last.
	frameTimeout = 30 * time.Second
	// firstFrameTimeout limits the time until a client sends its first byte.
	firstFrameTimeout = time.Minute
	// deadAfter is how long the peer's host may be unresponsive before the kernel closes the connection.
	deadAfter = 9 * time.Second
)

// conn is an accepted or dialed connection to an app.
type conn struct {
	connState
	m      *Manager
	number uint64 // identifies it to operators
	nc     net.Conn
	done   chan struct{} // closed when the reader has stopped
	app    string        // the app that requested on this connection; used only by the reader
	// peerClosed is set before done closes, if the peer has closed the connection in order. A reset may be a firewall's.
	peerClosed bool

	mu       sync.Mutex
	owner    *driver // receives the acknowledgements
	hadOwner bool
	name     string // the app of the latest owner
	pending  pendingAcks
	settled  wake.Signal // a table has been acknowledged
	closing  *time.Timer // set from a release until a session takes the connection
}

// connNumbers numbers the connections.
var connNumbers atomic.Uint64

func newConn(m *Manager, nc net.Conn) *conn {
	c := &conn{m: m, number: connNumbers.Add(1), nc: nc, done: make(chan struct{}), settled: wake.NewSignal()}
	c.opened, c.remote = time.Now(), nc.RemoteAddr().String()
	if tcp := socket.TCP(nc); tcp != nil {
		const interval = deadAfter / 3
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: interval, Interval: interval, Count: 2})
		// If this process dies, its kernel must not deliver the rest of a table while another node sends the next one.
		_ = tcp.SetLinger(0)
	}
	c.setUserTimeout(deadAfter)
	return c
}

// setOwner gives the connection to a session. A connection that another session has released then stays open.
func (c *conn) setOwner(d *driver) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owner, c.hadOwner, c.name = d, true, d.session.name
	c.closing = nil
}

// wasTaken reports whether a session has, or has had, the connection.
func (c *conn) wasTaken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hadOwner
}

// read handles messages until the connection closes. It must never block on anything but the socket. Otherwise the
// socket could fill up, and an app that once fails to write an acknowledgement never acknowledges again.
func (c *conn) read() {
	defer close(c.done)
	defer c.m.removeConn(c)
	in := &deadlineReader{nc: c.nc}
	in.frames = proto.NewReader(in, maxFrame)
	if c.accepted {
		_ = c.nc.SetReadDeadline(time.Now().Add(firstFrameTimeout))
		in.hasDeadline = true
	}
	for {
		frame, err := in.frames.Next()
		in.inFrame = false
		var m proto.Message
		if err == nil {
			err = proto.Parse(frame, &m)
		}
		if err != nil {
			c.peerClosed = errors.Is(err, io.EOF)
			c.countBadInput(err)
			return
		}
		c.m.handleMessage(c, frame, &m)
	}
}

// countBadInput counts and logs a read error that the peer caused with a malformed or slow frame.
func (c *conn) countBadInput(err error) {
	if !errors.Is(err, proto.ErrFrame) && !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	c.m.counters.badInput.Add(1)
	c.m.gate.WarnOf(listen.IP(c.nc), "bad input, connection closed", "peer", c.nc.RemoteAddr(), "error", err)
}

// deadlineReader sets a read deadline for each frame, counted from the frame's first byte.
type deadlineReader struct {
	nc          net.Conn
	frames      *proto.Reader
	inFrame     bool // the current frame has its deadline
	hasDeadline bool // the connection has a deadline
	started     bool // at least one byte has arrived
}

// Read implements io.Reader.
func (t *deadlineReader) Read(b []byte) (int, error) {
	switch inside := t.frames.Buffered() > 0; {
	case inside && !t.inFrame:
		t.inFrame, t.hasDeadline = true, true
		_ = t.nc.SetReadDeadline(time.Now().Add(frameTimeout))
	case !inside && t.hasDeadline && t.started:
		t.hasDeadline = false
		_ = t.nc.SetReadDeadline(time.Time{})
	}
	n, err := t.nc.Read(b)
	t.started = t.started || n > 0
	return n, err
}

var (
	errLeaseExpired = errors.New("this node's lease to push tables has expired")
	// errExpiredUnsent is errLeaseExpired before the first byte of a message.
	errExpiredUnsent = fmt.Errorf("%w", errLeaseExpired)
)

// write sends one message without copying text. It fails if the peer accepts no bytes for the duration limit, or if the
// lease expires; left returns the remaining lease time. After any error but errExpiredUnsent the connection is unusable,
// because part of a frame may have been sent.
func (c *conn) write(head, text []byte, limit time.Duration, left func() time.Duration) error {
	parts, expired := net.Buffers{head, text}, errExpiredUnsent
	for progressAt := time.Now(); ; {
		now, remaining := time.Now(), left()
		if remaining <= 0 {
			return expired
		}
		_ = c.nc.SetWriteDeadline(now.Add(min(remaining, progressAt.Add(limit).Sub(now))))
		n, err := socket.WriteBuffers(c.nc, &parts)
		if n > 0 {
			progressAt, expired = time.Now(), errLeaseExpired
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(progressAt) >= limit {
			return err
		}
	}
}

// setUserTimeout limits how long the kernel retransmits without progress. The limit holds even while this process is
// paused. On systems without TCP_USER_TIMEOUT, the kernel's default limit applies.
func (c *conn) setUserTimeout(d time.Duration) {
	if tcp := socket.TCP(c.nc); tcp != nil {
		_ = tcpinfo.SetUserTimeout(tcp, d)
	}
}

// queued reports whether the send queue has data, and the time since the peer's TCP last acknowledged any.
func (c *conn) queued() (queued bool, sinceAck time.Duration) {
	bytes, sinceAck := c.m.cfg.sendQueue.unacked(c.nc)
	return bytes > 0, sinceAck
}

// sendQueue gives access to the bytes that were written to a connection and that the peer's TCP has not acknowledged.
type sendQueue interface {
	// unacked returns the number of unacknowledged bytes, and the time since the peer's last TCP acknowledgement.
	unacked(nc net.Conn) (bytes int, sinceAck time.Duration)
	// abort discards the unacknowledged bytes and closes the connection, so that they cannot arrive after the data of a
	// newer connection.
	abort(nc net.Conn)
}

// kernelQueue implements sendQueue for sockets.
type kernelQueue struct{}

func (kernelQueue) unacked(nc net.Conn) (bytes int, sinceAck time.Duration) {
	if tcp := socket.TCP(nc); tcp != nil {
		bytes, errQueue := tcpinfo.Of(tcp).Unacked()
		if info, err := tcpinfo.Of(tcp).Info(); err == nil && errQueue == nil {
			return bytes, info.SinceAck
		}
	}
	return 0, 0
}

func (kernelQueue) abort(nc net.Conn) {
	if tcp := socket.TCP(nc); tcp != nil {
		_ = tcp.SetLinger(0)
	}
	_ = nc.Close()
}

// closed reports whether the reader has stopped.
func (c *conn) closed() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}
