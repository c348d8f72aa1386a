package relay

import (
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/rmr/proto"
)

// outbox queues the frames for one inbound connection, or for the successive connections to one endpoint. put does not
// write. It tells its caller to flush later, so that frames that arrive together share one write.
//
// Only one goroutine writes at a time, with busy set: either the caller of flush, which never blocks, or drain, which
// may.
type outbox struct {
	relay    *Relay
	messages uint64 // limit on queued messages
	size     int64  // limit on queued bytes
	// disconnected is called when a write on a link fails, possibly more than once. unlinked is called when frames are
	// waiting and there is no link. Both are called without the lock.
	disconnected func(*link, error)
	unlinked     func()
	// full is set when a message is dropped, and cleared once the queue is half empty.
	full atomic.Bool

	to string // the peer's address, for the log

	mu           sync.Mutex
	link         *link // nil if not connected
	busy         bool
	flushPending bool // a caller of put is going to flush
	closed       bool
	overflow     Reason   // the drop reason to count when the queue is full
	waiting      []*chunk // oldest first
	flight       []*chunk // being written
	next         int      // flight[:next] is written
	counts       Counts
	refused      [reasons]uint64 // the part of counts.Dropped that was never queued
	bytes        int64           // size of the queued frames
	used         int64           // time of the last put, on Relay.clock
	progressed   int64           // when the peer last took data or the queue was last empty, on Relay.clock
	overflowed   time.Time       // time of the last drop as QueueFull
	lost         time.Time       // time of the last drop for lack of a connection
	awaited      bool            // a link waits for room; see NoRoom
}

func newOutbox(r *Relay, messages int, size int64) outbox {
	return outbox{relay: r, messages: uint64(messages), size: size, overflow: QueueFull}
}

// putResult is the result of outbox.put.
type putResult int

const (
	putQueued      putResult = iota // queued; a flush is already pending
	putMustFlush                    // queued; the caller must flush
	putDropped                      // dropped and counted, because the queue is full
	putUnreachable                  // likewise, and the endpoint is unreachable
	putClosed                       // not queued and not counted
)

// oldest returns the oldest waiting message, or nil if there is none. The result is valid only while o.mu is held.
func (o *outbox) oldest() *proto.Message {
	if len(o.waiting) == 0 {
		return nil
	}
	c := o.waiting[0]
	frame := c.buf[c.from:]
	var m proto.Message
	if err := proto.Parse(frame[:binary.LittleEndian.Uint32(frame)], &m); err != nil {
		return nil // unreachable: it was parsed on arrival
	}
	return &m
}

// put copies a frame to the end of the queue. It records the result in traced, which may be nil.
func (o *outbox) put(frame []byte, traced *Copy) putResult {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return putClosed
	}
	o.counts.Offered++
	o.used = o.relay.clock.Load()
	if o.counts.Queued == 0 {
		o.progressed = o.used
	}
	if !o.fits(len(frame)) {
		o.counts.Dropped[o.overflow]++
		o.refused[o.overflow]++
		traced.drop(o.overflow)
		wasFull := o.full.Swap(true)
		if !wasFull && o.overflow == QueueFull {
			o.relay.log.Warn("queue full, messages are dropped", "to", o.to)
		}
		if o.overflow == DeadEndpoint {
			o.lost = time.Now()
			return putUnreachable
		}
		o.overflowed = time.Now()
		return putDropped
	}
	o.counts.Queued++
	o.bytes += int64(len(frame))
	o.relay.queued.Add(int64(len(frame)))
	o.append(frame)
	traced.put(o)
	if o.flushPending {
		return putQueued
	}
	o.flushPending = true
	return putMustFlush
}

// fits reports whether the queue accepts a frame of the given size. o.mu must be held.
func (o *outbox) fits(size int) bool {
	if o.counts.Queued == 0 {
		return true
	}
	return o.counts.Queued < o.messages && o.bytes+int64(size) <= o.byteLimit()
}

// halfEmpty reports whether the queue is at most half full. o.mu must be held.
func (o *outbox) halfEmpty() bool {
	return o.counts.Queued <= o.messages/2 && o.bytes <= o.byteLimit()/2
}

// byteLimit returns the queue's current size limit; see Config.QueueMemory.
func (o *outbox) byteLimit() int64 {
	return max(0, min(o.size, o.relay.cfg.QueueMemory-o.relay.queued.Load()))
}

func (o *outbox) append(frame []byte) {
	n := len(o.waiting)
	if n == 0 || o.waiting[n-1].available() < len(frame) {
		o.waiting = append(o.waiting, newChunk(len(frame)))
		n++
	}
	o.waiting[n-1].add(frame)
}

// flush writes as much as the socket accepts without blocking, and starts a goroutine to write the rest.
func (o *outbox) flush() {
	o.mu.Lock()
	o.flushPending = false
	l := o.beginWrite()
	needsLink := l == nil && o.link == nil && len(o.waiting) > 0 && !o.closed
	o.mu.Unlock()
	if needsLink {
		o.unlinked()
		return
	}
	if l != nil && l.direct != nil {
		l = o.push(l)
	}
	if l != nil {
		o.relay.spawn(func() { o.drain(l) })
	}
}

// push makes one non-blocking write, and returns the result of finishWrite.
func (o *outbox) push(l *link) *link {
	pieces := l.pieces[:0]
	for _, c := range o.flight {
		pieces = append(pieces, c.rest())
	}
	n, err := l.direct.Push(net.Buffers(pieces))
	clear(pieces)
	l.pieces = pieces
	return o.finishWrite(l, n, err)
}

// drain writes until the queue is empty or the connection fails.
func (o *outbox) drain(l *link) {
	for l != nil {
		n, err := l.nc.Write(o.flight[o.next].rest())
		l = o.finishWrite(l, n, err)
	}
}

// beginWrite makes the caller the writer of the waiting frames, and returns the link to write to. It returns nil if
// there is another writer, no link or no frame. o.mu must be held.
func (o *outbox) beginWrite() *link {
	if o.busy || o.link == nil || len(o.waiting) == 0 {
		return nil
	}
	o.busy = true
	o.flight, o.waiting, o.next = o.waiting, o.flight[:0], 0
	return o.link
}

// finishWrite accounts for a write of n bytes on l. An error closes l. It returns the link on which the caller must
// continue writing, or nil.
func (o *outbox) finishWrite(l *link, n int, err error) *link {
	o.mu.Lock()
	if n > 0 {
		o.progressed = o.relay.clock.Load()
	}
	more := o.advance(n)
	if err == nil && more {
		o.mu.Unlock()
		return l
	}
	o.busy = false
	o.restore()
	// If a flush is pending, that flush writes the frames that arrived in the meantime.
	var next *link
	if err == nil && !o.flushPending {
		next = o.beginWrite()
	}
	o.mu.Unlock()
	if err != nil {
		o.disconnected(l, err)
		o.flush() // a new connection may exist already
	}
	return next
}

// advance consumes n written bytes of flight, and reports whether any remain.
func (o *outbox) advance(n int) (more bool) {
	for o.next < len(o.flight) {
		c := o.flight[o.next]
		part := min(n, len(c.rest()))
		n -= part
		msgs, bytes := c.wrote(part)
		if !o.closed {
			o.counts.Delivered += uint64(msgs)
			o.release(msgs, bytes)
		}
		if c.msgs > 0 {
			return true
		}
		o.flight[o.next] = nil
		o.next++
		c.free()
	}
	return false
}

// release subtracts messages that have left the queue from the totals.
func (o *outbox) release(msgs, bytes int) {
	o.counts.Queued -= uint64(msgs)
	o.bytes -= int64(bytes)
	o.relay.queued.Add(-int64(bytes))
	if !o.halfEmpty() {
		return
	}

	o.full.Store(false)
	o.wakeLinks()
}

// wakeLinks lets the links that wait for room check again. o.mu must be held.
func (o *outbox) wakeLinks() {
	if o.awaited {
		o.awaited = false
		o.relay.freed.Fire()
	}
}

// restore moves the unwritten part of flight back to the front of the queue.
func (o *outbox) restore() {
	rest := o.flight[o.next:]
	if len(rest) > 0 && !o.closed {
		rest[0].restart()
		o.waiting = append(append([]*chunk(nil), rest...), o.waiting...)
	}
	clear(o.flight)
	o.flight = o.flight[:0]
	o.next = 0
}

// drop drops the waiting frames. o.mu must be held.
func (o *outbox) drop(reason Reason) {
	for i, c := range o.waiting {
		o.counts.Dropped[reason] += uint64(c.msgs)
		o.release(c.msgs, len(c.buf)-c.from)
		o.waiting[i] = nil
		c.free()
	}
	o.waiting = o.waiting[:0]
}

// close drops all queued frames, including those being written, and rejects new ones. It returns the final counts, or
// zero counts if the outbox was already closed.
func (o *outbox) close(reason Reason) (final Counts) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return Counts{}
	}
	queued := int(o.bytes)
	o.drop(reason)
	o.counts.Dropped[reason] += o.counts.Queued
	o.release(int(o.counts.Queued), int(o.bytes))
	o.closed = true
	if o.link != nil {
		if n := queued + o.link.unsent(); n > 0 && reason == Stopped {
			o.relay.cfg.Log.Warn("RMR application is too slow, the rest of its socket may be lost", "to", o.to, "bytes", n)
		}
		o.link.close()
		o.link = nil
	}
	return o.counts
}

// empty reports whether every frame has left the queue and the socket. o.mu must be held.
func (o *outbox) empty() bool {
	return o.counts.Queued == 0 && (o.link == nil || o.link.unacked() == 0)
}

// backlogged reports whether frames wait for a connected peer, in the queue or in the socket.
func (o *outbox) backlogged() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.link != nil && (o.counts.Queued > 0 || o.link.unsent() > 0)
}

func (o *outbox) loadCounts() Counts {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.counts
}
