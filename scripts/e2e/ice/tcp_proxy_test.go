package ice

import (
	"io"
	"net"
	"sync"
	"testing"
)

// tcpProxy forwards connections to a server and can cut them.
type tcpProxy struct {
	listener net.Listener
	running  sync.WaitGroup

	mu     sync.Mutex
	to     string
	conns  map[net.Conn]net.Conn
	closed bool
}

// newTCPProxy listens on a free port of 127.0.0.1 until the test ends.
func newTCPProxy(t testing.TB) *tcpProxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &tcpProxy{listener: l, conns: map[net.Conn]net.Conn{}}
	c.running.Go(c.accept)
	t.Cleanup(c.close)
	return c
}

// Address returns the proxy's listening address.
func (c *tcpProxy) Address() string { return c.listener.Addr().String() }

// Forward sets the server's address. Until it is called, the proxy closes new connections.
func (c *tcpProxy) Forward(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.to = address
}

// Cut cuts all connections and returns how many there were.
func (c *tcpProxy) Cut() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.conns)
	for a, b := range c.conns {
		a.Close()
		b.Close()
	}
	clear(c.conns)
	return n
}

func (c *tcpProxy) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.listener.Close()
	c.Cut()
	c.running.Wait()
}

func (c *tcpProxy) accept() {
	for {
		from, err := c.listener.Accept()
		if err != nil {
			return
		}
		if to := c.dial(from); to != nil {
			c.running.Go(func() { c.copy(from, to) })
			c.running.Go(func() { c.copy(to, from) })
		}
	}
}

func (c *tcpProxy) dial(from net.Conn) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	to, err := net.Dial("tcp", c.to)
	if err != nil || c.closed {
		from.Close()
		return nil
	}
	c.conns[from] = to
	return to
}

// copy forwards one direction until either side closes, and then closes both.
func (c *tcpProxy) copy(from, to net.Conn) {
	_, _ = io.Copy(to, from) // cut connections are expected
	from.Close()
	to.Close()
}
