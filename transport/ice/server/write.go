package server

import (
	"net"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
	"floe/transport/socket"
)

// keepReplies is the largest reply buffer that is reused, in bytes.
const keepReplies = 16 << 10

// flush flushes the session and writes the buffered replies.
func (c *conn) flush() error {
	c.published.Store(c.events)
	if len(c.provisional) > 0 {
		c.confirm()
	}
	if s := c.request.session; s != nil {
		s.Flush()
	}
	if len(c.replies) == 0 {
		return nil
	}
	err := c.write(c.replies)
	c.replies = c.replies[:0]
	if cap(c.replies) > keepReplies {
		c.replies = nil
	}
	return err
}

// write sends complete messages. It closes the connection if that takes longer than WriteTimeout.
func (c *conn) write(b []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writeLocked(b)
}

func (c *conn) writeLocked(b []byte) error {
	err := c.send(b)
	c.wrote.Store(monotime.Now())
	if err != nil && c.held.Load() {
		c.ready.Store(false) // the client has gone, but closing would discard its unread events
	} else if err != nil {
		c.socket.Close()
	}
	return err
}

// send writes b. It sets a deadline only if it has to wait, because the timer costs more than a short write.
func (c *conn) send(b []byte) error {
	if plain, ok := c.stream.(*socket.Conn); ok {
		n, err := plain.Push(net.Buffers{b})
		if b = b[n:]; err != nil || len(b) == 0 {
			return err
		}
	}
	c.stream.SetWriteDeadline(time.Now().Add(c.config.WriteTimeout))
	defer c.stream.SetWriteDeadline(time.Time{})
	_, err := c.stream.Write(b)
	return err
}

// heartbeatDue reports whether nothing has been written for the heartbeat interval.
func (c *conn) heartbeatDue(now time.Time) bool {
	return c.ready.Load() && !c.closing.Load() && monotime.Of(now)-c.wrote.Load() >= int64(c.config.Heartbeat)
}

// heartbeat sends ValidateConnection, unless a write in progress makes that unnecessary.
func (c *conn) heartbeat() {
	if !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	c.writeLocked(proto.AppendValidate(nil))
}
