package rpc

import (
	"context"
	"net"
)

// DialUntil calls dial, but returns net.ErrClosed as soon as done is closed, and closes a connection that is
// established later. Raft and memberlist dial with a timeout only, so an unresponsive address would delay a node that
// is stopping.
func DialUntil(done <-chan struct{}, dial func() (net.Conn, error)) (net.Conn, error) {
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

// CloseWith returns a connection that is closed when ctx is done.
func CloseWith(ctx context.Context, conn net.Conn) net.Conn {
	return &contextConn{conn, context.AfterFunc(ctx, func() { conn.Close() })}
}

type contextConn struct {
	net.Conn
	release func() bool
}

func (c *contextConn) Close() error {
	c.release()
	return c.Conn.Close()
}
