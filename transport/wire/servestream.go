package wire

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
)

// ServeStreams starts passing each accepted stream to f, in its own goroutine. The stream is closed when f returns. ctx
// is canceled when the connection fails or Shutdown begins.
func (p *Port) ServeStreams(f func(ctx context.Context, s *Stream)) { p.streams.Store(&f) }

// serveStream reads the opening frame and runs the callback.
func (p *Port) serveStream(c *conn, w *windowed) {
	s, err := p.readStreamOpen(c)
	if err != nil {
		if isBadInput(err) {
			p.gate.BadInput(c.RemoteAddr(), err)
		}
		_ = c.Close()
		return
	}
	ctx, cancel := context.WithCancel(p.draining)
	defer cancel()
	s.below, s.onClose = w, cancel
	s.onBadInput = func(err error) { p.gate.BadInput(c.RemoteAddr(), err) }
	var wg sync.WaitGroup
	wg.Go(s.keepAlive)
	(*p.streams.Load())(ctx, s)
	_ = s.Close()
	wg.Wait()
}

func (p *Port) readStreamOpen(c *conn) (*Stream, error) {
	opts := p.cfg.Options
	pc := &deadlineConn{Conn: c}
	frames := newFrameReader(pc, opts.MaxFrame, opts.HandshakeTimeout, opts.StallTimeout)
	b, err := frames.readOwned()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, fmt.Errorf("%w: no opening frame on the stream: %w", errStalled, err)
	}
	if err != nil {
		return nil, err
	}
	f, err := parseStreamFrame(b)
	if err != nil {
		return nil, err
	}
	if f.typ != streamOpen {
		return nil, fmt.Errorf("%w: stream begins with a frame of type %d", errBadFrame, f.typ)
	}
	s := newStream(c, pc, frames, opts)
	s.name, s.hello = f.name, f.body
	return s, nil
}
