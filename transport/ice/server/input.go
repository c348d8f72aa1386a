package server

import (
	"io"

	"floe/transport/ice/proto"
)

const (
	inputSmall = 4 << 10  // buffer size of an idle connection
	inputBusy  = 64 << 10 // size up to which the buffer grows under load
)

// input is the read buffer of a connection. Messages are parsed in place. It grows only as data arrives, never because
// a header announces a large size.
type input struct {
	buf  []byte
	r, w int // buf[r:w] is the data that has not been consumed
	want int // size of the incomplete message at r, or 0 if unknown
}

func (in *input) empty() bool { return in.r == in.w }
func (in *input) len() int    { return in.w - in.r }
func (in *input) large() bool { return len(in.buf) > inputSmall }

// shrink releases the memory of an empty buffer.
func (in *input) shrink() { in.buf, in.r, in.w = nil, 0, 0 }

// read reads once into the free part of the buffer.
func (in *input) read(from io.Reader) error {
	in.makeSpace()
	n, err := from.Read(in.buf[in.w:])
	in.w += n
	if n > 0 {
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// makeSpace moves the unconsumed data to the front. It doubles a full buffer that is smaller than inputBusy or than the
// current message.
func (in *input) makeSpace() {
	if in.buf == nil {
		in.buf = make([]byte, inputSmall)
	}
	full := in.w == len(in.buf)
	if full && (len(in.buf) < inputBusy || in.want > len(in.buf)) {
		bigger := make([]byte, 2*len(in.buf))
		in.w = copy(bigger, in.buf[in.r:in.w])
		in.buf, in.r = bigger, 0
		return
	}
	if in.r > 0 {
		in.w = copy(in.buf, in.buf[in.r:in.w])
		in.r = 0
	}
}

// next consumes one message. The body is nil if the message is incomplete, and is valid only until the next read.
// Errors wrap proto.ErrProtocol.
func (in *input) next(max int) (proto.Header, []byte, error) {
	in.want = 0
	if in.len() < proto.HeaderSize {
		return proto.Header{}, nil, nil
	}
	h, err := proto.ParseHeader(in.buf[in.r:in.w], max)
	if err != nil {
		return h, nil, err
	}
	if in.len() < h.Size {
		in.want = h.Size
		return h, nil, nil
	}
	body := in.buf[in.r+proto.HeaderSize : in.r+h.Size : in.r+h.Size]
	in.r += h.Size
	return h, body, nil
}
