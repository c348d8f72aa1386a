package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/internal/monotime"
)

// Stream is a bidirectional, ordered stream of frames. One goroutine may read while others write.
//
// Only reading detects a dead peer, so even a write-only user should keep a goroutine in ReadFrame. That call then
// fails within five peer timeouts, and unblocks any writes; see [Stream.OnStall].
type Stream struct {
	name       string
	hello      []byte
	opts       Options
	dialed     bool // this end opened the stream
	nc         *conn
	below      *windowed // the underlying connection; nil on the dialing side
	pc         *deadlineConn
	onBadInput func(error) // called on a protocol violation
	onClose    func()      // called once, when the connection is closed

	closing atomic.Bool   // Close or Abort was called
	stop    chan struct{} // stops the keep-alive goroutine
	once    sync.Once

	reading sync.Mutex
	frames  *frameReader
	readErr error
	silence silence

	writing  sync.Mutex
	w        *frameWriter
	writeErr error
	wrote    atomic.Int64 // when the last flush began, see monotime.Of
}

// Name returns the name that the dialer gave to the stream.
func (s *Stream) Name() string { return s.name }

// Hello returns the payload that the dialer sent with the name.
func (s *Stream) Hello() []byte { return s.hello }

// RemoteAddr returns the peer's address.
func (s *Stream) RemoteAddr() net.Addr { return s.nc.RemoteAddr() }

// OpenStream opens a stream to the peer port at address (host:port). ctx and the handshake timeout limit only the
// opening. name, at most 255 bytes, and hello are passed to the peer's callback. An error means that no callback ran.
// The caller must close the stream.
func (c *Client) OpenStream(ctx context.Context, address, name string, hello []byte) (*Stream, error) {
	if len(name) > codeMax || len(hello) > c.opts.MaxFrame {
		return nil, fmt.Errorf("open stream to %s: name or hello: %w", address, errTooLarge)
	}
	nc, err := c.dialFor(ctx, address, kindEvents, 0)
	if err != nil {
		return nil, fmt.Errorf("open stream %q to %s: %w", name, address, err)
	}
	pc := &deadlineConn{Conn: nc}
	s := newStream(nc, pc, newFrameReader(pc, c.opts.MaxFrame, 0, 0), c.opts)
	s.name, s.hello, s.dialed = name, hello, true
	if err := s.open(); err != nil {
		s.Abort()
		return nil, fmt.Errorf("open stream %q to %s: %w", name, address, err)
	}
	unhook := context.AfterFunc(c.ctx, s.Abort)
	s.onClose = func() { unhook() }
	started := c.start(s.keepAlive)
	if !started {
		s.Abort()
		return nil, ErrClosed
	}
	return s, nil
}

func (s *Stream) open() error {
	f := streamFrame{typ: streamOpen, name: s.name}
	if err := s.w.write(f.head(nil), s.hello); err != nil {
		return err
	}
	return s.w.flush()
}

func newStream(nc *conn, pc *deadlineConn, frames *frameReader, opts Options) *Stream {
	s := &Stream{opts: opts, nc: nc, pc: pc, frames: frames, stop: make(chan struct{}),
		onBadInput: func(error) {}, onClose: func() {}}
	s.silence = silence{period: opts.PeerTimeout, notify: func(time.Time) {}, closing: &s.closing}
	pc.silence = &s.silence
	frames.idle, frames.stall = opts.PeerTimeout, opts.PeerTimeout
	s.w = newFrameWriter(pc, nc.Conn, opts.SendTimeout)
	s.wrote.Store(monotime.Now())
	return s
}

// ReadFrame returns the next frame, which is valid until the next call. It blocks while the peer is alive but idle. It
// returns io.EOF if the peer closed cleanly, a *RemoteError if it closed with an error, and ErrClosed if this side
// closed. Any other error means that the connection broke.
func (s *Stream) ReadFrame() ([]byte, error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	for s.readErr == nil {
		frame, err := s.readOne()
		if err != nil {
			s.endReading(err)
			break
		}
		if frame.typ == streamData && !s.closing.Load() {
			return frame.body, nil
		}
	}
	if s.closing.Load() {
		return nil, ErrClosed
	}
	return nil, s.readErr
}

// readOne returns a data or keep-alive frame, or the error that ends the stream.
func (s *Stream) readOne() (streamFrame, error) {
	b, err := s.frames.readShared()
	if err != nil {
		return streamFrame{}, s.describeReadError(err)
	}
	f, err := parseStreamFrame(b)
	if err != nil {
		return streamFrame{}, err
	}
	switch f.typ {
	case streamEnd:
		return streamFrame{}, io.EOF
	case streamFailure:
		return streamFrame{}, &RemoteError{Code: f.name, Text: string(f.body)}
	case streamOpen:
		return streamFrame{}, fmt.Errorf("%w: stream opened twice", errBadFrame)
	}
	return f, nil
}

func (s *Stream) describeReadError(err error) error {
	switch {
	case isBadInput(err):
		return err
	case errors.Is(err, io.EOF):
		return fmt.Errorf("stream cut by the peer: %w", io.ErrUnexpectedEOF)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("peer silent for %s: %w", silentPeriods*s.opts.PeerTimeout, err)
	}
	return err
}

// endReading records why reading stopped. It closes the connection, unless the peer sent an end or failure frame and
// expects one in return.
func (s *Stream) endReading(err error) {
	s.readErr = err
	var failure *RemoteError
	if err == io.EOF || errors.As(err, &failure) {
		return
	}
	if isBadInput(err) && !s.closing.Load() {
		s.onBadInput(err)
	}
	s.drop()
}

// WriteFrame writes one frame, the concatenation of parts. Small frames are buffered until Flush, a full buffer or the
// next keep-alive. Large ones are written immediately, without copying. It may block for up to SendTimeout if the peer
// is not reading. A frame over MaxFrame is rejected; any other error is permanent.
func (s *Stream) WriteFrame(parts ...[]byte) error {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	if n > s.opts.MaxFrame {
		return fmt.Errorf("stream frame of %d bytes: %w", n, errTooLarge)
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.writable(); err != nil {
		return err
	}
	return s.failOnError(s.w.write(dataHead, parts...))
}

var (
	dataHead = streamFrame{typ: streamData}.head(nil)
	pingHead = streamFrame{typ: streamPing}.head(nil)
)

// TakesAtOnce reports whether a frame of n bytes can be written and flushed now without blocking. It may return false
// negatives, and always returns false on the dialing side.
func (s *Stream) TakesAtOnce(n int) bool {
	if s.below == nil || !s.writing.TryLock() {
		return false
	}
	defer s.writing.Unlock()
	unacked, err := s.below.kernel.Unacked()
	return err == nil && s.below.window.takesAtOnce(unacked, len(s.w.buf)+n)
}

// Flush sends the buffered frames.
func (s *Stream) Flush() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.writable(); err != nil {
		return err
	}
	return s.flush()
}

func (s *Stream) flush() error {
	s.wrote.Store(monotime.Now())
	return s.failOnError(s.w.flush())
}

func (s *Stream) writable() error {
	if s.closing.Load() {
		return ErrClosed
	}
	return s.writeErr
}

// failOnError records a write error as permanent and closes the connection.
func (s *Stream) failOnError(err error) error {
	if err != nil {
		s.writeErr = err
		s.drop()
	}
	return err
}

// keepAlive sends a frame whenever nothing else was sent for a while. A stalled dialer sends none, so that both ends
// stall if only large packets are lost. The other end goes on, or else neither would resume.
func (s *Stream) keepAlive() {
	ticker := time.NewTicker(max(s.opts.KeepAlive/2, time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-s.stop:
			return
		case now := <-ticker.C:
			idle := monotime.Of(now)-s.wrote.Load() >= int64(s.opts.KeepAlive)/2
			muted := s.dialed && s.silence.stalled.Load()
			if idle && !muted {
				s.ping()
			}
		}
	}
}

// ping sends a keep-alive frame, unless a write is in progress, which serves the same purpose.
func (s *Stream) ping() {
	if !s.writing.TryLock() {
		return
	}
	defer s.writing.Unlock()
	if s.writable() != nil {
		return
	}
	if err := s.failOnError(s.w.write(pingHead)); err == nil {
		_ = s.flush() // the error is recorded for the next read or write
	}
}

// Close flushes, sends an end frame, and waits up to a second for the peer to read it and close. It unblocks pending
// reads and writes.
func (s *Stream) Close() error { return s.close(streamFrame{typ: streamEnd}) }

// CloseWithError is like Close, but the peer's ReadFrame returns err as a [RemoteError] instead of io.EOF.
func (s *Stream) CloseWithError(err error) error {
	r := toRemote(err)
	text := clip(r.Text, min(textMax, s.opts.MaxFrame))
	return s.close(streamFrame{typ: streamFailure, name: r.Code, body: []byte(text)})
}

// Abort closes the connection immediately. The peer sees a broken stream.
func (s *Stream) Abort() {
	s.closing.Store(true)
	s.drop()
}

func (s *Stream) close(last streamFrame) error {
	if s.closing.Swap(true) {
		return nil
	}
	defer s.drop()
	s.pc.setFinalDeadline(linger)
	if err := s.writeLast(last); err != nil {
		return err
	}
	s.reading.Lock()
	defer s.reading.Unlock()
	for s.readErr == nil { // wait for the peer to close too
		if _, err := s.readOne(); err != nil {
			s.endReading(err)
		}
	}
	return nil
}

func (s *Stream) writeLast(last streamFrame) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.writeErr != nil {
		return s.writeErr
	}
	if err := s.w.write(last.head(nil), last.body); err != nil {
		return s.failOnError(err)
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.nc.closeWrite()
}

// drop closes the connection and stops the keep-alives.
func (s *Stream) drop() {
	s.once.Do(func() {
		_ = s.nc.Close()
		close(s.stop)
		s.onClose()
	})
}
