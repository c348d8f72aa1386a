package wire

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"floe/transport/internal/tcpinfo"
)

// conn is a TCP or TLS connection that is a member of a connSet until it is closed.
type conn struct {
	net.Conn
	once    sync.Once
	release func()
	err     error
}

// Close closes the connection without blocking, and removes it from its set. Later calls return the first call's error.
func (c *conn) Close() error {
	c.once.Do(func() {
		c.err = closeAtOnce(c.Conn)
		c.release()
	})
	return c.err
}

// layered is a connection that runs over another one, as TLS does.
type layered interface{ NetConn() net.Conn }

// closeAtOnce closes nc, beginning with the connection below TLS. Closing TLS first would write an alert. If the peer is dead,
// that write waits for the send window, and a concurrent write extends its deadline to the send timeout.
func closeAtOnce(nc net.Conn) error {
	secure, ok := nc.(layered)
	if !ok {
		return nc.Close()
	}
	err := secure.NetConn().Close()
	_ = nc.Close() // fails, because its socket is closed
	return err
}

// isForeign reports whether the peer belongs to another cluster.
func isForeign(nc net.Conn) bool {
	if c, ok := nc.(*conn); ok {
		nc = c.Conn
	}
	peer, ok := nc.(interface{ Abroad() bool })
	return ok && peer.Abroad()
}

// errForeign rejects traffic that is not allowed between clusters.
var errForeign = errors.New("the certificate is of another cluster")

// checkForeign returns an error if nc leads to another cluster and Options.Abroad does not allow method.
func (o *Options) checkForeign(nc net.Conn, method string) error {
	if isForeign(nc) && (o.Abroad == nil || !o.Abroad(method)) {
		return fmt.Errorf("%s: %w", method, errForeign)
	}
	return nil
}

// closeWrite sends EOF to the peer, if the connection supports half-close.
func (c *conn) closeWrite() error {
	if hc, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return hc.CloseWrite()
	}
	return nil
}

// connSet tracks open connections so that they can be closed together. It is safe for concurrent use.
type connSet struct {
	mu     sync.Mutex
	conns  map[*conn]struct{}
	closed bool
}

// add tracks nc. released, if not nil, is called once when the connection is closed. After closeAll, add closes nc and
// returns false.
func (s *connSet) add(nc net.Conn, released func()) (*conn, bool) {
	c := &conn{Conn: nc}
	c.release = func() {
		s.remove(c)
		if released != nil {
			released()
		}
	}
	s.mu.Lock()
	closed := s.closed
	if !closed {
		if s.conns == nil {
			s.conns = make(map[*conn]struct{})
		}
		s.conns[c] = struct{}{}
	}
	s.mu.Unlock()
	if closed {
		_ = c.Close()
	}
	return c, !closed
}

func (s *connSet) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

func (s *connSet) closeAll() {
	s.mu.Lock()
	s.closed = true
	all := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range all {
		_ = c.Close()
	}
}

// deadlineConn sets a fresh deadline before each read and write, until setFinalDeadline is called.
type deadlineConn struct {
	net.Conn
	readLimit time.Duration // timeout per read, or 0 for none; owned by the reading goroutine
	silence   *silence      // if not nil, it decides whether a timeout ends a read

	mu    sync.Mutex
	final bool
}

// Read implements net.Conn, with readLimit as the timeout.
func (p *deadlineConn) Read(b []byte) (int, error) {
	if p.silence == nil {
		return p.readOnce(b)
	}
	return p.silence.read(func() (int, error) { return p.readOnce(b) })
}

func (p *deadlineConn) readOnce(b []byte) (int, error) {
	p.limit(p.SetReadDeadline, p.readLimit)
	return p.Conn.Read(b)
}

// limitWrite sets the timeout for the next write.
func (p *deadlineConn) limitWrite(d time.Duration) { p.limit(p.SetWriteDeadline, d) }

func (p *deadlineConn) limit(set func(time.Time) error, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.final {
		return
	}
	var t time.Time
	if d > 0 {
		t = time.Now().Add(d)
	}
	_ = set(t) // fails only on a closed connection, which the I/O call then reports
}

// setFinalDeadline sets one deadline for all running and future reads and writes.
func (p *deadlineConn) setFinalDeadline(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.final = true
	_ = p.SetDeadline(time.Now().Add(d)) // fails only on a closed connection
}

// detectDeadPeer makes the kernel close nc if sent data, or keep-alive probes, stay unacknowledged for about d.
func detectDeadPeer(nc net.Conn, d time.Duration) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	// Errors are ignored: without these options, a dead connection only takes longer to close.
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
		Enable:   true,
		Idle:     max(d/4, time.Second),
		Interval: max(d/4, time.Second),
		Count:    3,
	})
	_ = tcpinfo.SetUserTimeout(tcp, d)
}
