package rmrapp

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"floe/cluster/wake"
	"floe/transport/rmr/proto"
)

// port models one context of the library: a listener and its connections. An App has a data port and a control port.
type port struct {
	app         *App
	incarnation int
	ctx         context.Context // canceled when the incarnation ends
	ready       <-chan struct{} // closed once the App's names and seed table are set
	deliver     func(ctx context.Context, c *conn, m *proto.Message)
	address     string // the listener's address
	src, srcIP  []byte // the source fields of outgoing messages
	turns       turns

	mu        sync.Mutex
	closed    bool
	listener  net.Listener // nil while connections are refused
	conns     map[*conn]struct{}
	endpoints map[string]*endpoint
	wg        sync.WaitGroup
}

// endpoint holds the connection for one endpoint string. As in the library, two strings that resolve to the same
// address get separate connections.
type endpoint struct {
	mu   sync.Mutex // held while dialing
	conn *conn
}

func newPort(r *incarnation, deliver func(context.Context, *conn, *proto.Message)) *port {
	return &port{
		app: r.app, incarnation: r.number, ctx: r.ctx, ready: r.ready, deliver: deliver,
		conns: map[*conn]struct{}{}, endpoints: map[string]*endpoint{},
	}
}

// keepAlive has the library's settings, which detect a dead peer in 6 s.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 5}

func (p *port) listen(address string) error {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	if p.app.cfg.SharePort {
		lc.Control = sharePort
	}
	var l net.Listener
	err := p.app.within(func() (err error) {
		if n := p.app.cfg.Network; n != nil {
			l, err = n.Listen("tcp", address)
		} else {
			l, err = lc.Listen(p.ctx, "tcp", address)
		}
		return err
	})
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.listener != nil {
		_ = l.Close()
		return nil
	}
	p.listener, p.address = l, l.Addr().String()
	p.wg.Go(func() { p.accept(l) })
	return nil
}

// rebindTimeout is how long listenAgain waits for its address to become free.
const rebindTimeout = 20 * time.Second

// listenAgain listens on the port's previous address. It retries, because a child process that is being started holds a
// copy of the closed listener until it calls exec.
func (p *port) listenAgain(address string) error {
	timeout := time.After(rebindTimeout)
	for {
		err := p.listen(address)
		if !errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
		select {
		case <-time.After(acceptPause):
		case <-timeout:
			return err
		case <-p.ctx.Done():
			return err
		}
	}
}

// within runs f, which opens a socket, under Config.Within.
func (a *App) within(f func() error) error {
	if a.cfg.Within == nil {
		return f()
	}
	return a.cfg.Within(f)
}

func sharePort(_, _ string, raw syscall.RawConn) (err error) {
	failed := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	})
	return errors.Join(failed, err)
}

// acceptPause is the delay after an accept error, such as too many open files.
const acceptPause = 20 * time.Millisecond

func (p *port) accept(l net.Listener) {
	select {
	case <-p.ready:
	case <-p.ctx.Done():
		return
	}
	for {
		nc, err := l.Accept()
		switch {
		case err == nil:
			p.addConn(nc, nil)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			wake.After(p.ctx, acceptPause)
		}
	}
}

func (p *port) listening() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listener != nil
}

// refuse closes the listener but keeps the connections.
func (p *port) refuse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != nil {
		_ = p.listener.Close()
		p.listener = nil
	}
}

// addConn starts to read from nc. It returns nil if the port is closed.
func (p *port) addConn(nc net.Conn, to *endpoint) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = nc.Close()
		return nil
	}
	c := &conn{port: p, nc: nc, to: to, number: int(p.app.lastConn.Add(1)), ended: make(chan struct{})}
	p.conns[c] = struct{}{}
	p.wg.Go(func() { c.read(p.ctx) })
	return c
}

// dialLimit is the time that the library's three SYN attempts take.
const dialLimit = 7 * time.Second

func (p *port) dial(ctx context.Context, address string) (net.Conn, error) {
	if n := p.app.cfg.Network; n != nil {
		ctx, cancel := context.WithTimeout(ctx, dialLimit)
		defer cancel()
		return n.DialContext(ctx, "tcp", address)
	}
	return (&net.Dialer{Timeout: dialLimit, KeepAliveConfig: keepAlive}).DialContext(ctx, "tcp", address)
}

// connTo returns the connection to an endpoint, and dials it if necessary.
func (p *port) connTo(ctx context.Context, text string) (*conn, error) {
	p.mu.Lock()
	e := p.endpoints[text]
	if e == nil {
		e = &endpoint{}
		p.endpoints[text] = e
	}
	p.mu.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.conn != nil && !e.conn.closed() {
		return e.conn, nil
	}
	var nc net.Conn
	err := p.app.within(func() (err error) {
		nc, err = p.dial(ctx, strings.TrimLeft(text, " \t"))
		return err
	})
	if err != nil {
		return nil, err
	}
	e.conn = p.addConn(nc, e)
	if e.conn == nil {
		return nil, net.ErrClosed
	}
	return e.conn, nil
}

// each calls f with every connection.
func (p *port) each(f func(*conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		f(c)
	}
}

// close closes the listener and all connections, and waits for their goroutines.
func (p *port) close() {
	p.refuse()
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.each(func(c *conn) { _ = c.nc.Close() })
	p.wg.Wait()
}
