package wire

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"floe/transport/socket"
)

func TestKernelReportsTheRoundTripTime(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	began := time.Now()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if rtt, most := newWindowed(c, c.(*net.TCPConn), true).idleRTT(), time.Since(began); rtt <= 0 || rtt > most {
		t.Errorf("got %v from a handshake of %v", rtt, most)
	}
}

// TCP_USER_TIMEOUT also runs while a live peer is not reading, so on a stream it must equal the send timeout.
func TestKernelTimeoutOfAStreamIsTheSendTimeout(t *testing.T) {
	opts := Options{SendTimeout: time.Hour}
	sockets := make(chan net.Conn, 2)
	server := openPort(t, Config{Options: opts, Count: func(nc net.Conn) net.Conn { sockets <- nc; return nc }})
	served := make(chan struct{})
	server.ServeStreams(func(ctx context.Context, s *Stream) { close(served); discardFrames(ctx, s) })
	opts.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		sockets <- nc
		return nc, err
	}
	client := newClient(t, opts)
	defer client.Close()
	openStream(t, client, server)
	<-served
	for range 2 {
		nc := <-sockets
		raw, err := nc.(syscall.Conn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var got int
		raw.Control(func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
		if want := int(opts.SendTimeout.Milliseconds()); got != want || err != nil {
			t.Errorf("TCP_USER_TIMEOUT at %s = %d ms, %v, want %d", nc.LocalAddr(), got, err, want)
		}
		const tcpRTOMax = 44 // since Linux 6.15
		raw.Control(func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMax) })
		if err == nil && got != 1000 {
			t.Errorf("TCP_RTO_MAX_MS at %s = %d, want 1000", nc.LocalAddr(), got)
		}
	}
}

func TestWriterStopsWaitingForTheWindowOfAResetConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	peer, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	w := newWindowed(c, c.(tcpConn), true)
	for unacked := 0; unacked < windowFirst; { // the peer reads nothing, so its buffer fills
		if _, err := socket.Wrap(c).Push(net.Buffers{make([]byte, windowMax)}); err != nil {
			t.Fatal(err)
		}
		unacked, _ = w.kernel.Unacked()
	}
	if w.hasEnded() {
		t.Error("a stalled connection counts as ended")
	}

	peer.Close() // with unread data, so that it resets the connection
	w.SetWriteDeadline(time.Now().Add(DefaultSendTimeout))
	_, err = w.Write([]byte("x"))

	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}
