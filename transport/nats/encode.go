package nats

import (
	"net"
	"strconv"
	"sync"

	"floe/transport/native"
)

const (
	// writeBytes is how many bytes are buffered for one write.
	writeBytes = 64 << 10
	// Payloads of at least these sizes are written in place instead of being copied into the buffer. The TLS threshold
	// is higher, because each separate piece costs a TLS record and a system call.
	uncopied    = 2 << 10
	uncopiedTLS = maxRecord
)

// encoder builds the writes of a connection. Encoders are pooled, so an idle connection holds none.
type encoder struct {
	taken []native.Delivery
	next  int // index of the first delivery in taken that is not completely encoded

	buf     []byte
	pieces  net.Buffers // slices of buf, interleaved with uncopied payloads
	cut     int         // length of the prefix of buf that is already in pieces
	scratch net.Buffers // a copy of pieces, because writing modifies its argument
	escaped []byte      // the latest header block that was rewritten for a client's library

	jsonEncoding
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

func (e *encoder) reset() {
	clear(e.pieces)
	e.buf, e.pieces, e.cut = e.buf[:0], e.pieces[:0], 0
}

// finish returns what was encoded since reset.
func (e *encoder) finish() net.Buffers {
	if e.cut < len(e.buf) {
		e.pieces = append(e.pieces, e.buf[e.cut:])
	}
	return e.pieces
}

// messages encodes the deliveries in e.taken until the buffer holds writeBytes.
func (e *encoder) messages(o *output) {
	headers, library := o.headers.Load(), o.client.Library()
	for ; e.next < len(e.taken); e.next++ {
		if d := &e.taken[e.next]; d.JSON {
			e.jsonMessages(o, d)
		} else {
			e.rawMessages(d, headers, library, o.uncopied)
		}
		if len(e.buf) >= writeBytes {
			return
		}
	}
}

// rawMessages encodes messages as they were published, until d has none left or the buffer holds writeBytes. library
// may be nil.
func (e *encoder) rawMessages(d *native.Delivery, headers bool, library *native.Library, uncopied int) {
	b := e.buf
	var m native.Msg
	var line []byte // the last control line; reused while the sizes stay the same
	header, size := -1, -1
	for len(b) < writeBytes && d.Next(&m) {
		if !headers {
			m.Data = m.Data[m.Header:]
			m.Header = 0
		}
		if m.Header > 0 && library != nil {
			block := library.Readable(m.Data[:m.Header], &e.escaped)
			m.Data = m.Data[m.Header:]
			b = appendControl(b, d.Subject, d.ID, m.Reply, len(block), len(block)+len(m.Data))
			b = append(b, block...)
		} else if len(m.Data) == size && m.Header == header && len(m.Reply) == 0 {
			b = append(b, line...)
		} else {
			start := len(b)
			b = appendControl(b, d.Subject, d.ID, m.Reply, m.Header, len(m.Data))
			if len(m.Reply) == 0 {
				line, header, size = b[start:], m.Header, len(m.Data)
			}
		}
		if len(m.Data) < uncopied {
			b = append(b, m.Data...)
		} else {
			e.pieces = append(e.pieces, b[e.cut:], m.Data)
			e.cut = len(b)
		}
		b = append(b, "\r\n"...)
	}
	e.buf = b
}

// appendControl appends the control line of a MSG or HMSG. size includes the header block.
func appendControl(b, subject []byte, id string, reply []byte, header, size int) []byte {
	if header > 0 {
		b = append(b, 'H')
	}
	b = append(append(b, "MSG "...), subject...)
	b = append(append(b, ' '), id...)
	if len(reply) > 0 {
		b = native.AppendClientReply(append(b, ' '), reply)
	}
	if header > 0 {
		b = strconv.AppendInt(append(b, ' '), int64(header), 10)
	}
	b = strconv.AppendInt(append(b, ' '), int64(size), 10)
	return append(b, "\r\n"...)
}
