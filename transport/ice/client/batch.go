package client

import (
	"encoding/binary"
	"net"
	"slices"
	"sync"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// batch holds the messages of one write to a connection.
type batch struct {
	conn     *conn
	limit    int // maximum message size
	fullAt   int // size at which the batch is full
	buf      []byte
	segments []segment
	size     int // total size of buf and of the tails that were not copied
	entries  []entry
	parts    []part
	events   []*delivery.Event // scratch space
	vector   net.Buffers       // scratch space
	forward  []proto.Event     // scratch space
}

// segment is one piece of a vectored write: an event tail that was not copied or, if tail is nil, buf up to offset to.
type segment struct {
	tail []byte
	to   int
}

// entry is one event or call in a batch. end is the offset at which its message ends.
type entry struct {
	event *delivery.Event
	id    int32 // request id, or 0 for a oneway message
	end   int
}

// part is a range of entries that come from the same source.
type part struct {
	source   source
	from, to int
}

const (
	// shareEvents and shareBytes limit what one sender may add to a batch per turn.
	shareEvents = 256
	shareBytes  = 32 << 10
	// largeTail is the size from which an event tail is written in place instead of being copied.
	largeTail = 1 << 10
	// keepBuffer is the largest buffer kept for the next write.
	keepBuffer = 512 << 10
)

var batches = sync.Pool{New: func() any { return new(batch) }}

func newBatch(c *conn, limit int) *batch {
	b := batches.Get().(*batch)
	b.conn, b.limit, b.fullAt = c, limit, maxWrite
	return b
}

// release returns the batch to the pool.
func (b *batch) release() {
	b.reset()
	b.conn = nil
	if cap(b.buf) <= keepBuffer {
		batches.Put(b)
	}
}

func (b *batch) reset() {
	clear(b.segments)
	clear(b.entries)
	clear(b.parts)
	clear(b.events[:cap(b.events)])
	clear(b.forward[:cap(b.forward)])
	b.buf, b.segments, b.entries, b.parts, b.size = b.buf[:0], b.segments[:0], b.entries[:0], b.parts[:0], 0
	b.events, b.forward = b.events[:0], b.forward[:0]
}

func (b *batch) full() bool { return b.size >= b.fullAt }

// vectored reports whether the connection can write several buffers at once. Otherwise buf holds the complete batch.
func (b *batch) vectored() bool { return b.conn.address.kind == proto.EndpointTCP }

// addGrowth adds to size the bytes that were appended to buf since its length was n.
func (b *batch) addGrowth(n int) { b.size += len(b.buf) - n }

// tail appends an event's tail: its operation, mode, context and parameters. It returns the size of what it did not copy.
func (b *batch) tail(tail []byte) (notCopied int) {
	b.size += len(tail)
	if len(tail) < largeTail || !b.vectored() {
		b.buf = append(b.buf, tail...)
		return 0
	}
	b.segments = append(b.segments, segment{to: len(b.buf)}, segment{tail: tail})
	return len(tail)
}

// request appends one event as a request.
func (b *batch) request(id int32, target []byte, ev *delivery.Event) {
	n := len(b.buf)
	b.buf = proto.AppendRequestPrefix(b.buf, id, target, len(ev.Tail))
	b.addGrowth(n)
	b.tail(ev.Tail)
	b.entries = append(b.entries, entry{event: ev, id: id, end: b.size})
}

// requestSize is the size of the message that request appends.
func requestSize(target []byte, ev *delivery.Event) int {
	return proto.HeaderSize + 4 + len(target) + len(ev.Tail)
}

// forwardRequest appends a call of TopicLink.forward with the events in b.forward.
func (b *batch) forwardRequest(id int32, target []byte, context proto.Context) {
	n := len(b.buf)
	if b.vectored() && slices.ContainsFunc(b.forward, hasLargeParameters) {
		b.size += b.appendForwardInPlace(id, target, context)
	} else {
		b.buf = proto.AppendForward(b.buf, id, target, context, b.forward)
	}
	b.addGrowth(n)
	b.entries = append(b.entries, entry{id: id, end: b.size})
}

// hasLargeParameters reports whether an event's parameters are written in place. An invalid mode has to be replaced,
// which [proto.AppendEvent] does.
func hasLargeParameters(e proto.Event) bool {
	return len(e.Encaps) >= largeTail && e.Mode <= proto.ModeIdempotent
}

// appendForwardInPlace is like [proto.AppendForward], but does not copy large parameters. It returns their total size.
func (b *batch) appendForwardInPlace(id int32, target []byte, context proto.Context) (notCopied int) {
	start := len(b.buf)
	buf := proto.AppendRequestPrefix(b.buf, id, target, 0)
	buf = proto.AppendTail(buf, "forward", proto.ModeNormal, context, nil)
	buf, encaps := proto.BeginEncapsulation(buf, proto.Encoding11)
	buf = proto.AppendSize(buf, len(b.forward))
	for i := range b.forward {
		e := &b.forward[i]
		if !hasLargeParameters(*e) {
			buf = proto.AppendEvent(buf, e)
			continue
		}
		buf = append(proto.AppendString(buf, e.Operation), e.Mode)
		buf = proto.AppendSize(buf, len(e.Encaps))
		b.segments = append(b.segments, segment{to: len(buf)}, segment{tail: e.Encaps})
		notCopied += len(e.Encaps)
		buf = proto.AppendContext(buf, e.Context)
	}
	binary.LittleEndian.PutUint32(buf[encaps:], uint32(len(buf)-encaps+notCopied))
	b.buf = proto.PatchSize(buf, start, notCopied)
	return notCopied
}

// assign records that the entries from index n on belong to s.
func (b *batch) assign(s source, n int) {
	if last := len(b.parts) - 1; last >= 0 && b.parts[last].source == s {
		b.parts[last].to = len(b.entries)
	} else if len(b.entries) > n {
		b.parts = append(b.parts, part{source: s, from: n, to: len(b.entries)})
	}
}

// slices returns the buffers for a vectored write.
func (b *batch) slices() net.Buffers {
	v, at := b.vector[:0], 0
	for _, s := range b.segments {
		if s.tail != nil {
			v = append(v, s.tail)
			continue
		}
		if s.to > at {
			v = append(v, b.buf[at:s.to])
			at = s.to
		}
	}
	if len(b.buf) > at {
		v = append(v, b.buf[at:])
	}
	b.vector = v
	return v
}

// report tells each source which of its entries fit in the n bytes that were written. A source may have several parts,
// and it puts unwritten events back at the front of its queue, so those parts are reported in reverse order.
func (b *batch) report(n int) {
	sent := 0 // number of entries that were written completely
	for sent < len(b.entries) && b.entries[sent].end <= n {
		sent++
	}
	for _, p := range b.parts {
		if p.from < sent {
			p.source.written(b.entries[p.from:min(p.to, sent)])
		}
	}
	for _, p := range slices.Backward(b.parts) {
		if p.to > sent {
			p.source.unwritten(b.entries[max(p.from, sent):p.to])
		}
	}
}

// source produces messages for a connection. It is a subscriber, a link or a call.
type source interface {
	// queueState returns the state that the connection keeps for this source.
	queueState() *queueState
	// fill appends the pending messages to b and reports whether more remain. The connection's writer calls it.
	fill(b *batch) (more bool)
	// written is called with the entries that were handed to the kernel.
	written(entries []entry)
	// unwritten is called with the entries that were not written completely. A call of lost follows.
	unwritten(entries []entry)
	// lost is called once for each attached source when the connection has closed, after all other calls.
	lost(c *conn, cause error)
}

// requester waits for a reply.
type requester interface {
	// reply delivers the reply to a request. Any sends that it triggers are deferred to b.
	reply(r proto.Reply, b *delivery.Burst)
}

// queueState is guarded by the mutex of the connection that the source is attached to.
type queueState struct {
	queued bool // whether the source is in conn.ready
}
