package raftnet

import (
	"net"
	"time"
)

const (
	// writeStep is how many bytes count as progress.
	writeStep = 16 << 10
	// Written bytes may still wait in a kernel or a proxy, where their progress is
	// invisible. Up to maxBuffered of them get the time they need at slowestRate,
	// in bytes per second. TCP's own timeouts notice a dead host sooner.
	maxBuffered = 8 << 20
	slowestRate = 32 << 10
)

// FollowProgress wraps a connection that Raft dialled. Raft sets one deadline
// for a whole request and its reply; the wrapper renews it while bytes move.
// Only one goroutine may set deadlines and write.
func FollowProgress(conn net.Conn) net.Conn { return &progressConn{Conn: conn} }

type progressConn struct {
	net.Conn
	timeout  time.Duration // of the current request; not positive: nothing to renew
	buffered int           // bytes of it that may be on their way
}

// SetDeadline begins a request.
func (c *progressConn) SetDeadline(t time.Time) error {
	c.timeout, c.buffered = time.Until(t), 0
	return c.Conn.SetDeadline(t)
}

// Write writes in steps and renews the deadline for each.
func (c *progressConn) Write(b []byte) (int, error) {
	if c.timeout <= 0 {
		return c.Conn.Write(b)
	}
	for done := 0; done < len(b); {
		step := b[done:min(len(b), done+writeStep)]
		c.buffered = min(c.buffered+len(step), maxBuffered)
		drain := time.Duration(c.buffered) * time.Second / slowestRate
		if err := c.Conn.SetDeadline(time.Now().Add(c.timeout + drain)); err != nil {
			return done, err
		}
		n, err := c.Conn.Write(step)
		if done += n; err != nil {
			return done, err
		}
	}
	return len(b), nil
}
