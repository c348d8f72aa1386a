package wire

import (
	"net"
	"sync/atomic"
	"time"

	"floe/transport/internal/monotime"
	"floe/transport/socket"
)

// How much of a connection's data may be on its way at a time, in bytes.
const (
	windowMin   = 8 << 10
	windowFirst = 32 << 10
	windowMax   = 4 << 20
)

const (
	// queueing is how much longer than on an idle path an acknowledgement may
	// take. It is well below the time-outs of raft, whose packets wait in the
	// same queues of the network.
	queueing = 50 * time.Millisecond
	// unneeded is after how long a window that was not needed shrinks.
	unneeded = time.Second
	// peek and peekMax bound the pause between two looks at what was
	// acknowledged; the kernel can't tell of it.
	peek, peekMax = 50 * time.Microsecond, 2 * time.Millisecond
)

// tcpConn is a *net.TCPConn, or an in-memory connection in tests.
type tcpConn interface {
	net.Conn
	CloseWrite() error
}

// windowed is a TCP connection that can be told to keep the queues of the
// network short: it lets the kernel have no more unacknowledged bytes than
// come through within about the queueing time, whatever the kernel's own
// congestion control is. One goroutine may write at a time.
type windowed struct {
	net.Conn
	tcp      tcpConn // what it runs on
	on       atomic.Bool
	deadline atomic.Int64 // of writes, see moment; 0: none

	// direct makes the system calls of events, where latency counts, and of raft,
	// whose heartbeats are most of an idle node's work; else nil.
	direct *socket.Conn

	window window // used by the writing goroutine
}

// newWindowed returns one of nc, which runs on tcp.
func newWindowed(nc net.Conn, tcp tcpConn, on bool) *windowed {
	w := &windowed{Conn: nc, tcp: tcp}
	w.on.Store(on)
	return w
}

// CloseWrite is that of net.TCPConn.
func (c *windowed) CloseWrite() error { return c.tcp.CloseWrite() }

// SetDeadline is that of net.Conn.
func (c *windowed) SetDeadline(t time.Time) error {
	c.note(t)
	return c.Conn.SetDeadline(t)
}

// SetWriteDeadline is that of net.Conn.
func (c *windowed) SetWriteDeadline(t time.Time) error {
	c.note(t)
	return c.Conn.SetWriteDeadline(t)
}

func (c *windowed) note(t time.Time) {
	if t.IsZero() {
		c.deadline.Store(0)
		return
	}
	c.deadline.Store(max(1, monotime.Of(t))) // a deadline of old is over as well
}

// Read is that of net.Conn.
func (c *windowed) Read(b []byte) (int, error) {
	if c.direct != nil {
		return c.direct.Read(b)
	}
	return c.Conn.Read(b)
}

// write writes b without regard to the window.
func (c *windowed) write(b []byte) (n int, err error) {
	if c.direct != nil && len(b) > 0 {
		if n, _ = c.direct.Push(net.Buffers{b}); n == len(b) { // an error recurs below
			return n, nil
		}
	}
	rest, err := c.Conn.Write(b[n:])
	return n + rest, err
}

// carry prepares the connection for its kind, before it is shared.
func (c *windowed) carry(k kind) {
	if k == kindEvents || k == kindRaft {
		c.direct = socket.Wrap(c.Conn)
	}
}

// Write writes in pieces, each once there is room for it.
func (c *windowed) Write(b []byte) (int, error) {
	if !c.on.Load() {
		return c.write(b)
	}
	done := 0
	for {
		room := c.await()
		n, err := c.write(b[done:min(len(b), done+room)])
		c.window.sent(n, time.Now())
		if done += n; done == len(b) || err != nil {
			return done, err
		}
	}
}

// await waits until something may be written and returns how much. What ends
// the wait otherwise, a deadline or Close, the write will tell.
func (c *windowed) await() int {
	for pause := peek; ; pause = min(2*pause, peekMax) {
		waiting, err := unacknowledged(c.tcp)
		if err != nil {
			return windowMax
		}
		room := c.window.room(waiting, time.Now(), func() time.Duration { return idleRTT(c.tcp) })
		if room > 0 {
			return room
		}
		if d := c.deadline.Load(); d != 0 && monotime.Of(time.Now()) > d {
			return windowMax
		}
		time.Sleep(pause)
	}
}

// window decides how many bytes may be unacknowledged. It times one
// acknowledgement after the other, as those of raft's packets, which wait in
// the same queue, would be. It knows no clock and no socket.
type window struct {
	size  int       // bytes
	total int64     // bytes ever written
	wrote time.Time // when the last of them were
	last  int       // how many those were

	probe   int64 // an acknowledgement of so many bytes is waited for; 0: of none
	since   time.Time
	limited bool      // there was no room since then
	slow    bool      // it has already taken too long
	full    time.Time // when there was last no room

	rtt time.Duration // of the idle path, as last asked
	due time.Time     // when all written bytes have left, at one window per round trip

	delay          pathDelay
	begun, pending time.Time // when the probe was written, and last seen unacknowledged
}

// sent notes n written bytes.
func (w *window) sent(n int, now time.Time) {
	w.total, w.wrote, w.last = w.total+int64(n), now, n
	if w.due.Before(now) {
		w.due = now
	}
	w.due = w.due.Add(w.rtt * time.Duration(n) / time.Duration(max(w.size, windowMin)))
	w.watch(now)
}

// watch starts to wait for the acknowledgement of what was written so far,
// unless one is waited for.
func (w *window) watch(now time.Time) {
	if w.probe == 0 {
		w.probe, w.since, w.limited, w.slow = w.total, w.wrote, false, false
		w.begun, w.pending = w.wrote, now
	}
}

// room returns how many bytes may be written while so many are not
// acknowledged. idle returns the round trip time without queues.
func (w *window) room(waiting int, now time.Time, idle func() time.Duration) int {
	if w.size == 0 {
		w.size, w.full, w.rtt = windowFirst, now, idle()
	}
	w.judge(w.total-int64(waiting), now, idle)
	if unused := now.Sub(w.full); unused > unneeded {
		w.size, w.full = max(min(w.size, windowFirst), w.size>>(unused/unneeded)), now
	}
	if w.size == windowMax { // the kernel's buffers are the limit
		return windowMax
	}
	// Not a byte at a time: many tiny packets are worse than a few. On a long path
	// not all at once either: the burst would wait in the queue for a round trip.
	step := max(w.size/16, windowMin/4)
	spread := w.rtt > queueing/2
	if waiting > w.size-step || spread && w.due.Sub(now) > queueing/2 {
		if waiting > 0 {
			w.watch(now)
		}
		w.limited, w.full = true, now
		return 0
	}
	if spread {
		return step
	}
	return w.size - waiting
}

// takesAtOnce reports whether neither room nor the kernel would delay a frame of n
// bytes. One earlier write may be unacknowledged, as TCP acknowledges every second one.
func (w *window) takesAtOnce(waiting, n int) bool {
	const headers = 128 // of the frame, and of a record or TLS
	return waiting+n+headers <= windowMin/4 && (waiting == 0 || waiting <= w.last && w.rtt <= queueing/2)
}

// judge grows a window that was too small while acknowledgements come in time.
// It trims the window when one is late, which may be jitter, and halves it each
// time that one is very late.
func (w *window) judge(acked int64, now time.Time, idle func() time.Duration) {
	if w.probe == 0 {
		return
	}
	queued := now.Sub(w.since)
	if queued > queueing/2 {
		w.rtt = max(idle(), w.delay.rtt)
		queued -= w.rtt
	}
	if acked >= w.probe {
		w.delay.observe(w.pending.Sub(w.begun), now.Sub(w.begun), w.rtt, w.size)
		if w.limited && !w.slow {
			w.grow(queued)
		}
		w.probe, w.rtt = 0, min(w.rtt, now.Sub(w.begun))
		return
	}
	w.pending = now
	switch {
	case queued > 2*queueing:
		w.size, w.since, w.slow = max(w.size/2, windowMin), now.Add(-queueing), true
	case queued > queueing && !w.slow:
		w.size, w.slow = max(w.size-w.size/8, windowMin), true
	}
}

// grow adds up to a quarter, and less the longer the queue is.
func (w *window) grow(queued time.Duration) {
	spare := min(max(queueing-queued, 0), queueing)
	w.size = min(w.size+int(time.Duration(w.size/4)*spare/queueing), windowMax)
}
