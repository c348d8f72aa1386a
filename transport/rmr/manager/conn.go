package manager

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/internal/listen"
	"floe/transport/rmr/proto"
	"floe/transport/socket"
)

const (
	// maxFrame limits incoming frames. Requests and acknowledgements have a few hundred bytes, some of which may be
	// garbage.
	maxFrame = 1 << 20
	// frameTimeout limits the time from a frame's first byte to its last.
	frameTimeout = 30 * time.Second
	// firstFrameTimeout limits the time until a client sends its first byte.
	firstFrameTimeout = time.Minute
	// deadAfter is how long the peer's host may be unresponsive before the kernel closes the connection.
	deadAfter = 9 * time.Second
)

// conn is a connection with an app, whoever opened it.
type conn struct {
	m        *Manager
	nc       net.Conn
	accepted bool
	since    time.Time     // it was opened
	done     chan struct{} // closed when it has ended
	app      string        // the reader's: who asked here
	proven   atomic.Bool   // something was acknowledged or refused here

	// The session's:
	address string    // that was dialled
	due     time.Time // by when an answer is expected, to whichever table; zero: none is
	mute    bool      // none came in time, and none since
	source  source    // of the last answer
	deltas  deltaTrial

	mu      sync.Mutex
	session *session // gets the acknowledgements
	pushed  bool     // a session had it: tables were sent here
}

func newConn(m *Manager, nc net.Conn) *conn {
	if tcp := socket.TCP(nc); tcp != nil {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: deadAfter / 3, Interval: deadAfter / 3, Count: 2})
		setUserTimeout(tcp, deadAfter)
	}
	return &conn{m: m, nc: nc, since: time.Now(), done: make(chan struct{})}
}

func (c *conn) belongsTo(s *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session = s
	c.pushed = true
}

func (c *conn) owner() *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session
}

// strange tells whether no table was ever sent here.
func (c *conn) strange() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.pushed
}

// stranger tells whether the other end may be somebody else: it was dialled, and
// never answered.
func (c *conn) stranger() bool { return !c.accepted && !c.proven.Load() }

// suspect tells whether a stranger has had its time to answer.
func (c *conn) suspect() bool { return c.mute && c.stranger() }

// answered notes that the other end is an app that is able to.
func (c *conn) answered() {
	c.proven.Store(true)
	c.mute, c.due = false, time.Time{}
}

// read handles messages until the connection closes. It must never block on anything else: an app that finds the socket
// full when it acknowledges never acknowledges again.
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

var errLeaseExpired = errors.New("this node's lease to push tables has ended")

// write sends one message without copying text. It fails if the peer accepts nothing for limit, or once left, the
// remaining lease time, is used up. After an error the connection is unusable, because part of a frame may have been
// sent.
func (c *conn) write(head, text []byte, limit time.Duration, left func() time.Duration) error {
	parts := net.Buffers{head, text}
	for moved := time.Now(); ; {
		now, may := time.Now(), left()
		if may <= 0 {
			return errLeaseExpired
		}
		_ = c.nc.SetWriteDeadline(now.Add(min(may, moved.Add(limit).Sub(now))))
		n, err := socket.WriteBuffers(c.nc, &parts)
		if n > 0 {
			moved = time.Now()
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(moved) >= limit {
			return err
		}
	}
}

// patience bounds how long the system waits for its other end to take anything of
// what was sent, also when this process has ended.
func (c *conn) patience(d time.Duration) {
	if tcp := socket.TCP(c.nc); tcp != nil {
		setUserTimeout(tcp, d)
	}
}

// stuck tells whether part of what was sent was not taken, and whether the
// other end's system was heard of since.
func (c *conn) stuck(since time.Duration) (stuck, lives bool) {
	bytes, heard := c.m.cfg.sendQueue.untaken(c.nc)
	return bytes > 0, heard < since
}

// untaken tells whether the other end's system lacks part of what was sent.
func (c *conn) untaken() bool {
	stuck, _ := c.stuck(0)
	return stuck
}

// abort closes the connection and discards its send queue, so that nothing arrives after a newer connection's data.
func (c *conn) abort() { c.m.cfg.sendQueue.abort(c.nc) }

// sendQueue gives access to the bytes that were written to a connection and that the peer's TCP has not acknowledged.
type sendQueue interface {
	// unacked returns their number, and the time since the peer's last acknowledgement.
	untaken(nc net.Conn) (bytes int, heard time.Duration)
	// abort discards them and closes the connection.
	abort(nc net.Conn)
}

// kernelQueue implements sendQueue for sockets.
type kernelQueue struct{}

func (kernelQueue) untaken(nc net.Conn) (bytes int, heard time.Duration) {
	if tcp := socket.TCP(nc); tcp != nil {
		return untaken(tcp)
	}
	return 0, 0
}

func (kernelQueue) abort(nc net.Conn) {
	if tcp := socket.TCP(nc); tcp != nil {
		_ = tcp.SetLinger(0)
	}
	_ = nc.Close()
}

// lingerTime is how long a connection is kept open for an acknowledgement.
const lingerTime = 30 * time.Second

// linger detaches the connection from its session and keeps it open for lingerTime. An acknowledgement that still
// arrives makes the app's current node resend.
func (c *conn) linger() {
	c.belongsTo(nil)
	time.AfterFunc(lingerTime, c.abort)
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
