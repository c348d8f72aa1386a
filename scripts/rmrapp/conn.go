package rmrapp

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"floe/transport/rmr/proto"
)

// conn is an accepted or dialed connection. Both kinds carry frames in both directions.
type conn struct {
	port    *port
	inQuery bool      // the last record started an update without an id; guarded by incarnation.ctl
	nc      net.Conn  // a *net.TCPConn or a memoryConn
	to      *endpoint // the dialed endpoint; nil if accepted
	number  int
	ended   chan struct{}
	write   sync.Mutex

	dropped atomic.Bool // closed by DropConnections, which the reader may not have noticed yet
}

// memoryConn is a connection of a [Network]. Its methods replace system calls.
type memoryConn interface {
	AtEOF() bool
	Unread() int
	WaitWritable(timeout time.Duration) bool
}

func (c *conn) peer() string { return c.nc.RemoteAddr().String() }

func (c *conn) closed() bool {
	select {
	case <-c.ended:
		return true
	default:
		return c.dropped.Load()
	}
}

// hungUp reports whether the next read would return EOF. The library reads in a separate thread, so it notices a closed
// connection before it tries to acknowledge.
func (c *conn) hungUp() (yes bool) {
	if m, ok := c.nc.(memoryConn); ok {
		return m.AtEOF()
	}
	if raw, err := c.nc.(*net.TCPConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			n, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK)
			yes = n == 0 && err == nil
		})
	}
	return yes
}

// read handles messages until the connection closes.
func (c *conn) read(ctx context.Context) {
	defer c.drop()
	frames := proto.NewReader(&gatedReader{c, ctx}, c.port.app.cfg.Limit)
	for {
		frame, err := frames.Next()
		var m proto.Message
		if err == nil {
			err = proto.Parse(frame, &m)
		}
		if err == nil {
			err = c.pass(ctx) // also hold back a frame that was read just before the gate closed
		}
		if errors.Is(err, proto.ErrFrame) {
			c.fault(Frame, "%v", err)
		}
		if err != nil {
			return
		}
		c.port.deliver(ctx, c, &m)
	}
}

func (c *conn) drop() {
	_ = c.nc.Close()
	defer c.port.turns.leave(c)
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	close(c.ended)
	c.port.app.wake()
}

// pass blocks while the App is paused or has stopped reading.
func (c *conn) pass(ctx context.Context) error {
	a := c.port.app
	return errors.Join(a.running.pass(ctx), a.reading.pass(ctx))
}

// gatedReader reads from a connection only while the App's gates are open.
type gatedReader struct {
	c   *conn
	ctx context.Context
}

// Read waits at the gates before each read. Closing a gate sets a deadline, which interrupts a blocked read.
func (g *gatedReader) Read(b []byte) (int, error) {
	for {
		if err := g.c.pass(g.ctx); err != nil {
			return 0, err
		}
		if limited := g.c.port.turns.next(g.ctx, g.c); limited {
			b = b[:min(len(b), turnSize)]
		}
		n, err := g.c.nc.Read(b)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		_ = g.c.nc.SetReadDeadline(time.Time{})
	}
}

// sendWait is how long an ordinary send waits for a full socket. The library's 1000 attempts take about as long.
const sendWait = 150 * time.Millisecond

var errBlocked = errors.New("socket not writable")

// send writes one message with the port's names as its source. It fails if the socket stays full for longer than the
// wait parameter. Once the write has begun, send blocks until the complete message is sent, as the library does.
func (c *conn) send(ctx context.Context, m *proto.Message, wait time.Duration) error {
	out := *m
	out.Src, out.SrcIP = c.port.src, c.port.srcIP
	head, err := proto.AppendHead(make([]byte, 0, proto.MinFrame+8), &out)
	if err != nil {
		return err
	}
	if err := c.port.app.running.pass(ctx); err != nil {
		return err
	}
	c.write.Lock()
	defer c.write.Unlock()
	if err := c.writable(wait); err != nil {
		return err
	}
	_ = c.nc.SetWriteDeadline(time.Time{})
	defer context.AfterFunc(ctx, func() { _ = c.nc.SetWriteDeadline(time.Unix(1, 0)) })()
	if _, err := (&net.Buffers{head, m.Payload}).WriteTo(c.nc); err != nil {
		_ = c.nc.Close() // part of a frame may have been sent; the reader cleans up
		return err
	}
	return nil
}

// writable waits until poll(2) reports the socket as writable. The library makes the same check.
func (c *conn) writable(wait time.Duration) error {
	if m, ok := c.nc.(memoryConn); ok {
		if !m.WaitWritable(wait) {
			return errBlocked
		}
		return nil
	}
	raw, err := c.nc.(*net.TCPConn).SyscallConn()
	if err != nil {
		return err
	}
	ready := false
	pollOut := func(fd uintptr) bool {
		poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		n, _ := unix.Poll(poll, 0)
		ready = n > 0
		return ready
	}
	// Poll once without a deadline. On a busy machine, a short deadline could pass before the first poll.
	if err = raw.Control(func(fd uintptr) { pollOut(fd) }); err == nil && !ready && wait > 0 {
		_ = c.nc.SetWriteDeadline(time.Now().Add(wait))
		err = raw.Write(pollOut)
	}
	if err == nil && !ready || errors.Is(err, os.ErrDeadlineExceeded) {
		return errBlocked
	}
	return err
}
