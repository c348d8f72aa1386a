package client

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
	"floe/transport/socket"
)

// run works the connection until it ends.
func (c *conn) run() {
	var reader sync.WaitGroup
	if !c.address.datagram() {
		reader.Go(c.read)
	}
	c.write()
	if c.stateNow() == connClosing {
		c.farewell(&reader)
	}
	c.closeSocket()
	reader.Wait()
	c.end()
}

// write works until the connection is no longer open.
func (c *conn) write() {
	defer c.forsake()
	for c.stateNow() == connOpen {
		c.work()
		select {
		case <-c.wake:
		case <-c.client.ctx.Done():
			return
		}
	}
}

// work gathers and writes until nothing is ready.
func (c *conn) work() {
	c.role.Lock()
	defer c.role.Unlock()
	if b := c.carry; b != nil {
		c.carry = nil
		c.flush(b, c.sent)
	}
	if c.takeBeat() {
		c.writeBeat()
	}
	for s := c.next(); s != nil; s = c.next() {
		if b := c.gather(s); b.size > 0 {
			c.flush(b, 0)
		} else {
			b.release()
		}
	}
}

// flushTurns is how often a flush writes before it leaves what is ready, and
// what comes meanwhile, to the connection's own goroutine.
const flushTurns = 4

// Flush implements [delivery.Flusher].
func (c *conn) Flush() {
	if c.direct == nil || !c.role.TryLock() {
		c.signal()
		return
	}
	defer c.role.Unlock()
	for range flushTurns {
		if c.carry != nil {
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

// push writes what the peer takes at once; the rest is carried.
func (c *conn) push(b *batch) {
	n, err := c.direct.Push(b.slices())
	if err == nil && n < b.size {
		c.carry, c.sent = b, n
		return
	}
	c.done(b, n, err)
}

// forsake settles what is carried when the connection ends.
func (c *conn) forsake() {
	c.role.Lock()
	defer c.role.Unlock()
	if b := c.carry; b != nil {
		c.carry = nil
		b.settle(c.sent)
		c.unacked.add(b, c.sent)
		b.release()
	}
}

// gather makes a batch of what all that are ready have, s first.
func (c *conn) gather(s source) *batch {
	b := newBatch(c, c.limit)
	b.room = min(max(allWrites/max(1, int(c.client.connected.Load())), minWrite), maxWrite)
	for ; s != nil; s = c.next() {
		n := len(b.entries)
		more := s.fill(b)
		b.from(s, n)
		if more {
			c.enqueue(s, nil)
		}
		if b.full() {
			break
		}
	}
	return b
}

// flush writes a batch, of which the first bytes are sent already.
func (c *conn) flush(b *batch, sent int) {
	var n int
	var err error
	c.writing.Store(true)
	defer c.writing.Store(false)
	switch c.address.kind {
	case proto.EndpointUDP:
		n, err = c.sendDatagrams(b)
	case proto.EndpointTCP:
		n, err = writeAll(c.raw, socket.Rest(b.slices(), sent), c.client.config.SendTimeout)
	default:
		n, err = c.nc.Write(b.whole())
	}
	c.done(b, sent+n, err)
}

// done tells the sources what became of a batch of which n bytes are sent.
func (c *conn) done(b *batch, n int, err error) {
	now := monotime.Of(time.Now())
	c.lastWrite.Store(now)
	c.lastUse.Store(now)
	b.settle(n)
	c.unacked.add(b, n)
	b.release()
	if err != nil {
		c.fail(err)
	}
}

// writeAll writes everything, as long as the peer takes something within the
// timeout.
func writeAll(tcp net.Conn, v net.Buffers, timeout time.Duration) (n int, err error) {
	defer tcp.SetWriteDeadline(time.Time{})
	for {
		tcp.SetWriteDeadline(time.Now().Add(timeout))
		wrote, err := v.WriteTo(tcp)
		n += int(wrote)
		if wrote == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
	}
}

// steadyConn is a TCP connection that writes with writeAll. It goes beneath TLS
// and WebSocket, which cannot continue a write after its deadline.
type steadyConn struct {
	net.Conn
	timeout time.Duration
}

func (s steadyConn) Write(p []byte) (int, error) { return writeAll(s.Conn, net.Buffers{p}, s.timeout) }

func (c *conn) writeBeat() {
	c.nc.SetWriteDeadline(time.Now().Add(c.client.config.SendTimeout))
	defer c.nc.SetWriteDeadline(time.Time{})
	if _, err := c.nc.Write(proto.AppendValidate(nil)); err != nil {
		c.fail(err)
	}
	c.lastWrite.Store(monotime.Of(time.Now()))
}

// FarewellTime is how long [Client.Close] waits for peers to close their connections.
const FarewellTime = 2 * time.Second

// farewell closes gracefully: CloseConnection, then the peer closes.
func (c *conn) farewell(reader *sync.WaitGroup) {
	if c.address.datagram() {
		return
	}
	c.nc.SetDeadline(time.Now().Add(c.client.config.SendTimeout))
	if _, err := c.nc.Write(proto.AppendClose(nil)); err == nil {
		reader.Wait()
	}
}

// sendDatagrams sends each message by itself. What the network makes of it
// is nobody's business: an error is not the receiver's.
func (c *conn) sendDatagrams(b *batch) (int, error) {
	whole := b.whole()
	from := 0
	for _, e := range b.entries {
		if e.end == from {
			continue // in the same message as the one before
		}
		if _, err := c.nc.Write(whole[from:e.end]); errors.Is(err, net.ErrClosed) {
			return from, err
		}
		from = e.end
	}
	return b.size, nil
}

// whole returns the batch as one slice.
func (b *batch) whole() []byte {
	if len(b.segments) == 0 {
		return b.buf
	}
	whole := make([]byte, 0, b.size)
	for _, s := range b.slices() {
		whole = append(whole, s...)
	}
	return whole
}
