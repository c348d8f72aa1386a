package client

import (
	"errors"
	"net"
	"os"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
	"floe/transport/socket"
)

// run serves the connection until it closes.
func (c *conn) run() {
	readEnded := make(chan struct{})
	go func() {
		defer close(readEnded)
		if !c.address.datagram() {
			c.read()
		}
	}()
	c.write()
	if c.currentState() == connClosing {
		c.sendClose(readEnded)
	}
	c.closeSocket()
	<-readEnded
	c.notifyLost()
}

// write is the writer's loop. It returns when the connection is no longer open.
func (c *conn) write() {
	defer c.abandonPartial()
	for c.currentState() == connOpen {
		c.writeReady()
		select {
		case <-c.wake:
		case <-c.client.ctx.Done():
			return
		}
	}
	if c.currentState() == connClosing {
		c.writeReady() // CloseConnection must not follow a part of a message
	}
}

// writeReady writes batches until no source is ready.
func (c *conn) writeReady() {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if b := c.partial; b != nil {
		c.partial = nil
		c.flush(b, c.partialSent)
	}
	for {
		c.writeScheduledControl() // in each turn, because a backlog may never end
		s := c.next()
		if s == nil {
			return
		}
		if b := c.gather(s); b.size > 0 {
			c.flush(b, 0)
		} else {
			b.release()
		}
	}
}

// flushTurns is the number of batches that Flush writes before it hands the rest to the connection's goroutine.
const flushTurns = 4

// Flush implements [delivery.Flusher].
func (c *conn) Flush() {
	if c.direct == nil || !c.writeMu.TryLock() {
		c.signal()
		return
	}
	defer c.writeMu.Unlock()
	for range flushTurns {
		if c.partial != nil {
			break
		}
		s := c.next()
		if s == nil {
			return
		}
		c.push(c.gather(s))
	}
	c.signal()
}

// Wake implements [delivery.Flusher].
func (c *conn) Wake() { c.signal() }

// push writes as much of b as possible without blocking, and leaves the rest in c.partial.
func (c *conn) push(b *batch) {
	n, err := c.direct.Push(b.slices())
	if err == nil && n < b.size {
		c.partial, c.partialSent = b, n
		return
	}
	c.finishWrite(b, n, err)
}

// abandonPartial reports the outcome of a partly written batch when the connection closes.
func (c *conn) abandonPartial() {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if b := c.partial; b != nil {
		c.partial = nil
		b.report(c.partialSent)
		c.unacked.add(b, c.partialSent)
		b.release()
	}
}

// gather fills a batch from the ready sources, starting with s.
func (c *conn) gather(s source) *batch {
	b := newBatch(c, c.limit)
	b.fullAt = c.recent.writeSize(int(c.client.connected.Load()))
	for ; s != nil; s = c.next() {
		n := len(b.entries)
		more := s.fill(b)
		b.assign(s, n)
		if more {
			c.enqueue(s, nil)
		}
		if b.full() {
			break
		}
	}
	return b
}

// flush writes b, skipping the first sent bytes. It may block.
func (c *conn) flush(b *batch, sent int) {
	var n int
	var err error
	c.writing.Store(true)
	defer c.writing.Store(false)
	switch c.address.kind {
	case proto.EndpointUDP:
		n, err = c.sendDatagrams(b)
	case proto.EndpointTCP:
		n, err = writeAll(c.raw, c, socket.Rest(b.slices(), sent), c.timeout(c.client.config.Timeouts.Stall))
	default:
		n, err = c.nc.Write(b.buf)
	}
	c.finishWrite(b, sent+n, err)
}

// finishWrite records that n bytes of b were written and releases b. An error closes the connection.
func (c *conn) finishWrite(b *batch, n int, err error) {
	now := monotime.Now()
	c.recent.add(now, n)
	c.lastWrite.Store(now)
	c.lastUse.Store(now)
	if c.restartsWait(b) {
		c.lastTwoway.Store(now)
	}
	b.report(n)
	c.unacked.add(b, n)
	b.release()
	if err != nil {
		c.fail(err)
	}
}

// writeAll writes all of v. If the peer accepts no data for the given time, owner decides whether to go on: TCP reopens its
// window only after a slow process has read many requests. owner is nil during the handshakes.
func writeAll(tcp net.Conn, owner *conn, v net.Buffers, timeout time.Duration) (n int, err error) {
	defer tcp.SetWriteDeadline(time.Time{})
	if owner != nil {
		owner.blockedSince.Store(monotime.Now())
		defer owner.blockedSince.Store(0)
		defer owner.stalled.Store(false)
	}
	for {
		tcp.SetWriteDeadline(time.Now().Add(timeout))
		wrote, err := v.WriteTo(tcp)
		n += int(wrote)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if wrote > 0 {
			continue
		}
		if owner == nil || !owner.keepsWriting(timeout) {
			return n, err
		}
		owner.stalled.Store(true)
	}
}

// progressConn is a TCP connection that writes with writeAll. It sits below TLS and WebSocket, which cannot resume a
// write after a deadline has expired.
type progressConn struct {
	net.Conn
	timeout time.Duration
	owner   *conn
	direct  *socket.Conn // if set, Conn is the same
	vector  [1][]byte    // scratch space
}

// useRawCalls makes s access the socket as a plain TCP connection does. Ordinary system calls and write deadlines wake
// the runtime's threads, which is much of the cost of a single event. Writes must not overlap afterwards.
func (s *progressConn) useRawCalls() {
	if s.direct = socket.Wrap(s.Conn); s.direct != nil {
		s.Conn = s.direct
	}
}

func (s *progressConn) Write(p []byte) (int, error) {
	pushed, err := s.push(p)
	if err != nil || pushed == len(p) {
		return pushed, err
	}

	n, err := writeAll(s.Conn, s.owner, net.Buffers{p[pushed:]}, s.timeout)
	return pushed + n, err
}

// push writes as much of p as it can without blocking.
func (s *progressConn) push(p []byte) (int, error) {
	if s.direct == nil {
		return 0, nil
	}
	s.vector[0] = p
	defer clear(s.vector[:])
	return s.direct.Push(s.vector[:])
}

// writeControl writes a message that is not part of a batch.
func (c *conn) writeControl(message []byte) (err error) {
	if c.address.kind == proto.EndpointTCP {
		_, err = writeAll(c.raw, c, net.Buffers{message}, c.timeout(c.client.config.Timeouts.Stall))
	} else {
		_, err = c.nc.Write(message)
	}
	return err
}

func (c *conn) writeScheduledControl() {
	messages := c.takeControl()
	if len(messages) == 0 {
		return
	}
	if err := c.writeControl(messages); err != nil {
		c.fail(err)
	}
	c.lastWrite.Store(monotime.Now())
}

// FarewellTime is how long [Client.Close] waits for peers to close their connections.
const FarewellTime = 2 * time.Second

// sendClose sends CloseConnection and waits for the peer to close its side. Only that shows that the peer has read
// all oneway events, so the wait for those lasts as long as the process is alive.
func (c *conn) sendClose(readEnded <-chan struct{}) {
	if c.address.datagram() {
		return
	}
	if err := c.writeControl(proto.AppendClose(nil)); err != nil {
		return
	}
	timeout := c.client.config.SendTimeout
	c.blockedSince.Store(monotime.Now())
	for {
		select {
		case <-readEnded:
			return
		case <-time.After(timeout):
		}
		if !c.unacked.used() || !c.keepsWaiting(timeout) {
			return
		}
		c.stalled.Store(true)
	}
}

// sendDatagrams sends each message as one datagram. Delivery is best effort, so network errors are ignored.
func (c *conn) sendDatagrams(b *batch) (int, error) {
	from := 0
	for _, e := range b.entries {
		if e.end == from {
			continue // the entry is part of the previous message
		}
		if _, err := c.nc.Write(b.buf[from:e.end]); errors.Is(err, net.ErrClosed) {
			return from, err
		}
		from = e.end
	}
	return b.size, nil
}
