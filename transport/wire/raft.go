package wire

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raftLayer is Raft's stream layer: the TCP connections of kind raft.
type raftLayer struct{ *kindListener }

var _ raft.StreamLayer = (*raftLayer)(nil)

// RaftLayer returns the port's stream layer for Raft. Its Addr is the advertised address, and Dial takes a host:port.
// Closing it permanently refuses Raft connections; the rest of the port keeps running.
func (p *Port) RaftLayer() raft.StreamLayer { return p.raft }

// Accept waits for a raft connection; after Close it returns net.ErrClosed.
func (l *raftLayer) Accept() (net.Conn, error) {
	c, err := l.kindListener.Accept()
	if err != nil {
		return nil, err
	}
	return &raftConn{conn: c.(*conn), stall: l.port.cfg.Options.StallTimeout}, nil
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

// Dial opens a Raft connection to another node's peer port. A zero timeout means the handshake timeout.
func (l *raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return l.port.client.dialConn(string(address), kindRaft, timeout)
}
