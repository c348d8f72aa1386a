package relay

import (
	"encoding/binary"
	"sync"
)

// chunkSize is the capacity of a pooled chunk. A larger frame gets a chunk of its own.
const chunkSize = 64 << 10

// chunk is a write buffer of consecutive frames. Each frame starts with its length, as four little-endian bytes.
type chunk struct {
	buf  []byte
	msgs int // frames not yet completely written
	from int // offset of the first such frame
	sent int // bytes written
}

var chunks = sync.Pool{New: func() any { return &chunk{buf: make([]byte, 0, chunkSize)} }}

// newChunk returns an empty chunk with a capacity of at least n bytes.
func newChunk(n int) *chunk {
	if n > chunkSize {
		return &chunk{buf: make([]byte, 0, n)}
	}
	return chunks.Get().(*chunk)
}

func (c *chunk) free() {
	if cap(c.buf) != chunkSize {
		return
	}
	*c = chunk{buf: c.buf[:0]}
	chunks.Put(c)
}

// rest returns the bytes not yet written.
func (c *chunk) rest() []byte { return c.buf[c.sent:] }

func (c *chunk) available() int { return cap(c.buf) - len(c.buf) }

func (c *chunk) add(frame []byte) {
	c.buf = append(c.buf, frame...)
	c.msgs++
}

// wrote records that n more bytes were written. It returns the number and total size of the frames that this completed.
func (c *chunk) wrote(n int) (msgs, bytes int) {
	c.sent += n
	was := c.from
	if c.sent == len(c.buf) {
		msgs, c.msgs, c.from = c.msgs, 0, c.sent
		return msgs, c.from - was
	}
	for {
		length := int(binary.LittleEndian.Uint32(c.buf[c.from:]))
		if c.from+length > c.sent {
			return msgs, c.from - was
		}
		c.from += length
		c.msgs--
		msgs++
	}
}

// restart rewinds to the start of a partly written frame. The peer discards the partial frame when its connection
// closes.
func (c *chunk) restart() { c.sent = c.from }
