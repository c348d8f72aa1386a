package httpguard

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
)

// Limit returns a request's body, which fails with an *http.MaxBytesError
// beyond limit bytes. If the declared length is over the limit, Limit returns
// that error and nothing is read.
func Limit(r *http.Request, limit int64) (io.Reader, error) {
	if r.ContentLength > limit {
		return nil, &http.MaxBytesError{Limit: limit}
	}
	return http.MaxBytesReader(nil, r.Body, limit), nil
}

// Buffer is a *bytes.Buffer or a *strings.Builder.
type Buffer interface {
	io.Writer
	Grow(n int)
}

// Collector gathers a body in a Buffer that it grows only once, because repeated growth allocates several times the
// final size. Until the size is known, it holds the body in pieces.
type Collector struct {
	Into Buffer
	// Length is the declared length, 0 or less if there is none. It is trusted
	// once an eighth of it has arrived.
	Length int64

	pieces [][]byte
	size   int
	grown  bool
}

const (
	// maxPiece is the maximum capacity of a piece. Capacities double until they reach it.
	maxPiece = 256 << 10
	// largeBody is the size above which a body's memory use matters on a small node.
	largeBody = 8 << 20
)

// Write implements io.Writer.
func (c *Collector) Write(p []byte) (int, error) {
	c.size += len(p)
	if c.Length > 0 && int64(c.size) >= c.Length/8 {
		c.Flush()
		return c.Into.Write(p)
	}

	last := len(c.pieces) - 1
	if last < 0 || len(c.pieces[last])+len(p) > cap(c.pieces[last]) {
		c.pieces = append(c.pieces, make([]byte, 0, min(c.size, maxPiece)))
		last++
	}
	c.pieces[last] = append(c.pieces[last], p...)
	return len(p), nil
}

// Flush moves the held pieces to the Buffer. Call it once the body is complete.
func (c *Collector) Flush() {
	if c.grown {
		return
	}

	size := max(c.size, int(c.Length))
	Reclaim(size)
	c.Into.Grow(size)
	c.grown = true

	for _, p := range c.pieces {
		_, _ = c.Into.Write(p) // writing to a Buffer cannot fail
	}
	c.pieces = nil
}

// Reclaim runs the garbage collector after a body of a large size. Otherwise the heap would grow to twice the size
// of the previous body and its copies.
func Reclaim(size int) {
	if size > largeBody {
		runtime.GC()
	}
}

// Read reads a request's body of at most limit bytes; see [Limit].
func Read(into Buffer, r *http.Request, limit int64) error {
	body, err := Limit(r, limit)
	if err != nil {
		return err
	}
	c := &Collector{Into: into, Length: r.ContentLength}
	size := int64(4 << 10)
	if r.ContentLength > 0 {
		size = min(r.ContentLength, 32<<10)
	}
	if _, err := io.CopyBuffer(c, body, make([]byte, size)); err != nil {
		return err
	}
	c.Flush()
	return nil
}

// Shape measures the structure of a JSON text, because a decoded item uses many times more memory than its text.
type Shape struct {
	// Items is the size of the largest array or object; an empty one counts as 1.
	Items int
	// OuterItems is like Items, for the outermost value and those directly within it.
	OuterItems int
	// Fields is the number of items in the outermost value.
	Fields int
	// Depth is the maximum nesting of arrays and objects.
	Depth int
}

// maxDepth is encoding/json's nesting limit.
const maxDepth = 10_000

// ShapeOf measures a JSON text without decoding or validating it.
func ShapeOf(text []byte) (s Shape) {
	var open []int // item count of each array or object that is still open
	for i := 0; i < len(text) && len(open) <= maxDepth; i++ {
		switch c := text[i]; {
		case c == '"':
			i = endOfString(text, i)
		case c == '[' || c == '{':
			open = append(open, 0)
			fallthrough
		case c == ',' && len(open) > 0:
			open[len(open)-1]++
			items := open[len(open)-1]
			s.Items = max(s.Items, items)
			s.Fields = max(s.Fields, open[0])
			s.Depth = max(s.Depth, len(open))
			if len(open) <= 2 {
				s.OuterItems = max(s.OuterItems, items)
			}
		case (c == ']' || c == '}') && len(open) > 0:
			open = open[:len(open)-1]
		}
	}
	return s
}

// endOfString returns the index of the quote that ends the string at start, or len(text).
func endOfString(text []byte, start int) int {
	for end := start + 1; ; end++ {
		next := bytes.IndexByte(text[end:], '"')
		if next < 0 {
			return len(text)
		}
		end += next

		backslashes := end - len(bytes.TrimRight(text[:end], `\`))
		if backslashes%2 == 0 {
			return end
		}
	}
}
