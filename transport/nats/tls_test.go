//go:build linux

package nats

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"floe/transport/certs"
)

// tlsPair returns both ends of a TLS connection over loopback.
func tlsPair(t *testing.T) (server *tlsConn, client *tls.Conn) {
	t.Helper()
	ca, err := certs.NewAuthority("test", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	accepted, dialed := socketPair(t)
	client = tls.Client(dialed, &tls.Config{InsecureSkipVerify: true})
	handshake := make(chan error, 1)
	go func() { handshake <- client.Handshake() }()
	cert := tls.Certificate{Certificate: [][]byte{ca.Cert.Raw}, PrivateKey: ca.Key}
	nc, _, err := acceptTLS(t.Context(), accepted, &tls.Config{Certificates: []tls.Certificate{cert}})
	if err = errors.Join(err, <-handshake); err != nil {
		t.Fatal(err)
	}
	return nc.(*tlsConn), client
}

// fillSocket pushes pieces of b, of random sizes, until the socket is full. It returns how many bytes were written.
func fillSocket(t *testing.T, c *tlsConn, b []byte) (written int) {
	t.Helper()
	random := rand.New(rand.NewPCG(1, 1))
	for written+maxRecord < len(b) {
		n, err := c.Push(net.Buffers{b[written:][:1+random.IntN(maxRecord)]})
		if err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			return written
		}
		written += n
	}
	t.Fatalf("the socket accepted %d bytes that nobody reads", written)
	return 0
}

// moreThanASocketHolds returns random bytes.
func moreThanASocketHolds() []byte {
	b := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestTLSStreamIsIntactAfterAFullSocketAndATimeout(t *testing.T) {
	server, client := tlsPair(t)
	want := moreThanASocketHolds()
	written := fillSocket(t, server, want)

	server.SetWriteDeadline(time.Now().Add(-time.Second))
	if n, err := server.Write(want[written:]); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("Write after the deadline = %d, %v; want 0 and a timeout", n, err)
	}
	server.SetWriteDeadline(time.Now().Add(time.Minute))
	done := make(chan error, 1)
	go func() {
		_, err := server.Write(want[written:])
		done <- errors.Join(err, server.CloseWrite())
	}()
	got, err := io.ReadAll(client)
	client.NetConn().Close() // after a corrupt record, the server would wait for space
	if err = errors.Join(err, <-done); err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d bytes that differ from the %d sent, with error %v", len(got), len(want), err)
	}
}

func TestTLSCloseWriteSendsTheWaitingRecord(t *testing.T) {
	server, client := tlsPair(t)
	all := moreThanASocketHolds()
	written := fillSocket(t, server, all)
	want := all[:written+server.encrypted]
	done := make(chan error, 1)
	go func() { done <- errors.Join(server.CloseWrite(), server.socket.CloseWrite()) }()
	got, err := io.ReadAll(client)
	if err = errors.Join(err, <-done); err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d of %d bytes, with error %v", len(got), len(want), err)
	}
}

// TLS answers a key update from the goroutine that reads. If that blocked, it would block publishers too.
func TestRepliesToKeyUpdatesNeverBlockAndAreLimited(t *testing.T) {
	server, _ := tlsPair(t)
	fillSocket(t, server, moreThanASocketHolds())
	reply := make([]byte, 27)
	var err error
	for i := 0; err == nil && i < maxUnsent; i++ {
		_, err = server.socket.Write(reply)
	}
	if waiting := len(server.socket.waiting()); !errors.Is(err, errUnsent) || waiting > maxUnsent {
		t.Errorf("got %v with %d bytes waiting; want %v within %d bytes", err, waiting, errUnsent, maxUnsent)
	}
}
