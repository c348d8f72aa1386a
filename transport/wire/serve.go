package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// linger is how long a closing side waits for the peer to close too, so that a reset does not discard its last
	// bytes.
	linger = time.Second
	// textMax is the maximum size of an error text on the wire, in bytes.
	textMax = 64 << 10
)

// Handler serves one request, and owns body. ctx is done when the caller's deadline passes, the caller cancels or
// disconnects, or Shutdown runs out of time. A returned error reaches the caller as a [RemoteError], with the code from
// its ErrorCode() string method if it has one. Handlers run concurrently.
type Handler = func(ctx context.Context, from net.Addr, method string, body []byte) ([]byte, error)

// Serve starts passing requests to h.
func (p *Port) Serve(h Handler) { p.serving.Store(&h) }

// serverConn is an accepted RPC connection: a reader, a writer, a goroutine
// per running handler, and one that waits for Shutdown.
type serverConn struct {
	port   *Port
	nc     *conn
	ctx    context.Context // canceled when the connection closes
	cancel context.CancelFunc
	out    chan *message // the writer's queue; handlers block when it is full

	mu       sync.Mutex
	calls    map[uint64]context.CancelFunc
	draining bool
	handlers sync.WaitGroup
}

// serveCalls serves c until it closes.
func (p *Port) serveCalls(c *conn) {
	s := &serverConn{
		port:  p,
		nc:    c,
		out:   make(chan *message, p.cfg.MaxInFlight),
		calls: make(map[uint64]context.CancelFunc),
	}
	s.ctx, s.cancel = context.WithCancel(p.stopping)
	pc := &deadlineConn{Conn: c}
	var wg sync.WaitGroup
	wg.Go(func() { s.write(pc) })
	wg.Go(s.drain)
	if err := s.read(pc); isBadInput(err) {
		p.gate.BadInput(c.RemoteAddr(), err)
	}
	_ = c.Close()
	s.cancel()
	s.handlers.Wait()
	wg.Wait()
}

// read receives requests until the connection fails or closes.
func (s *serverConn) read(p *deadlineConn) error {
	opts := s.port.cfg.Options
	// The idle timeout is three times the client's, so the client closes first and no request races with the close.
	frames := newFrameReader(p, opts.MaxFrame, 3*opts.IdleTimeout, opts.StallTimeout)
	for {
		frame, err := frames.readOwned()
		if errors.Is(err, os.ErrDeadlineExceeded) && !isBadInput(err) && s.running() > 0 {
			continue // a long call, not an idle connection
		}
		if err != nil {
			return err
		}
		m, err := parseMessage(frame)
		if err != nil {
			return err
		}
		if err := s.receive(m); err != nil {
			return err
		}
	}
}

func (s *serverConn) running() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.calls)
}

func (s *serverConn) receive(m message) error {
	switch m.typ {
	case msgRequest:
		return s.start(m)
	case msgCancel:
		s.end(m.id)
		return nil
	}
	return fmt.Errorf("%w: rpc frame of type %d from a client", errBadFrame, m.typ)
}

// start runs the handler for m, or refuses m.
func (s *serverConn) start(m message) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, duplicate := s.calls[m.id]; duplicate {
		return fmt.Errorf("%w: rpc request id %d is already in use", errBadFrame, m.id)
	}
	if why := s.acquireSlot(); why != "" {
		return s.sendNow(message{typ: msgRefusal, id: m.id, body: []byte(why)})
	}
	ctx, cancel := m.context(s.ctx)
	s.calls[m.id] = cancel
	s.handlers.Go(func() {
		defer func() { <-s.port.slots }()
		s.handle(ctx, m)
	})
	return nil
}

// context returns the context for the request's handler.
func (m message) context(parent context.Context) (context.Context, context.CancelFunc) {
	if m.timeout == 0 {
		return context.WithCancel(parent)
	}
	return context.WithTimeout(parent, time.Duration(m.timeout)*time.Millisecond)
}

// acquireSlot takes one of the port's handler slots and returns "", or returns the reason for refusing the request.
func (s *serverConn) acquireSlot() string {
	if s.draining || s.port.isDraining() { // drain may not have run yet
		return "shutting down"
	}
	if len(s.calls) >= s.port.cfg.MaxInFlight {
		return s.tooMany("too many requests on this connection")
	}
	select {
	case s.port.slots <- struct{}{}:
		return ""
	default:
		return s.tooMany("too many requests on this node")
	}
}

// tooMany logs and counts a call that exceeds a limit, and returns refusal.
func (s *serverConn) tooMany(refusal string) string {
	s.port.refusedCalls.Add(1)
	s.port.gate.Warn("call refused, there are too many", "peer", s.nc.RemoteAddr(), "reason", refusal)
	return refusal
}

func (s *serverConn) handle(ctx context.Context, m message) {
	body, err := s.runHandler(ctx, m)
	s.end(m.id)
	s.send(reply(m.id, body, err, s.port.cfg.MaxFrame))
}

// runHandler calls the handler. A panic fails only this call. The handler may have done part of its work, so the caller
// sees an unknown outcome.
func (s *serverConn) runHandler(ctx context.Context, m message) (body []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			s.port.cfg.Log.Error("internal error in a peer call; please report it",
				"method", m.name, "panic", p, "stack", string(debug.Stack()))
			body, err = nil, fmt.Errorf("the handler of %s failed: %w", m.name, context.Canceled)
		}
	}()
	if err := s.port.cfg.Options.checkForeign(s.nc, m.name); err != nil {
		s.port.gate.Warn("call refused", "peer", s.nc.RemoteAddr(), "error", err)
		return nil, err
	}
	if vouch := s.port.cfg.Vouch; vouch != nil && m.name == methodVouch {
		return vouch(s.nc.RemoteAddr(), m.body), nil
	}
	return (*s.port.serving.Load())(ctx, s.nc.RemoteAddr(), m.name, m.body)
}

func reply(id uint64, body []byte, err error, limit int) message {
	if err == nil && len(body) > limit {
		err = &RemoteError{CodeTooLarge, fmt.Sprintf("reply of %d bytes is over the limit of %d", len(body), limit)}
	}
	if err != nil {
		r := toRemote(err)
		return message{typ: msgFailure, id: id, name: r.Code, body: []byte(clip(r.Text, min(textMax, limit)))}
	}
	return message{typ: msgReply, id: id, body: body}
}

// end cancels a request's handler and frees its id.
func (s *serverConn) end(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel, ok := s.calls[id]; ok {
		cancel()
		delete(s.calls, id)
	}
}

// send queues m for the writer. It blocks until there is space or the connection closes.
func (s *serverConn) send(m message) {
	select {
	case s.out <- &m:
	case <-s.ctx.Done():
	}
}

// errNotReading means that a client keeps sending requests without reading the replies.
var errNotReading = fmt.Errorf("%w: client reads no replies", errBadFrame)

// sendNow queues m without blocking, because the reader must never wait for the writer.
func (s *serverConn) sendNow(m message) error {
	select {
	case s.out <- &m:
		return nil
	default:
		return errNotReading
	}
}

// write sends replies. It flushes whenever the queue is empty.
func (s *serverConn) write(p *deadlineConn) {
	w := newFrameWriter(p, s.nc.Conn, s.port.cfg.StallTimeout)
	var scratch [messageHead + 1 + codeMax]byte
	for {
		select {
		case m := <-s.out:
			err := w.write(m.head(scratch[:0]), m.body)
			if err == nil && len(s.out) == 0 {
				err = w.flush()
			}
			if err != nil {
				_ = s.nc.Close() // stops the reader, which stops the other goroutines
				return
			}
		case <-s.ctx.Done():
			return
		}
	}
}

// drain waits for Shutdown to begin, sends msgGoAway, and waits for the running handlers. It then closes the
// connection, unless the client does so within linger.
func (s *serverConn) drain() {
	select {
	case <-s.ctx.Done():
		return
	case <-s.port.draining.Done():
	}
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	s.send(message{typ: msgGoAway})
	s.handlers.Wait()
	select {
	case <-s.ctx.Done():
	case <-time.After(linger):
		_ = s.nc.Close()
	}
}
