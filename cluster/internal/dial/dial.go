// Package dial makes connection attempts cancellable. The transports of
// hashicorp/raft and memberlist take only a timeout, so a silent address would
// hold up a node that stops.
package dial

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// Until calls dial, and returns net.ErrClosed as soon as done is closed. A
// connection that is established later is closed.
func Until(done <-chan struct{}, dial func() (net.Conn, error)) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	go func() {
		conn, err := dial()
		select {
		case results <- result{conn, err}:
		case <-done:
			if err == nil {
				conn.Close()
			}
		}
	}()
	select {
	case r := <-results:
		return r.conn, r.err
	case <-done:
		return nil, net.ErrClosed
	}
}

// Gossip returns a transport for one memberlist whose outgoing connections end
// with ctx. Its Shutdown leaves the shared transport open for the next one.
func Gossip(ctx context.Context, shared memberlist.NodeAwareTransport) memberlist.NodeAwareTransport {
	return &gossipTransport{shared, ctx}
}

type gossipTransport struct {
	memberlist.NodeAwareTransport
	ctx context.Context
}

func (*gossipTransport) Shutdown() error { return nil }

func (t *gossipTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := Until(t.ctx.Done(), func() (net.Conn, error) { return t.NodeAwareTransport.DialAddressTimeout(a, timeout) })
	if err != nil {
		return nil, err
	}
	return Bind(t.ctx, conn), nil
}

// Bind returns a connection that is closed when ctx ends.
func Bind(ctx context.Context, conn net.Conn) net.Conn {
	return &boundConn{conn, context.AfterFunc(ctx, func() { conn.Close() })}
}

// boundConn is a connection that a context closes.
type boundConn struct {
	net.Conn
	release func() bool
}

func (c *boundConn) Close() error {
	c.release()
	return c.Conn.Close()
}
