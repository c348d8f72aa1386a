package wire

import (
	"net"
	"sync"
	"time"
)

// kindListener is a net.Listener for the connections of one kind.
type kindListener struct {
	port  *Port
	conns chan *conn // unbuffered: each waiting connection has its own goroutine and timeout
	done  chan struct{}
	once  sync.Once
}

func newKindListener(p *Port) *kindListener {
	return &kindListener{port: p, conns: make(chan *conn), done: make(chan struct{})}
}

// Accept waits for a connection; after Close it returns net.ErrClosed.
func (l *kindListener) Accept() (net.Conn, error) {
	select {
	case <-l.done:
		return nil, net.ErrClosed
	case c := <-l.conns:
		return c, nil
	}
}

// Close unblocks Accept and refuses further connections of this kind.
func (l *kindListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr returns the advertised address.
func (l *kindListener) Addr() net.Addr { return advertisedAddr(l.port.advertise) }

func (l *kindListener) closed() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

func (l *kindListener) hand(c *conn) {
	l.port.handOver(c, func(c *conn, timeout <-chan time.Time) bool {
		select {
		case l.conns <- c:
			return true
		case <-l.done:
		case <-timeout:
		}
		return false
	})
}

// advertisedAddr is a host:port as a net.Addr; the host may be a name.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
