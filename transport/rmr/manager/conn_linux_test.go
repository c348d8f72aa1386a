package manager

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"floe/scripts/floetest/memnet"
	"floe/transport/socket"
)

// The tests in virtual time replace the kernel's send queue. This one checks that the kernel behaves as they assume.
func TestKernelQueueReportsAndDiscardsUnacknowledgedBytes(t *testing.T) {
	l := memnet.Listen(t)
	peer := dial(t, l.Addr().String())
	nc, err := new(socket.Peers).Listener(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	c := &conn{m: &Manager{cfg: Config{}.withDefaults()}, nc: nc}

	written := fillSendQueue(t, nc)
	if queued, sinceAck := c.queued(); !queued || sinceAck >= time.Hour {
		t.Errorf("queued() = %v, %v while the peer does not read, want true and a recent time", queued, sinceAck)
	}
	if _, err := io.CopyN(io.Discard, peer, written); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the send queue is empty", func() bool { queued, _ := c.queued(); return !queued })

	written = fillSendQueue(t, nc)
	c.abort()
	if read, err := io.Copy(io.Discard, peer); read >= written || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the peer read %d of %d bytes and then %v, want fewer and a reset", read, written, err)
	}
}

// fillSendQueue writes until the socket is full, and returns the number of bytes written.
func fillSendQueue(t *testing.T, nc net.Conn) (written int64) {
	t.Helper()
	block := make([]byte, 256<<10)
	for {
		_ = nc.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
		n, err := nc.Write(block)
		written += int64(n)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		// A deadline can also pass because this goroutine was not scheduled.
		if err != nil && !writable(t, nc) {
			return written
		}
	}
}

func writable(t *testing.T, nc net.Conn) (yes bool) {
	t.Helper()
	raw, err := socket.TCP(nc).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
		yes = n != 0
	})
	return yes
}

// The kernel closes the sockets of a killed process as a plain Close does.
func TestConnectionIsResetAtExitButNotByAnOrderlyClose(t *testing.T) {
	l := new(socket.Peers).Listener(memnet.Listen(t))
	for _, want := range []error{syscall.ECONNRESET, nil} {
		peer := dial(t, l.Addr().String())
		nc, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if c := newConn(&Manager{cfg: Config{}.withDefaults()}, nc); want == nil {
			c.close()
		}
		_ = nc.Close()
		if _, err := io.Copy(io.Discard, peer); !errors.Is(err, want) {
			t.Errorf("the peer got %v, want %v", err, want)
		}
	}
}
