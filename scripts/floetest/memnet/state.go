package memnet

import "time"

// The methods in this file stand in for system calls that inspect a socket.

// Window is the part of [BufferSize] that counts as the receiver's buffer. The rest is the sender's queue.
const Window = 64 << 10

// Unacknowledged returns the number of bytes in this end's send queue, like the SIOCOUTQ ioctl.
func (c *Conn) Unacknowledged() int {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return max(0, c.peer.received.Len()-Window)
}

// Abort is like [Conn.Reset], but also discards the unacknowledged bytes.
func (c *Conn) Abort() {
	_ = c.update(func() {
		c.peer.received.Truncate(min(c.peer.received.Len(), Window))
		c.closed, c.reset, c.peer.reset = true, true, true
	})
}

// AtEOF reports whether the next Read would return io.EOF.
func (c *Conn) AtEOF() bool {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return !c.closed && c.received.Len() == 0 && c.peer.writeClosed
}

// WaitWritable is like poll(2) with POLLOUT. It reports whether, within the timeout, at least a third of the buffer is
// free or the connection has ended.
func (c *Conn) WaitWritable(timeout time.Duration) bool {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	deadline := time.Now().Add(timeout)
	for c.peer.received.Len() > BufferSize*2/3 && !c.closed && !c.peer.closed {
		if expired(deadline) {
			return false
		}
		c.wait(deadline)
	}
	return true
}

// Unread returns the number of bytes that have arrived and were not read yet.
func (c *Conn) Unread() int {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return c.received.Len()
}
