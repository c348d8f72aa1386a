package proto

import (
	"encoding/binary"
	"errors"
	"io"
)

const (
	// transportHeader is the number of bytes before the message header.
	transportHeader = 50
	// lengthBytes is the size of the prefix that holds a frame's length.
	lengthBytes = 9
	// mark in byte 8 shows that the length in bytes 4 to 7 is valid.
	mark = '$'
	// MinFrame is the length in bytes of the shortest frame, which has only a version 3 header.
	MinFrame = transportHeader + HeaderSize
	// DefaultLimit is the default maximum frame length in bytes. The library itself has no limit.
	DefaultLimit = 16 << 20
)

// ParseFrameLength returns a frame's length from its first nine bytes. It uses the little-endian length in bytes 0 to 3
// if that is between [MinFrame] and limit. Otherwise it uses the big-endian length in bytes 4 to 7, provided that byte
// 8 is '$'. So a frame from a big-endian host is accepted too, unless its length is plausible in both byte orders. An
// invalid length gives a *[LengthError].
func ParseFrameLength(head []byte, limit int) (int, error) {
	if len(head) < lengthBytes {
		return 0, &HeaderError{Field: "frame", Value: int64(len(head)), Low: lengthBytes, High: int64(limit)}
	}
	native, network := binary.LittleEndian.Uint32(head), binary.BigEndian.Uint32(head[4:])
	marked := head[8] == mark
	switch {
	case fits(native, limit):
		return int(native), nil
	case marked && fits(network, limit):
		return int(network), nil
	}
	return 0, &LengthError{Native: native, Network: network, Marked: marked, Limit: limit}
}

func fits(n uint32, limit int) bool { return n >= MinFrame && int64(n) <= int64(limit) }

const (
	// firstBuffer is a Reader's initial buffer size. It is small because most connections are idle.
	firstBuffer = 4 << 10
	// smallBuffer is the buffer size for a busy connection, and the size to shrink to after a large frame.
	smallBuffer = 64 << 10
	// growth is the factor by which a full buffer grows. The buffer grows only as data arrives, so a length field alone
	// cannot cause a large allocation.
	growth = 4
)

// Reader splits a stream into frames. It is not safe for concurrent use.
type Reader struct {
	r          io.Reader
	limit      int
	buf        []byte
	start, end int  // buf[start:end] is unread
	busy       bool // the last read filled the buffer
	err        error
}

// NewReader returns a Reader that accepts frames of up to limit bytes, or [DefaultLimit] if limit is 0.
func NewReader(r io.Reader, limit int) *Reader {
	if limit <= 0 {
		limit = DefaultLimit
	}
	return &Reader{r: r, limit: limit}
}

// Buffered returns the number of bytes that were read but not yet returned. It is 0 between frames.
func (r *Reader) Buffered() int { return r.end - r.start }

// Next blocks until it can return the next frame, which is valid until the following call. It returns io.EOF at the end
// of the stream, io.ErrUnexpectedEOF within a frame, and a *[LengthError] for an invalid length. Only errors of the
// underlying reader can be retried.
func (r *Reader) Next() ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	r.shrink()
	if err := r.fill(lengthBytes); err != nil {
		return nil, err
	}
	n, err := ParseFrameLength(r.buf[r.start:r.end], r.limit)
	if err != nil {
		r.err = err
		return nil, err
	}
	if err := r.fill(n); err != nil {
		return nil, err
	}
	frame := r.buf[r.start : r.start+n : r.start+n]
	r.start += n
	return frame, nil
}

// shrink releases a buffer that only a large frame needed.
func (r *Reader) shrink() {
	if len(r.buf) <= smallBuffer || r.Buffered() > smallBuffer {
		return
	}
	small := make([]byte, smallBuffer)
	r.start, r.end, r.buf = 0, copy(small, r.buf[r.start:r.end]), small
}

// fill reads until n bytes are buffered.
func (r *Reader) fill(n int) error {
	for empty := 0; r.Buffered() < n; {
		r.makeSpace(n)
		got, err := r.r.Read(r.buf[r.end:])
		r.end += got
		r.busy = r.end == len(r.buf)
		if got > 0 {
			empty = 0
			continue // the next read repeats any error
		}
		if errors.Is(err, io.EOF) && r.Buffered() > 0 {
			err = io.ErrUnexpectedEOF
		}
		empty++
		if err == nil && empty == 100 {
			err = io.ErrNoProgress
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makeSpace compacts or grows the buffer before a read, when the caller needs n buffered bytes. It avoids small reads
// when more data is likely to be waiting.
func (r *Reader) makeSpace(n int) {
	if r.start == r.end {
		r.start, r.end = 0, 0
	}
	size := len(r.buf)
	if r.start+n <= size && size-r.end >= size/4 && !(r.busy && size < smallBuffer) {
		return
	}
	if r.start > 0 {
		r.start, r.end = 0, copy(r.buf, r.buf[r.start:r.end])
	}
	if r.end < size && !(r.busy && size < smallBuffer) {
		return
	}
	bigger := make([]byte, max(firstBuffer, min(max(n, smallBuffer), growth*size)))
	copy(bigger, r.buf[:r.end])
	r.buf = bigger
}
