package server

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// A health check may reset its connection before the server has written ValidateConnection.
func TestResetBeforeValidationIsNotBadInput(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	check, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	check.SetLinger(0)
	check.Close()
	raw, err := accepted.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the reset has arrived", func() (arrived bool) {
		raw.Control(func(fd uintptr) { // unlike a read, this leaves the error for the server
			_, err := unix.Getpeername(int(fd))
			arrived = err != nil
		})
		return arrived
	})

	ln := newListener(New(Config{Objects: newObjects()}), Transport{Name: "tcp"}, nil)
	newConn(ln, accepted).run()
	if got := ln.gate.Stats().BadInput; got != 0 {
		t.Errorf("BadInput = %d, want 0", got)
	}
}
