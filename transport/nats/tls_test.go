package nats

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
)

// A write that is larger than the socket's buffer is partly pushed, and must continue at the right byte.
func TestWriteBelowTLSArrivesIntact(t *testing.T) {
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
	want := make([]byte, 16<<20)
	rand.Read(want)
	go func() {
		defer tcp.Close()
		if n, err := belowTLS(tcp).Write(want); n != len(want) || err != nil {
			t.Errorf("Write = %d, %v, want %d bytes", n, err, len(want))
		}
	}()
	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d bytes that differ from the %d sent, with error %v", len(got), len(want), err)
	}
}
