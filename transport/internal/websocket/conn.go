// Package websocket carries Ice and NATS over WebSocket (RFC 6455), using github.com/gobwas/ws for handshakes and
// frames. For Ice, start with [Accept] for a server and [Open] for a client; their [Conn] gives each message its own
// frame. NATS is a stream whose server does its own reading and writing; start with [Upgrade].
package websocket

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/gobwas/ws"

	"floe/transport/ice/proto"
)

// Conn is a WebSocket connection. One goroutine may read while others write.
type Conn struct {
	net.Conn
	side ws.State

	in     *bufio.Reader
	ahead  lookahead
	frame  ws.Header // the data frame being read
	offset int64     // read position in the payload of frame

	writing sync.Mutex // also taken by the reader, which responds to control frames
}

func newConn(nc net.Conn, side ws.State) *Conn {
	in := bufio.NewReader(nc)
	return &Conn{Conn: nc, side: side, in: in, ahead: lookahead{in: in}}
}

// Read returns the payload of binary frames as a stream. It can be resumed after a deadline has expired.
func (c *Conn) Read(p []byte) (n int, err error) {
	for err == nil && n < len(p) && (n == 0 || c.in.Buffered() >= maxControlFrame) {
		if c.offset == c.frame.Length {
			err = c.nextFrame()
			continue
		}
		var got int
		got, err = c.in.Read(p[n:][:min(int64(len(p)-n), c.frame.Length-c.offset)])
		if c.frame.Masked {
			ws.Cipher(p[n:n+got], c.frame.Mask, int(c.offset%4))
		}
		c.offset += int64(got)
		n += got
	}
	return n, err
}

// maxControlFrame is the number of buffered bytes that guarantees that nextFrame does not block.
const maxControlFrame = ws.MaxHeaderSize + ws.MaxControlFramePayloadSize

// Partway reports whether a frame has begun and is not yet read to its end.
func (c *Conn) Partway() bool { return c.offset < c.frame.Length || c.in.Buffered() > 0 }

// nextFrame reads the header of a data frame, or an entire control frame. It consumes nothing if it fails.
func (c *Conn) nextFrame() error {
	c.ahead.n = 0
	h, err := ws.ReadHeaderBuffer(&c.ahead, c.ahead.scratch[:])
	if err != nil {
		return err
	}
	state := c.side
	if h.OpCode == ws.OpContinuation { // WebSocket message boundaries mean nothing to Ice
		state = state.Set(ws.StateFragmented)
	}
	switch err := ws.CheckHeader(h, state); {
	case err != nil:
		return fmt.Errorf("websocket: %w", err)
	case h.OpCode == ws.OpText:
		return errors.New("websocket: text frames are not supported")
	case h.OpCode.IsData():
		c.frame, c.offset = h, 0
	default:
		if err := c.control(h); err != nil {
			return err
		}
	}
	_, err = c.in.Discard(c.ahead.n)
	return err
}

// control responds to a ping or close frame.
func (c *Conn) control(h ws.Header) error {
	payload := make([]byte, h.Length)
	if _, err := io.ReadFull(&c.ahead, payload); err != nil {
		return err
	}
	ws.Cipher(payload, h.Mask, 0)
	var answer output
	switch h.OpCode {
	case ws.OpPing:
		answer.add(c.side, ws.OpPong, payload)
		_, err := c.send(&answer)
		return err
	case ws.OpClose:
		answer.add(c.side, ws.OpClose, payload[:min(2, len(payload))])
		_, _ = c.send(&answer) // the connection is closing anyway
		return io.EOF
	}
	return nil
}

// lookahead reads from a buffer without consuming it.
type lookahead struct {
	in      *bufio.Reader
	n       int // bytes read so far
	scratch [ws.MaxHeaderSize]byte
}

func (l *lookahead) Read(p []byte) (int, error) {
	b, err := l.in.Peek(l.n + len(p))
	if err != nil {
		return 0, err
	}
	l.n += copy(p, b[l.n:])
	return len(p), nil
}

// Write sends complete Ice messages with one write. Each gets its own frame, because Ice for C++ unmasks only the first
// message of a frame correctly. After an error, the count covers the messages that were written in full, and the
// connection must be closed.
func (c *Conn) Write(messages []byte) (int, error) {
	out := outputs.Get().(*output)
	defer out.release()
	for rest := messages; len(rest) > 0; {
		h, err := proto.ParseHeader(rest, len(rest))
		if err != nil {
			return 0, fmt.Errorf("websocket: write: %w", err)
		}
		out.add(c.side, ws.OpBinary, rest[:h.Size])
		rest = rest[h.Size:]
	}
	return c.send(out)
}

// send writes frames, and returns the payload size of those written in full.
func (c *Conn) send(out *output) (payload int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	n, err := c.Conn.Write(out.buf.Bytes())
	for _, f := range out.frames {
		if f.end <= n {
			payload += f.payload
		}
	}
	return payload, err
}

// output holds the frames of one write.
type output struct {
	buf     bytes.Buffer
	frames  []extent
	scratch [ws.MaxHeaderSize]byte
}

// extent holds a frame's end offset and payload size.
type extent struct{ end, payload int }

var outputs = sync.Pool{New: func() any { return new(output) }}

// keepOutput is the largest buffer that is kept for the next write.
const keepOutput = 512 << 10

func (o *output) add(side ws.State, op ws.OpCode, payload []byte) {
	h := ws.Header{Fin: true, OpCode: op, Length: int64(len(payload)), Masked: side.ClientSide()}
	if h.Masked {
		h.Mask = ws.NewMask()
	}
	_ = ws.WriteHeaderBuffer(&o.buf, h, o.scratch[:]) // writing to a bytes.Buffer cannot fail
	start := o.buf.Len()
	o.buf.Write(payload)
	if h.Masked {
		ws.Cipher(o.buf.Bytes()[start:], h.Mask, 0)
	}
	o.frames = append(o.frames, extent{o.buf.Len(), len(payload)})
}

func (o *output) release() {
	if o.buf.Cap() <= keepOutput {
		o.buf.Reset()
		o.frames = o.frames[:0]
		outputs.Put(o)
	}
}
