package server

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/socket"
)

// Replies that do not fit in the socket's buffer are partly pushed, and must continue at the right byte.
func TestRepliesBeyondTheSocketBufferArriveIntact(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	tcp, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := tcp.(*net.TCPConn).SetWriteBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	want := make([]byte, 4<<20)
	rand.Read(want)
	c := &conn{socket: tcp, stream: socket.Wrap(tcp), config: &Config{WriteTimeout: floetest.Patience}}
	written := make(chan error, 1)
	go func() {
		defer tcp.Close()
		written <- c.write(want)
	}()
	got, err := io.ReadAll(client)
	if failed := <-written; failed != nil || err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d bytes that differ from the %d sent; write: %v; read: %v", len(got), len(want), failed, err)
	}
}
