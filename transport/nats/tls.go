package nats

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"floe/transport/socket"
)

const (
	// maxRecord is the most plaintext that fits in one TLS record.
	maxRecord = 16 << 10
	// maxUnsent limits what waits for space in a socket. Only the replies to a flood of key updates can reach it.
	maxUnsent = 4 * maxRecord
)

// acceptTLS performs the server's side of a TLS handshake. The result is a *tlsConn if package socket supports tcp.
func acceptTLS(ctx context.Context, tcp net.Conn, config *tls.Config) (net.Conn, tls.ConnectionState, error) {
	direct := socket.Wrap(tcp)
	if direct == nil {
		c := tls.Server(tcp, config)
		err := c.HandshakeContext(ctx)
		return c, c.ConnectionState(), err
	}
	s := &tlsSocket{Conn: direct}
	c := &tlsConn{Conn: tls.Server(s, config), socket: s}
	err := c.HandshakeContext(ctx)
	s.established = true
	return c, c.ConnectionState(), err
}

// tlsConn is a TLS connection that can also write without blocking, and that stays usable after a write has timed out.
// After an incomplete Push or Write, the next call must start with the bytes that were not written.
type tlsConn struct {
	*tls.Conn
	socket *tlsSocket
	// encrypted is the number of bytes that are in the socket's unsent record, and do not count as written yet.
	encrypted int
}

// Push writes v without blocking if it is a single record. Publishers thus leave bulk encryption to the goroutine of
// each subscriber.
func (c *tlsConn) Push(v net.Buffers) (int, error) {
	if len(v) != 1 || len(v[0]) > maxRecord {
		return 0, nil
	}
	return c.pushRecord(v[0])
}

// pushRecord returns the size of the first record of b once the socket has accepted all of it, and 0 until then.
func (c *tlsConn) pushRecord(b []byte) (n int, err error) {
	if c.encrypted == 0 {
		c.encrypted, err = c.Conn.Write(b[:min(len(b), maxRecord)])
	}
	if err != nil {
		c.encrypted = 0 // TLS repeats the error from now on
		return 0, err
	}
	if len(c.socket.waiting()) == 0 {
		n, c.encrypted = c.encrypted, 0
	}
	return n, nil
}

// Write implements net.Conn.
func (c *tlsConn) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		if n, err = c.pushRecord(b[written:]); n == 0 && err == nil {
			err = c.socket.flush()
		}
		written += n
	}
	return written, err
}

// CloseWrite sends the alert that ends the stream. It waits until that fits in the socket, or the socket is closed.
func (c *tlsConn) CloseWrite() error {
	if err := c.Conn.CloseWrite(); err != nil {
		return err
	}
	_ = c.SetWriteDeadline(time.Time{}) // TLS has set one in the past
	return c.socket.flush()
}

// tlsSocket is the socket below TLS. After the handshake its Write never blocks, but keeps what does not fit for flush.
// The goroutine that reads can also cause writes, and would otherwise block while it holds the write lock of TLS.
type tlsSocket struct {
	*socket.Conn
	established bool

	mu     sync.Mutex
	unsent []byte
}

var errUnsent = errors.New("the client sends TLS key updates without reading the replies")

// Write implements net.Conn.
func (s *tlsSocket) Write(b []byte) (int, error) {
	if !s.established {
		return s.Conn.Write(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	if len(s.unsent) == 0 {
		n, _ = s.Push(net.Buffers{b}) // flush reports any error
	} else if len(s.unsent)+len(b) > maxUnsent {
		return 0, errUnsent
	}
	s.unsent = append(s.unsent, b[n:]...)
	return len(b), nil
}

// waiting returns the bytes that the socket has not accepted yet.
func (s *tlsSocket) waiting() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsent
}

// flush writes the bytes that are waiting, and blocks as needed. Calls must not overlap.
func (s *tlsSocket) flush() error {
	b := s.waiting()
	if len(b) == 0 {
		return nil
	}
	n, err := s.Conn.Write(b)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsent = s.unsent[n:]; len(s.unsent) == 0 {
		s.unsent = nil
	}
	return err
}
