package nats

import (
	"net"

	"floe/transport/socket"
)

// belowTLS returns the connection that TLS should use for tcp: the fast path of package socket, if there is one.
func belowTLS(tcp net.Conn) net.Conn {
	if direct := socket.Wrap(tcp); direct != nil {
		return pushFirst{direct}
	}
	return tcp
}

// pushFirst is a connection that makes a blocking write only for the bytes that do not fit in the socket's buffer.
type pushFirst struct{ *socket.Conn }

// Write implements net.Conn.
func (c pushFirst) Write(b []byte) (int, error) {
	n, _ := c.Push(net.Buffers{b}) // the write below reports any error
	if n == len(b) {
		return n, nil
	}
	rest, err := c.Conn.Write(b[n:])
	return n + rest, err
}
