package raftnet

import (
	"net"
	"time"
)

const (
	// writeStep is the number of bytes after which the deadline is extended.
	writeStep = 16 << 10
	// Written bytes may wait in the buffers of a kernel or a proxy, where their progress cannot be observed. So the
	// deadline includes the time to send up to maxBuffered bytes at slowestRate bytes per second. A dead host is
	// detected sooner, by TCP's own timeouts.
	maxBuffered = 8 << 20
	slowestRate = 32 << 10
)

// FollowProgress wraps a connection that Raft dialled. Raft sets one deadline for a request and its reply; the wrapper
// extends it while writes make progress. Only one goroutine may set deadlines and write.
func FollowProgress(conn net.Conn) net.Conn { return &progressConn{Conn: conn} }

type progressConn struct {
	net.Conn
	timeout  time.Duration // the current request's timeout; not positive if it has none
	buffered int           // how many of its bytes may still be buffered
}

// SetDeadline, which Raft calls at the start of each request, records the request's timeout.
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
		done += n
		if err != nil {
			return done, err
		}
	}
	return len(b), nil
}
