package nats

import "io"

const (
	// A read buffer grows from minInput to maxInput while reads fill it, and beyond
	// that only as the bytes of one large message arrive.
	minInput = 2 << 10
	maxInput = 256 << 10
	// shrinkAfter is how many reads in a row must be short for it to shrink.
	shrinkAfter = 64
)

// input is the read buffer of a connection.
type input struct {
	buf   []byte
	short int
}

// read returns rest, the unused end of its last result, followed by new bytes.
func (in *input) read(r io.Reader, rest []byte) ([]byte, error) {
	size := cap(in.buf)
	switch {
	case len(rest) == size, len(in.buf) == size && size < maxInput:
		size, in.short = max(minInput, 2*size), 0
	case len(in.buf) > size/8:
		in.short = 0
	case in.short < shrinkAfter:
		in.short++
	default:
		size = max(minInput, size/2)
	}
	if size != cap(in.buf) {
		in.buf = make([]byte, 0, size)
	}
	if len(rest) != len(in.buf) {
		in.buf = append(in.buf[:0], rest...)
	}
	n, err := r.Read(in.buf[len(rest):size])
	in.buf = in.buf[:len(rest)+n]
	return in.buf, err
}
