package client

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestKernelHoldsLittleUnsentDataAndLessForLinks(t *testing.T) {
	conn, err := newClient(t, Config{}).dial(addressOf(new(newServer(t).endpoint())))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.closeSocket()
	socket, err := conn.raw.(*net.TCPConn).SyscallConn()
	wantEqual(t, err, nil)
	limit := func() (bytes int) {
		socket.Control(func(fd uintptr) { bytes, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) })
		return bytes
	}
	wantEqual(t, limit(), 256<<10)
	conn.prepareForLinks()
	wantEqual(t, limit(), 32<<10)
}
