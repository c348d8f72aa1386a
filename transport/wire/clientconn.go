package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// errRetired means that the connection accepts no more calls, and the caller should use a new one.
var errRetired = errors.New("connection retired")

// clientConn is a client's RPC connection to one address. A reader and a
// writer goroutine share it.
type clientConn struct {
	client  *Client
	address string
	ready   chan struct{} // closed when the dial has finished and dialErr is set
	dialErr error
	opening time.Duration // how long the dial took
	slots   chan struct{} // semaphore that limits the calls in flight
	out     chan *call    // the writer's queue; as large as slots, so it never blocks
	cancels chan uint64   // if full, a cancellation is dropped and the handler runs to its deadline
	dead    chan struct{} // closed when the connection has failed or closed

	mu      sync.Mutex
	calls   map[uint64]*call
	lastID  uint64
	retired bool
	err     error     // why the connection closed
	used    time.Time // when the last call finished
	nc      *conn
}

func newClientConn(c *Client, address string) *clientConn {
	return &clientConn{
		client:  c,
		address: address,
		ready:   make(chan struct{}),
		slots:   make(chan struct{}, c.opts.MaxInFlight),
		out:     make(chan *call, c.opts.MaxInFlight),
		cancels: make(chan uint64, c.opts.MaxInFlight),
		dead:    make(chan struct{}),
		calls:   make(map[uint64]*call),
		used:    time.Now(),
	}
}

// run dials, then serves the connection until it closes.
func (cc *clientConn) run() {
	began := time.Now()
	nc, err := cc.client.dialFor(cc.client.ctx, cc.address, kindRPC, 0)
	if err != nil {
		cc.dialErr = err
		cc.client.forget(cc)
		close(cc.ready)
		return
	}
	cc.nc = nc
	cc.opening = time.Since(began)
	close(cc.ready)
	p := &deadlineConn{Conn: nc}
	var writer sync.WaitGroup
	writer.Go(func() { cc.write(p) })
	cc.fail(cc.read(p))
	writer.Wait()
}

// waitReady waits for the dial to finish.
func (cc *clientConn) waitReady(ctx context.Context) error {
	select {
	case <-cc.ready:
		return cc.dialErr
	case <-ctx.Done():
		return ctx.Err()
	}
}

// enqueue hands call to the writer, waiting for a free slot.
func (cc *clientConn) enqueue(ctx context.Context, call *call) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := cc.client.opts.checkForeign(cc.nc, call.method); err != nil {
		return err
	}
	select {
	case cc.slots <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%d calls in flight: %w", cap(cc.slots), ctx.Err())
	case <-cc.dead:
		return errRetired
	}
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if cc.retired {
		<-cc.slots
		return errRetired
	}
	cc.lastID++
	call.id, call.conn = cc.lastID, cc
	cc.calls[call.id] = call
	cc.out <- call
	return nil
}

// abandon drops a call, and sends a cancellation if its request was already written.
func (cc *clientConn) abandon(c *call) {
	if c.state.CompareAndSwap(callQueued, callAbandoned) {
		return // the writer will skip the call and free its slot
	}
	if cc.take(c.id) == nil {
		return // the outcome has already been delivered
	}
	<-cc.slots
	select {
	case cc.cancels <- c.id:
	default:
	}
}

// take removes and returns a pending call, or nil if there is none with that id.
func (cc *clientConn) take(id uint64) *call {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	c := cc.calls[id]
	delete(cc.calls, id)
	cc.used = time.Now()
	return c
}

// write sends queued calls and cancellations. It flushes whenever both queues are empty.
func (cc *clientConn) write(p *deadlineConn) {
	w := newFrameWriter(p, cc.nc.Conn, cc.client.opts.StallTimeout)
	idle := time.NewTicker(max(cc.client.opts.IdleTimeout/4, time.Millisecond))
	defer idle.Stop()
	for {
		err := cc.writeNext(w, idle.C)
		if err == nil && len(cc.out) == 0 && len(cc.cancels) == 0 {
			err = w.flush()
		}
		if err != nil {
			cc.fail(err)
			return
		}
	}
}

func (cc *clientConn) writeNext(w *frameWriter, idle <-chan time.Time) error {
	var scratch [messageHead + 4 + 1 + codeMax]byte
	select {
	case c := <-cc.out:
		claimed := c.state.CompareAndSwap(callQueued, callWritten)
		if !claimed {
			cc.take(c.id)
			<-cc.slots
			return nil
		}
		return w.write(c.request(time.Now()).head(scratch[:0]), c.body)
	case id := <-cc.cancels:
		return w.write(message{typ: msgCancel, id: id}.head(scratch[:0]))
	case now := <-idle:
		return cc.retireIfIdle(now)
	case <-cc.dead:
		return cc.cause()
	}
}

// errIdle closes a connection that has been unused for IdleTimeout.
var errIdle = errors.New("idle")

func (cc *clientConn) retireIfIdle(now time.Time) error {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if len(cc.calls) > 0 || now.Sub(cc.used) < cc.client.opts.IdleTimeout {
		return nil
	}
	cc.retired = true
	return errIdle
}

// read delivers replies until the connection fails or closes.
func (cc *clientConn) read(p *deadlineConn) error {
	frames := newFrameReader(p, cc.client.opts.MaxFrame, 0, cc.client.opts.StallTimeout)
	for {
		frame, err := frames.readOwned()
		if errors.Is(err, io.EOF) {
			err = errors.New("connection closed by the peer")
		}
		if err != nil {
			return err
		}
		m, err := parseMessage(frame)
		if err != nil {
			return err
		}
		if err := cc.receive(m); err != nil {
			return err
		}
	}
}

func (cc *clientConn) receive(m message) error {
	var out outcome
	switch m.typ {
	case msgReply:
		out.body = m.body
	case msgFailure:
		out.err = &RemoteError{Code: m.name, Text: string(m.body)}
	case msgRefusal:
		out.err = &refusedError{string(m.body)}
	case msgGoAway:
		return cc.retire()
	default:
		return fmt.Errorf("%w: rpc frame of type %d from a server", errBadFrame, m.typ)
	}
	if c := cc.take(m.id); c != nil { // nil if the caller abandoned it
		<-cc.slots
		c.done <- out
	}
	return cc.checkDrained()
}

// retire stops new calls on this connection. Calls in flight still get their replies.
func (cc *clientConn) retire() error {
	cc.client.forget(cc)
	cc.mu.Lock()
	cc.retired = true
	cc.mu.Unlock()
	return cc.checkDrained()
}

// checkDrained returns errRetired once a retired connection has no calls left.
func (cc *clientConn) checkDrained() error {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if cc.retired && len(cc.calls) == 0 {
		return errRetired
	}
	return nil
}

func (cc *clientConn) cause() error {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return cc.err
}

// fail closes the connection and fails all pending calls with err. Only the first call has an effect.
func (cc *clientConn) fail(err error) {
	cc.client.forget(cc)
	cc.mu.Lock()
	if cc.err != nil {
		cc.mu.Unlock()
		return
	}
	cc.err = err
	cc.retired = true
	calls := cc.calls
	cc.calls = nil
	cc.mu.Unlock()
	close(cc.dead)
	_ = cc.nc.Close()
	for _, c := range calls {
		c.done <- outcome{err: err}
	}
}
