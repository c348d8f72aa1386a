package nats

import (
	"net"
	"testing"
	"time"

	"floe/transport/socket"
)

// socketPair returns both ends of a connection over loopback, with the accepted one wrapped as a node does it.
func socketPair(t *testing.T) (accepted, dialed net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	accepted, err = new(socket.Peers).Listener(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	dialed.SetDeadline(time.Now().Add(time.Minute))
	return accepted, dialed
}

// A node's listener wraps each socket to count its bytes, which must not hide the send queue.
func TestUnackedSeesTheSendQueueOfACountedSocket(t *testing.T) {
	accepted, _ := socketPair(t)
	c := &conn{tcp: accepted}
	if n := c.unacked(); n != 0 {
		t.Errorf("unacked = %d before any write", n)
	}
	written, err := socket.Wrap(accepted).Push(net.Buffers{moreThanASocketHolds()})
	if n := c.unacked(); err != nil || n <= 0 || n > written {
		t.Errorf("unacked = %d after %d bytes that nobody reads, with error %v", n, written, err)
	}
}
