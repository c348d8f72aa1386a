package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// BufferSize is the number of bytes that a connection holds in each direction before a write blocks.
const BufferSize = 256 << 10

// Conn is one end of a connection. It implements net.Conn, with addresses of type *net.TCPAddr.
type Conn struct {
	local netip.AddrPort
	peer  *Conn

	// changed is shared by both ends of the connection, and is signalled at every change. Its lock guards the fields
	// below in both Conns.
	changed *sync.Cond
	// received holds what the peer wrote and this end has not read.
	received bytes.Buffer
	// writing is set during a Write, so that concurrent writes are not interleaved.
	writing bool
	// closed is set by Close, and writeClosed by Close and CloseWrite.
	closed, writeClosed bool
	// reset is set at both ends once the connection is aborted.
	reset bool

	readDeadline, writeDeadline time.Time
}

func pipe(from, to netip.AddrPort) (near, far *Conn) {
	changed := sync.NewCond(new(sync.Mutex))
	near, far = &Conn{local: from, changed: changed}, &Conn{local: to, changed: changed}
	near.peer, far.peer = far, near
	return near, far
}

// Read implements net.Conn. Data that arrived before a close or a reset is returned first.
func (c *Conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.fail("read", net.ErrClosed)
		case expired(c.readDeadline):
			return 0, c.fail("read", os.ErrDeadlineExceeded)
		case c.received.Len() > 0 || len(b) == 0:
			c.changed.Broadcast()
			return c.received.Read(b)
		case c.peer.writeClosed:
			return 0, io.EOF
		case c.reset:
			return 0, c.fail("read", os.NewSyscallError("read", syscall.ECONNRESET))
		}
		c.wait(c.readDeadline)
	}
}

// Write implements net.Conn. As with TCP, the first write after the peer has closed succeeds, and later ones fail.
func (c *Conn) Write(b []byte) (n int, err error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for c.writing {
		c.changed.Wait()
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.changed.Broadcast()
	}()
	for {
		switch {
		case c.closed:
			return n, c.fail("write", net.ErrClosed)
		case expired(c.writeDeadline):
			return n, c.fail("write", os.ErrDeadlineExceeded)
		case c.reset || c.writeClosed:
			return n, c.fail("write", os.NewSyscallError("write", syscall.EPIPE))
		case c.peer.closed:
			c.reset = true
			return len(b), nil
		}
		part := min(len(b)-n, BufferSize-c.peer.received.Len())
		c.peer.received.Write(b[n : n+part])
		n += part
		if n == len(b) {
			return n, nil
		}
		if part > 0 {
			c.changed.Broadcast()
		}
		c.wait(c.writeDeadline)
	}
}

// wait blocks until the connection changes or the deadline, if there is one, has passed.
func (c *Conn) wait(deadline time.Time) {
	if !deadline.IsZero() {
		timer := time.AfterFunc(time.Until(deadline), func() { _ = c.update(func() {}) })
		defer timer.Stop()
	}
	c.changed.Wait()
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// update applies a change to an open connection and wakes the calls that are blocked at both ends.
func (c *Conn) update(change func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return c.fail("set", net.ErrClosed)
	}
	change()
	c.changed.Broadcast()
	return nil
}

func (c *Conn) fail(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// Close implements net.Conn. As with TCP, it resets the connection if received data is unread.
func (c *Conn) Close() error {
	return c.update(func() {
		c.closed = true
		if c.received.Len() > 0 {
			c.reset, c.peer.reset = true, true
		} else {
			c.writeClosed = true
		}
	})
}

// Reset aborts the connection, like closing a socket whose linger time is zero.
func (c *Conn) Reset() { _ = c.update(func() { c.closed, c.reset, c.peer.reset = true, true, true }) }

// CloseWrite is like net.TCPConn.CloseWrite.
func (c *Conn) CloseWrite() error { return c.update(func() { c.writeClosed = true }) }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return c.update(func() { c.readDeadline, c.writeDeadline = t, t })
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.update(func() { c.readDeadline = t }) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeDeadline = t }) }
