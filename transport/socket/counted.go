package socket

import (
	"io"
	"net"
	"sync/atomic"
)

// Counted is a TCP connection that counts the bytes passing through its own methods, [WriteBuffers], or a [Conn] that
// wraps it. It is safe for concurrent use.
//
// It embeds net.Conn rather than *net.TCPConn, whose writev support would let net.Buffers bypass the counting.
type Counted struct {
	net.Conn
	tcp   *net.TCPConn
	peers *Peers
	peer  *peer // guarded by peers.mu

	// received and sent count the bytes that have not yet been added to the peer's totals.
	received, sent atomic.Uint64
	closed         atomic.Bool
}

// Read implements net.Conn.
func (c *Counted) Read(b []byte) (int, error) {
	n, err := c.tcp.Read(b)
	c.addReceived(n)
	return n, err
}

// Write implements net.Conn.
func (c *Counted) Write(b []byte) (int, error) {
	n, err := c.tcp.Write(b)
	c.addSent(n)
	return n, err
}

// CloseWrite shuts down the writing side of the connection.
func (c *Counted) CloseWrite() error { return c.tcp.CloseWrite() }

// Close implements net.Conn.
func (c *Counted) Close() error {
	err := c.tcp.Close()
	wasClosed := c.closed.Swap(true)
	if !wasClosed {
		c.peers.unregister(c)
	}
	return err
}

// addReceived and addSent count bytes. They do nothing if c is nil.
func (c *Counted) addReceived(n int) {
	if c != nil {
		c.count(&c.received, n)
	}
}

func (c *Counted) addSent(n int) {
	if c != nil {
		c.count(&c.sent, n)
	}
}

// count adds n bytes to a counter. A read or write that Close interrupted may finish after c was unregistered, so its
// bytes go straight to the peer's totals.
func (c *Counted) count(to *atomic.Uint64, n int) {
	to.Add(uint64(n))
	if c.closed.Load() {
		c.peers.collectLate(c)
	}
}

// TCP returns the *net.TCPConn behind nc, which may be a [Counted]. It returns nil for any other connection type.
func TCP(nc net.Conn) *net.TCPConn {
	switch c := nc.(type) {
	case *Counted:
		return c.tcp
	case *net.TCPConn:
		return c
	}
	return nil
}

// WriteBuffers is like net.Buffers.WriteTo, but also uses a single writev call if w is a [Counted].
func WriteBuffers(w io.Writer, v *net.Buffers) (int64, error) {
	c, ok := w.(*Counted)
	if !ok {
		return v.WriteTo(w)
	}
	n, err := v.WriteTo(c.tcp)
	c.addSent(int(n))
	return n, err
}

// Rest returns what follows the first n bytes of v. It may change v.
func Rest(v net.Buffers, n int) net.Buffers {
	for len(v) > 0 && n >= len(v[0]) {
		n -= len(v[0])
		v = v[1:]
	}
	if n > 0 {
		v[0] = v[0][n:]
	}
	return v
}
