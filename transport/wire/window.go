package wire

import (
	"net"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/transport/internal/monotime"
	"floe/transport/internal/tcpinfo"
	"floe/transport/socket"
)

// Sizes of the send window, which limits a connection's unacknowledged bytes.
const (
	windowMin   = 8 << 10
	windowFirst = 32 << 10
	windowMax   = 4 << 20
)

const (
	// targetDelay is the queueing delay that an acknowledgement may have on top of the idle round-trip time. It is well
	// below Raft's timeouts, because Raft's packets wait in the same network queues.
	targetDelay = 50 * time.Millisecond
	// shrinkAfter is how long a window may go without filling up before it shrinks.
	shrinkAfter = time.Second
	// pollMin and pollMax limit the interval for polling the unacknowledged byte count. The kernel has no notification
	// for it.
	pollMin, pollMax = 50 * time.Microsecond, 2 * time.Millisecond
)

// tcpConn is a *net.TCPConn, or an in-memory connection in tests.
type tcpConn interface {
	net.Conn
	CloseWrite() error
}

// windowed is a TCP connection with an optional send window that keeps network queues short. Regardless of the kernel's
// congestion control, it limits unacknowledged data to what the path delivers within about targetDelay. One goroutine
// may write at a time.
type windowed struct {
	net.Conn
	tcp      tcpConn // the underlying socket
	kernel   tcpinfo.Socket
	on       atomic.Bool
	deadline atomic.Int64 // write deadline as monotime.Of, or 0 for none

	// direct is the raw system call path, or nil. Event connections use it for latency, and Raft connections because
	// heartbeats are most of an idle node's work.
	direct *socket.Conn

	window window // used by the writing goroutine
}

// newWindowed wraps nc, whose underlying socket is tcp.
func newWindowed(nc net.Conn, tcp tcpConn, on bool) *windowed {
	w := &windowed{Conn: nc, tcp: tcp, kernel: tcpinfo.Of(tcp)}
	w.on.Store(on)
	return w
}

// CloseWrite shuts down the writing side of the socket.
func (c *windowed) CloseWrite() error { return c.tcp.CloseWrite() }

// SetDeadline implements net.Conn.
func (c *windowed) SetDeadline(t time.Time) error {
	c.storeDeadline(t)
	return c.Conn.SetDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *windowed) SetWriteDeadline(t time.Time) error {
	c.storeDeadline(t)
	return c.Conn.SetWriteDeadline(t)
}

func (c *windowed) storeDeadline(t time.Time) {
	if t.IsZero() {
		c.deadline.Store(0)
		return
	}
	c.deadline.Store(max(1, monotime.Of(t))) // a deadline in the distant past must still count as expired
}

// Read implements net.Conn.
func (c *windowed) Read(b []byte) (int, error) {
	if c.direct != nil {
		return c.direct.Read(b)
	}
	return c.Conn.Read(b)
}

// write writes b without regard to the window.
func (c *windowed) write(b []byte) (n int, err error) {
	if c.direct != nil && len(b) > 0 {
		// If Push fails, the Write below reports the error.
		n, _ = c.direct.Push(net.Buffers{b})
		if n == len(b) {
			return n, nil
		}
	}
	rest, err := c.Conn.Write(b[n:])
	return n + rest, err
}

// setKind prepares the connection for its kind. It must be called before any concurrent use.
func (c *windowed) setKind(k kind) {
	if k == kindEvents || k == kindRaft {
		c.direct = socket.Wrap(c.Conn)
	}
}

// Write implements net.Conn. It writes b in pieces as the window allows.
func (c *windowed) Write(b []byte) (int, error) {
	if !c.on.Load() {
		return c.write(b)
	}
	done := 0
	for {
		space := c.await()
		n, err := c.write(b[done:min(len(b), done+space)])
		c.window.sent(n, time.Now())
		done += n
		if done == len(b) || err != nil {
			return done, err
		}
	}
}

// await waits until the window has space, and returns the number of bytes that may be written. After the deadline,
// Close or the end of the connection, it returns windowMax so that the write reports the error.
func (c *windowed) await() int {
	backoff := wake.Backoff{Min: pollMin, Max: pollMax}
	for {
		unacked, err := c.kernel.Unacked()
		if err != nil {
			return windowMax
		}
		space := c.window.available(unacked, time.Now(), c.idleRTT)
		if space > 0 {
			return space
		}
		if d := c.deadline.Load(); d != 0 && monotime.Now() > d {
			return windowMax
		}
		pause := backoff.Next()
		if pause > pollMax/2 && c.hasEnded() { // most waits are shorter, and spare the system call
			return windowMax
		}
		time.Sleep(pause)
	}
}

// hasEnded reports whether the kernel has ended the connection, so that no acknowledgement will arrive.
func (c *windowed) hasEnded() bool {
	info, _ := c.kernel.Info() // zero on error
	return info.Ended
}

// idleRTT returns the shortest round-trip time of the last few minutes, or 0 if it is unknown.
func (c *windowed) idleRTT() time.Duration {
	info, _ := c.kernel.Info() // zero on error
	return info.MinRTT
}

// window computes how many bytes may be unacknowledged. It times one acknowledgement at a time (the probe), to estimate
// the delay that Raft's packets would see in the same queue. It uses no clock and no socket.
type window struct {
	size  int       // current limit in bytes
	total int64     // total bytes written
	wrote time.Time // time of the last write
	last  int       // size of the last write

	probe   int64 // the value of total whose acknowledgement is being timed, or 0
	since   time.Time
	limited bool      // whether the window has been full during this probe
	slow    bool      // whether this probe is already late
	full    time.Time // when the window was last full

	rtt time.Duration // latest estimate of the idle round-trip time
	due time.Time     // when all written bytes will have left, at one window per round trip

	delay          pathDelay
	begun, pending time.Time // when the probe was written, and last seen unacknowledged
}

// sent records a write of n bytes.
func (w *window) sent(n int, now time.Time) {
	w.total, w.wrote, w.last = w.total+int64(n), now, n
	if w.due.Before(now) {
		w.due = now
	}
	w.due = w.due.Add(w.rtt * time.Duration(n) / time.Duration(max(w.size, windowMin)))
	w.startProbe(now)
}

// startProbe starts timing the acknowledgement of everything written so far, unless a probe is already running.
func (w *window) startProbe(now time.Time) {
	if w.probe == 0 {
		w.probe, w.since, w.limited, w.slow = w.total, w.wrote, false, false
		w.begun, w.pending = w.wrote, now
	}
}

// available returns how many bytes may be written while unacked bytes are outstanding. idle returns the round-trip time
// without queueing.
func (w *window) available(unacked int, now time.Time, idle func() time.Duration) int {
	if w.size == 0 {
		w.size, w.full, w.rtt = windowFirst, now, idle()
	}
	w.adjust(w.total-int64(unacked), now, idle)
	if unused := now.Sub(w.full); unused > shrinkAfter {
		w.size, w.full = max(min(w.size, windowFirst), w.size>>(unused/shrinkAfter)), now
	}
	if w.size == windowMax { // the kernel's buffers are the limit
		return windowMax
	}
	// Wait until a reasonable amount fits, to avoid many tiny packets. On a path with a long round-trip time, also pace
	// the writes, because a burst would sit in the queue for a full round trip.
	step := max(w.size/16, windowMin/4)
	pace := w.rtt > targetDelay/2
	if unacked > w.size-step || pace && w.due.Sub(now) > targetDelay/2 {
		if unacked > 0 {
			w.startProbe(now)
		}
		w.limited, w.full = true, now
		return 0
	}
	if pace {
		return step
	}
	return w.size - unacked
}

// takesAtOnce reports whether a frame of n bytes would be delayed by neither the window nor the kernel. One earlier
// write may be unacknowledged, because TCP acknowledges only every second segment.
func (w *window) takesAtOnce(unacked, n int) bool {
	const headers = 128 // the frame header, plus a record or TLS header
	return unacked+n+headers <= windowMin/4 && (unacked == 0 || unacked <= w.last && w.rtt <= targetDelay/2)
}

// adjust grows a full window while acknowledgements arrive on time. It shrinks the window by an eighth when one is
// late, which may be jitter, and halves it each time that one is very late.
func (w *window) adjust(acked int64, now time.Time, idle func() time.Duration) {
	if w.probe == 0 {
		return
	}
	queued := now.Sub(w.since)
	if queued > targetDelay/2 {
		w.rtt = max(idle(), w.delay.rtt)
		queued -= w.rtt
	}
	if acked >= w.probe {
		w.delay.observe(w.pending.Sub(w.begun), now.Sub(w.begun), w.rtt, w.size)
		if w.limited && !w.slow {
			w.grow(queued, now.Sub(w.begun))
		}
		w.probe, w.rtt = 0, min(w.rtt, now.Sub(w.begun))
		return
	}
	w.pending = now
	switch {
	case queued > 2*targetDelay:
		w.size, w.since, w.slow = max(w.size/2, windowMin), now.Add(-targetDelay), true
	case queued > targetDelay && !w.slow:
		w.size, w.slow = max(w.size-w.size/8, windowMin), true
	}
}

// grow enlarges the window by up to a quarter. The longer the queueing delay, the less it grows.
//
// If the acknowledgement took hardly longer than on an idle path, the window may double. It then grows by what the path
// delivers in a quarter of targetDelay, which limits the queue that one step can add.
func (w *window) grow(queued, took time.Duration) {
	size, spare := time.Duration(w.size), min(max(targetDelay-queued, 0), targetDelay)
	step := size / 4 * spare / targetDelay
	if took <= min(w.rtt+w.rtt/4, targetDelay) {
		step = size * targetDelay / max(4*took, targetDelay)
	}
	w.size = min(w.size+int(step), windowMax)
}

// lateInARow is the number of consecutive late acknowledgements that indicate a changed network path.
const lateInARow = 3

// pathDelay detects that a connection's round-trip time has grown. The kernel keeps reporting the old minimum for five
// minutes. During that time the window would mistake the extra delay for queueing and stay at its minimum size.
type pathDelay struct {
	rtt      time.Duration // estimated round-trip time, or 0 to use the kernel's
	late     int           // number of consecutive late acknowledgements
	shortest time.Duration // shortest delay among them
}

// observe records an acknowledgement whose delay was between least and most. size and assumed are the window's size and
// round-trip time at that moment.
func (p *pathDelay) observe(least, most, assumed time.Duration, size int) {
	// A writer that is not blocked checks for acknowledgements only when it writes, so least and most can be far apart.
	// An estimate between the real round-trip time and zero is the dangerous one: it doubles the margin below, and so
	// would never be corrected. Hence a refuted estimate drops to the lower bound, and only precise samples raise it.
	if most < p.rtt {
		p.rtt = least
	}
	if most-least > targetDelay/5 {
		return
	}
	margin := targetDelay
	if p.rtt > targetDelay/2 {
		margin *= 2 // otherwise connections on one link would mistake each other's queues for path delay
	}
	if size > windowMin || least <= assumed+margin {
		p.late = 0
		return
	}
	if p.late == 0 || least < p.shortest {
		p.shortest = least
	}
	p.late++
	if p.late == lateInARow {
		p.rtt, p.late = p.shortest-targetDelay/5, 0
	}
}
