package wire

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raftLayer is Raft's stream layer: the TCP connections of kind raft.
type raftLayer struct {
	port  *Port
	conns chan *conn // unbuffered: each waiting connection has its own goroutine and timeout
	done  chan struct{}
	once  sync.Once
}

var _ raft.StreamLayer = (*raftLayer)(nil)

func newRaftLayer(p *Port) *raftLayer {
	return &raftLayer{port: p, conns: make(chan *conn), done: make(chan struct{})}
}

// RaftLayer returns the port's stream layer for Raft. Its Addr is the advertised address, and Dial takes a host:port.
// Closing it permanently refuses Raft connections; the rest of the port keeps running.
func (p *Port) RaftLayer() raft.StreamLayer { return p.raft }

// Accept waits for a raft connection; after Close it returns net.ErrClosed.
func (l *raftLayer) Accept() (net.Conn, error) {
	select {
	case <-l.done:
		return nil, net.ErrClosed
	case c := <-l.conns:
		return &raftConn{conn: c, stall: l.port.cfg.Options.StallTimeout}, nil
	}
}

// raftConn is an accepted Raft connection. Raft reads without a deadline, so raftConn enforces the stall timeout within
// a request. Between requests, the connection may be idle indefinitely.
type raftConn struct {
	*conn
	stall time.Duration
	begun atomic.Bool // whether bytes have arrived since the last response
}

// Read implements net.Conn. It applies the stall timeout if a request has begun.
func (c *raftConn) Read(b []byte) (int, error) {
	var until time.Time
	if c.begun.Load() {
		until = time.Now().Add(c.stall)
	}
	_ = c.SetReadDeadline(until) // fails only on a closed connection, which Read then reports
	n, err := c.conn.Read(b)
	if n > 0 {
		c.begun.Store(true)
	}
	return n, err
}

// Write implements net.Conn. Any write marks the end of the current request.
func (c *raftConn) Write(b []byte) (int, error) {
	c.begun.Store(false)
	return c.conn.Write(b)
}

// Close unblocks Accept and refuses further Raft connections.
func (l *raftLayer) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr returns the advertised address.
func (l *raftLayer) Addr() net.Addr { return advertisedAddr(l.port.advertise) }

// Dial opens a Raft connection to another node's peer port. A zero timeout means the handshake timeout.
func (l *raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return l.port.client.dialConn(string(address), kindRaft, timeout)
}

func (l *raftLayer) closed() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

func (l *raftLayer) hand(c *conn) {
	l.port.handOver(c, func(c *conn, timeout <-chan time.Time) bool {
		select {
		case l.conns <- c:
			return true
		case <-l.done:
		case <-timeout:
		}
		return false
	})
}

// advertisedAddr is a host:port as a net.Addr; the host may be a name.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
