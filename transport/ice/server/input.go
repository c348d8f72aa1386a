package server

import (
	"io"

	"floe/transport/ice/proto"
	"floe/transport/internal/readbuf"
)

// inputBusy is the size up to which the read buffer grows under load.
const inputBusy = 64 << 10

// input splits what a connection reads into messages, which are parsed in place.
type input struct {
	buf  readbuf.Buffer
	rest []byte // the data that has not been consumed
}

func (in *input) empty() bool { return len(in.rest) == 0 }
func (in *input) len() int    { return len(in.rest) }

// read reads once.
func (in *input) read(from io.Reader) (err error) {
	rest, before := in.rest, len(in.rest)
	in.buf.Busy, in.rest = inputBusy, nil // rest must not keep the old memory alive during the read
	if in.rest, err = in.buf.Read(from, rest); len(in.rest) > before {
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// next consumes one message. The body is nil if the message is incomplete, and is valid only until the next read.
// Errors wrap proto.ErrProtocol.
func (in *input) next(max int) (proto.Header, []byte, error) {
	if in.len() < proto.HeaderSize {
		return proto.Header{}, nil, nil
	}
	h, err := proto.ParseHeader(in.rest, max)
	if err != nil {
		return h, nil, err
	}
	if in.len() < h.Size {
		return h, nil, nil
	}
	body := in.rest[proto.HeaderSize:h.Size:h.Size]
	in.rest = in.rest[h.Size:]
	return h, body, nil
}
