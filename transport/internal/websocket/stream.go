package websocket

import (
	"bytes"
	"fmt"
	"io"
	"net"

	"github.com/gobwas/ws"
)

// MaxFrame is the largest frame that a [Decoder] accepts. A frame takes no memory, because its payload passes on as it
// arrives. The limit is generous, because a client may send all that it buffered during an outage as one frame.
const MaxFrame = 1 << 30

// Upgrade performs the server's side of the opening handshake, for any path and without a subprotocol. The caller sets
// the deadline, and then uses nc with a [Decoder] and an [Encoder]. early holds the bytes that followed the request.
// If the client sends an Origin header, an error of checkOrigin refuses the client.
func Upgrade(nc net.Conn, checkOrigin func(origin string) error) (early []byte, err error) {
	c, err := accept(nc, ws.Upgrader{}, checkOrigin)
	if err != nil {
		return nil, err
	}

	early, _ = c.in.Peek(c.in.Buffered()) // buffered bytes need no read
	return bytes.Clone(early), nil
}

// Decoder turns a client's text and binary frames into one stream of bytes. It does no I/O, and works in the buffer
// into which the caller has read.
type Decoder struct {
	// Ping gets the payload of each ping, which is valid only during the call. It must be set.
	Ping func(payload []byte)

	header     [ws.MaxHeaderSize]byte
	headerSize int       // how much of the next header has arrived
	frame      ws.Header // the frame whose payload is being read
	offset     int64     // how much of that payload has arrived
	control    []byte    // the payload of a control frame so far
	fragmented bool      // the next data frame must be a continuation
	err        error

	// These are fields so that parsing a header does not allocate.
	parsed  bytes.Reader
	scratch [ws.MaxHeaderSize]byte
}

// Decode consumes b, the next bytes of the connection. It moves their payload to the start of b, and returns its size.
// The error is io.EOF after a closing frame. Once there is an error, later calls return it and nothing else.
func (d *Decoder) Decode(b []byte) (n int, err error) {
	for rest := b; len(rest) > 0 && d.err == nil; {
		if d.offset == d.frame.Length {
			rest = d.readHeader(rest)
			continue
		}

		payload := rest[:min(int64(len(rest)), d.frame.Length-d.offset)]
		rest = rest[len(payload):]
		ws.Cipher(payload, d.frame.Mask, int(d.offset%4))
		d.offset += int64(len(payload))

		if d.frame.OpCode.IsData() {
			n += copy(b[n:], payload)
		} else {
			d.control = append(d.control, payload...)
			d.endControl()
		}
	}
	return n, d.err
}

// readHeader consumes the bytes of b that belong to the next header, and returns the others.
func (d *Decoder) readHeader(b []byte) []byte {
	before := d.headerSize
	d.headerSize += copy(d.header[before:], b)
	d.parsed.Reset(d.header[:d.headerSize])
	h, err := ws.ReadHeaderBuffer(&d.parsed, d.scratch[:])
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return nil
	}
	if err == nil {
		err = d.check(h)
	}
	if err != nil {
		d.err = fmt.Errorf("websocket: %w", err)
		return nil
	}

	used := d.headerSize - d.parsed.Len() - before
	d.frame = h
	d.offset = 0
	d.headerSize = 0
	if h.OpCode.IsData() {
		d.fragmented = !h.Fin
	} else {
		d.endControl()
	}
	return b[used:]
}

func (d *Decoder) check(h ws.Header) error {
	if h.Length > MaxFrame {
		return fmt.Errorf("a frame of %d bytes exceeds the limit of %d", h.Length, MaxFrame)
	}
	state := ws.StateServerSide
	if d.fragmented {
		state = state.Set(ws.StateFragmented)
	}
	return ws.CheckHeader(h, state)
}

// endControl acts on the current control frame, if it is complete.
func (d *Decoder) endControl() {
	if d.offset < d.frame.Length {
		return
	}
	switch d.frame.OpCode {
	case ws.OpPing:
		d.Ping(d.control)
	case ws.OpClose:
		d.err = io.EOF
	}
	d.control = d.control[:0]
}

const (
	// frameSize limits the frames that an [Encoder] makes. A client sees no byte of a frame until it has all of them, and
	// some libraries refuse large frames. nats.go allocates a copy of each frame that crosses the end of its read of
	// 32 KiB, and takes a sixth less CPU time with this size than with that one.
	frameSize = 8 << 10
	// maxCopied is how much an Encoder copies before it ends a write. A slow client holds that memory.
	maxCopied = 128 << 10
)

// Encoder builds one write of a server. It does no I/O, so the caller can resume a write at any byte. The zero value is
// ready for use.
type Encoder struct {
	buf     bytes.Buffer // headers and copied payloads
	pieces  net.Buffers  // slices of buf, interleaved with payloads that were not copied
	cut     int          // length of the prefix of buf that is already in pieces
	scratch [ws.MaxHeaderSize]byte
}

// Reset begins a new write. Earlier results of Finish become invalid.
func (e *Encoder) Reset() {
	clear(e.pieces)
	e.pieces = e.pieces[:0]
	e.cut = 0
	e.buf.Reset()
}

// Data adds binary frames with the bytes of v, and returns those that must wait for the next write. It may modify v.
// Runs of at least inPlace bytes are not copied, and must not change until they are written.
func (e *Encoder) Data(v net.Buffers, inPlace int) (rest net.Buffers) {
	left := 0
	for _, b := range v {
		left += len(b)
	}

	for left > 0 {
		if e.buf.Len() >= maxCopied {
			return v
		}
		size := min(left, frameSize)
		left -= size
		e.header(ws.OpBinary, size)

		for size > 0 {
			n := min(len(v[0]), size)
			e.payload(v[0][:n], inPlace)
			size -= n

			v[0] = v[0][n:]
			if len(v[0]) == 0 {
				v = v[1:]
			}
		}
	}
	return nil
}

func (e *Encoder) payload(b []byte, inPlace int) {
	if len(b) < inPlace {
		e.buf.Write(b)
		return
	}
	e.cutBuffer()
	e.pieces = append(e.pieces, b)
}

// Pong adds the response to a ping.
func (e *Encoder) Pong(payload []byte) {
	e.header(ws.OpPong, len(payload))
	e.buf.Write(payload)
}

// Close adds the closing frame, which must be the last frame of the connection. Chromium reports a second one as an
// error. malformed tells the client that its frames were the reason.
func (e *Encoder) Close(malformed bool) {
	status := ws.StatusNormalClosure
	if malformed {
		status = ws.StatusProtocolError
	}
	body := ws.NewCloseFrameBody(status, "")
	e.header(ws.OpClose, len(body))
	e.buf.Write(body)
}

func (e *Encoder) header(op ws.OpCode, size int) {
	h := ws.Header{Fin: true, OpCode: op, Length: int64(size)}
	_ = ws.WriteHeaderBuffer(&e.buf, h, e.scratch[:]) // writing to a bytes.Buffer cannot fail
}

// cutBuffer makes a piece of the bytes that were added to buf since the last piece.
func (e *Encoder) cutBuffer() {
	if e.cut < e.buf.Len() {
		e.pieces = append(e.pieces, e.buf.Bytes()[e.cut:])
		e.cut = e.buf.Len()
	}
}

// Finish returns what was added since Reset.
func (e *Encoder) Finish() net.Buffers {
	e.cutBuffer()
	return e.pieces
}
