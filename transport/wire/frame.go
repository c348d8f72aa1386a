package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// On both RPC and event connections, a frame is a four-byte big-endian length followed by that many bytes. The length
// is never zero.
const (
	frameHeader = 4
	// frameOverhead is the space allowed beyond Options.MaxFrame for a frame's type, id and name.
	frameOverhead = 1 << 10
	readBuffer    = 32 << 10
	// writeBuffer is the maximum number of bytes buffered before a write.
	writeBuffer = 64 << 10
	// unbufferedMin is the payload size from which copying into the buffer costs more than an extra write.
	unbufferedMin = writeBuffer
	// firstChunk is the most that is allocated based on a length field alone. The buffer then grows as bytes arrive.
	firstChunk = 64 << 10
	// keepBuffer is the largest read buffer that a stream keeps once its frames are small again. An idle stream, which
	// receives only keep-alives, keeps at most firstChunk.
	keepBuffer = 1 << 20
)

// errBadFrame marks input that breaks the protocol.
var errBadFrame = errors.New("bad frame")

// isBadInput reports whether err is a protocol violation or stall, rather than a closed connection.
func isBadInput(err error) bool {
	return errors.Is(err, errBadFrame) || errors.Is(err, errStalled)
}

// errStalled means that a partly received frame made no progress within the timeout.
var errStalled = errors.New("frame stalled")

// frameReader reads frames from one connection. Not safe for concurrent use.
type frameReader struct {
	src   *deadlineConn
	br    *bufio.Reader
	max   int           // maximum frame size in bytes
	idle  time.Duration // read timeout between frames, or 0 for none
	stall time.Duration // read timeout within a frame
	head  [frameHeader]byte
	buf   []byte
}

func newFrameReader(src *deadlineConn, max int, idle, stall time.Duration) *frameReader {
	return &frameReader{src: src, br: bufio.NewReaderSize(src, readBuffer), max: max + frameOverhead, idle: idle, stall: stall}
}

// readOwned returns the next frame in a newly allocated buffer.
func (f *frameReader) readOwned() ([]byte, error) { return f.next(nil) }

// readShared returns the next frame in a buffer that the next call overwrites.
func (f *frameReader) readShared() ([]byte, error) {
	frame, err := f.next(f.buf)
	if err == nil {
		f.buf = frame[:0]
	}
	return frame, err
}

// next reads a frame into buf. It returns io.EOF only at a frame boundary.
func (f *frameReader) next(buf []byte) ([]byte, error) {
	f.src.readLimit = f.idle
	if _, err := f.br.Peek(1); err != nil {
		return nil, err
	}
	f.src.readLimit = f.stall
	if _, err := io.ReadFull(f.br, f.head[:]); err != nil {
		return nil, midFrameError(err)
	}
	n := binary.BigEndian.Uint32(f.head[:])
	if n == 0 || uint64(n) > uint64(f.max) {
		return nil, fmt.Errorf("%w: length %d is not within 1 and %d", errBadFrame, n, f.max)
	}
	if cap(buf) > keepBuffer && int(n) <= keepBuffer || cap(buf) > firstChunk && int(n) == len(pingHead) {
		buf = nil // release the memory of an earlier large frame
	}
	return f.body(buf[:0], int(n))
}

// body reads n bytes into buf, and grows it only as data arrives.
func (f *frameReader) body(buf []byte, n int) ([]byte, error) {
	for len(buf) < n {
		have := len(buf)
		if have == cap(buf) {
			grown := make([]byte, have, min(n, max(firstChunk, 4*have)))
			copy(grown, buf)
			buf = grown
		}
		buf = buf[:min(n, cap(buf))]
		if _, err := io.ReadFull(f.br, buf[have:]); err != nil {
			return nil, midFrameError(err)
		}
	}
	return buf, nil
}

// midFrameError converts EOF or a timeout inside a frame to io.ErrUnexpectedEOF or errStalled.
func midFrameError(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return fmt.Errorf("%w: %w", errStalled, err)
	}
	return err
}

// frameWriter buffers and writes frames. It is not safe for concurrent use. After an error, the connection is unusable.
type frameWriter struct {
	dst   *deadlineConn
	out   io.Writer
	limit time.Duration
	buf   []byte
}

func newFrameWriter(dst *deadlineConn, out io.Writer, limit time.Duration) *frameWriter {
	return &frameWriter{dst: dst, out: out, limit: limit}
}

// write adds a frame that consists of head and parts. A small payload is buffered until flush. A large one is written
// immediately, after everything that is already buffered.
func (f *frameWriter) write(head []byte, parts ...[]byte) error {
	n := len(head)
	for _, p := range parts {
		n += len(p)
	}
	if err := f.reserve(frameHeader + len(head)); err != nil {
		return err
	}
	f.buf = binary.BigEndian.AppendUint32(f.buf, uint32(n))
	f.buf = append(f.buf, head...)
	if n-len(head) >= unbufferedMin {
		return f.writeUnbuffered(parts)
	}
	for _, p := range parts {
		if err := f.reserve(len(p)); err != nil {
			return err
		}
		f.buf = append(f.buf, p...)
	}
	return nil
}

// reserve flushes the buffer unless n more bytes fit.
func (f *frameWriter) reserve(n int) error {
	if len(f.buf)+n <= writeBuffer {
		return nil
	}
	return f.flush()
}

// writeUnbuffered flushes, then writes parts without copying them. Each chunk has its own deadline, so a frame may take
// any time as long as it makes progress.
func (f *frameWriter) writeUnbuffered(parts [][]byte) error {
	if err := f.flush(); err != nil {
		return err
	}
	for _, p := range parts {
		for step := range slices.Chunk(p, writeBuffer) {
			f.dst.limitWrite(f.limit)
			if _, err := f.out.Write(step); err != nil {
				return err
			}
		}
	}
	return nil
}

// flush writes the buffered bytes.
func (f *frameWriter) flush() error {
	if len(f.buf) == 0 {
		return nil
	}
	f.dst.limitWrite(f.limit)
	_, err := f.out.Write(f.buf)
	f.buf = f.buf[:0]
	return err
}
