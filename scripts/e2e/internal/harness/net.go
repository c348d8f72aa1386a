package harness

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
)

// DialFrom connects from the given local IP address.
func DialFrom(t *testing.T, ip, network, to string) net.Conn {
	t.Helper()
	local := net.Addr(&net.TCPAddr{IP: net.ParseIP(ip)})
	if network == "udp" {
		local = &net.UDPAddr{IP: net.ParseIP(ip)}
	}
	conn, err := (&net.Dialer{Timeout: floetest.Patience, LocalAddr: local}).Dial(network, to)
	if err == nil {
		err = conn.SetDeadline(time.Now().Add(floetest.Patience))
	}
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// CheckClosed connects to address and returns an error unless the server closes the connection without sending data.
func CheckClosed(address string) error {
	conn, err := net.DialTimeout("tcp", address, floetest.Patience)
	if err != nil {
		return err
	}
	defer conn.Close()
	// This fails only on a closed connection, which the read then reports.
	_ = conn.SetReadDeadline(time.Now().Add(floetest.Patience))
	if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: %d bytes, %w", address, n, err)
	}
	return nil
}

// ListenWithBacklog listens on a free port of 127.0.0.1, with an accept queue of the given length, until the test ends.
func ListenWithBacklog(t testing.TB, backlog int) *net.TCPListener {
	t.Helper()
	syscall.ForkLock.RLock() // no child may inherit the socket
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	syscall.CloseOnExec(fd)
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	file := os.NewFile(uintptr(fd), "listener")
	defer file.Close()
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(fd, backlog); err != nil {
		t.Fatal(err)
	}
	l, err := net.FileListener(file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.(*net.TCPListener)
}
