package rmr

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"floe/transport/rmr/proto"
)

// conn is an accepted or dialed connection. Both kinds carry frames in both directions.
type conn struct {
	nc       net.Conn
	endpoint string        // the dialed endpoint; empty if accepted
	lock     chan struct{} // semaphore for writing
}

// keepAlive makes the kernel detect a dead peer as fast as the library does (SIconnect in src/rmr/si/src/si95).
func (c *conn) keepAlive() {
	if tcp, ok := c.nc.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 5})
	}
}

// read handles messages until the connection closes. It drops messages instead of waiting for a call to Receive,
// because waiting would block the sending application's threads.
func (a *App) read(c *conn) {
	defer a.removeConn(c)
	in := &deadlineReader{nc: c.nc, limit: a.cfg.FrameTimeout}
	in.frames = proto.NewReader(in, a.cfg.Limit)
	for {
		frame, err := in.frames.Next()
		in.inFrame = false
		var m proto.Message
		if err == nil {
			err = proto.Parse(frame, &m)
		}
		if err != nil {
			a.countBadInput(c, err)
			return
		}
		a.dispatch(c, &m)
	}
}

// countBadInput counts and logs a read error that the peer caused with a malformed or slow frame.
func (a *App) countBadInput(c *conn, err error) {
	if !errors.Is(err, proto.ErrFrame) && !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	a.refused.Add(1)
	a.cfg.Log.Warn("bad input, connection closed", "peer", c.nc.RemoteAddr(), "error", err)
}

// deadlineReader sets a read deadline for each frame, counted from the frame's first byte.
type deadlineReader struct {
	nc          net.Conn
	frames      *proto.Reader
	limit       time.Duration
	inFrame     bool // the current frame has its deadline
	hasDeadline bool // the connection has a deadline
}

// Read implements io.Reader.
func (t *deadlineReader) Read(b []byte) (int, error) {
	switch begun := t.frames.Buffered() > 0; {
	case begun && !t.inFrame:
		t.inFrame, t.hasDeadline = true, true
		_ = t.nc.SetReadDeadline(time.Now().Add(t.limit))
	case !begun && t.hasDeadline:
		t.hasDeadline = false
		_ = t.nc.SetReadDeadline(time.Time{})
	}
	return t.nc.Read(b)
}

// write sends one message with this App's source. A failed write closes the connection, because part of a frame may
// have been sent.
func (a *App) write(ctx context.Context, c *conn, m proto.Message) error {
	m.Src, m.SrcIP = a.source(c)
	if size := m.Size(); size > int64(a.cfg.Limit) {
		return &proto.SizeError{Size: size, Limit: int64(a.cfg.Limit)}
	}
	head, err := proto.AppendHead(nil, &m)
	if err != nil {
		return err
	}
	select {
	case c.lock <- struct{}{}:
	case <-ctx.Done():
		return &Unreachable{c.name(), ctx.Err()}
	}
	defer func() { <-c.lock }()
	if err := c.writeAll(ctx, a.cfg.Timeout, net.Buffers{head, m.Payload}); err != nil {
		a.removeConn(c)
		return &Unreachable{c.name(), err}
	}
	return nil
}

func (c *conn) writeAll(ctx context.Context, limit time.Duration, parts net.Buffers) error {
	_ = c.nc.SetWriteDeadline(time.Now().Add(limit))
	stop := context.AfterFunc(ctx, func() { _ = c.nc.Close() })
	defer stop()
	_, err := parts.WriteTo(c.nc)
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

func (c *conn) name() string {
	if c.endpoint != "" {
		return c.endpoint
	}
	return c.nc.RemoteAddr().String()
}

// source returns the source fields for messages on c. Without a listener they are empty by default, so that responses
// use the same connection.
func (a *App) source(c *conn) (src, srcIP []byte) {
	if a.cfg.Listener == nil {
		return []byte(a.cfg.Source), nil
	}
	host, port, _ := net.SplitHostPort(a.cfg.Listener.Addr().String())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host, _, _ = net.SplitHostPort(c.nc.LocalAddr().String())
	}
	srcIP = []byte(net.JoinHostPort(host, port))
	if a.cfg.Source != "" {
		return []byte(a.cfg.Source), srcIP
	}
	return srcIP, srcIP
}

// peer is a dialed connection, or the attempt to dial it. As in the library, endpoints are compared as strings.
type peer struct {
	ready chan struct{} // closed when conn and err are set
	conn  *conn
	err   error
}

// connTo returns the connection to an endpoint, and dials it if there is none. reused reports that it already existed.
// Concurrent callers share one dial, which ctx does not cancel.
func (a *App) connTo(ctx context.Context, endpoint string) (c *conn, reused bool, err error) {
	a.mu.Lock()
	if a.isClosed {
		a.mu.Unlock()
		return nil, false, ErrClosed
	}
	p := a.peers[endpoint]
	if p == nil {
		p = &peer{ready: make(chan struct{})}
		a.peers[endpoint] = p
		a.wg.Go(func() { a.dial(p, endpoint) })
	} else {
		reused = true
	}
	a.mu.Unlock()
	select {
	case <-p.ready:
		return p.conn, reused, p.err
	case <-ctx.Done():
		return nil, reused, &Unreachable{endpoint, ctx.Err()}
	}
}

func (a *App) dial(p *peer, endpoint string) {
	ctx, cancel := a.dialTimeoutContext(a.cfg.Timeout)
	defer cancel()
	nc, err := a.dialContext(ctx, "tcp", endpoint)
	a.mu.Lock()
	if err == nil {
		p.conn = &conn{nc: nc, endpoint: endpoint, lock: make(chan struct{}, 1)}
	} else {
		p.err = &Unreachable{endpoint, err}
		delete(a.peers, endpoint)
	}
	a.mu.Unlock()
	if err == nil {
		if added := a.addConn(p.conn); !added {
			p.err = ErrClosed
		}
	}
	close(p.ready)
}

// dialTimeoutContext returns a context that is done after d or when the App closes. Only goroutines in a.wg may call
// it.
func (a *App) dialTimeoutContext(d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	a.wg.Go(func() {
		select {
		case <-a.closed:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, cancel
}
