package client

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// rawProgressConn returns a progressConn that uses raw system calls, and its peer.
func rawProgressConn(t *testing.T, timeout time.Duration) (*progressConn, *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ours, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close() })
	theirs, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { theirs.Close() })

	limitUnsent(ours, maxUnsent)
	c := &progressConn{Conn: ours, timeout: timeout}
	c.useRawCalls()
	return c, theirs.(*net.TCPConn)
}

func moreThanASocketHolds() []byte {
	data := make([]byte, 32<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	return data
}

func TestRawWriteContinuesWhereTheSocketWasFull(t *testing.T) {
	c, peer := rawProgressConn(t, time.Minute)
	received := make(chan []byte)
	go func() {
		got, _ := io.ReadAll(peer) // an error shows as missing bytes
		received <- got
	}()

	want := moreThanASocketHolds()
	n, err := c.Write(want)
	c.Close()

	if got := <-received; err != nil || n != len(want) || !bytes.Equal(got, want) {
		t.Errorf("wrote %d bytes, %v, and the peer got %d; want the same %d", n, err, len(got), len(want))
	}
}

func TestRawWriteTimesOutAndCountsWhatThePeerWillGet(t *testing.T) {
	c, peer := rawProgressConn(t, 50*time.Millisecond)
	n, err := c.Write(moreThanASocketHolds())
	c.Close()

	got, _ := io.Copy(io.Discard, peer) // an error shows as missing bytes
	if !errors.Is(err, os.ErrDeadlineExceeded) || int(got) != n {
		t.Errorf("wrote %d bytes, %v, and the peer got %d; want a timeout and equal counts", n, err, got)
	}
}

func TestRawWriteReportsAReset(t *testing.T) {
	c, peer := rawProgressConn(t, time.Minute)
	peer.SetLinger(0)
	peer.Close()

	if _, err := c.Write(moreThanASocketHolds()); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}
