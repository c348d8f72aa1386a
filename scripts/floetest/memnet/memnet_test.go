package memnet_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
)

func connect(t *testing.T) (client, server net.Conn) {
	t.Helper()
	n := memnet.New()
	l, err := n.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	if client, err = n.DialContext(t.Context(), "tcp", "localhost:"+port); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestConnImplementsNetConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		client, server := connect(t)
		return client, server, func() { client.Close(); server.Close() }, nil
	})
}

func TestWriteToStalledReaderTimesOutInVirtualTime(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		client, _ := connect(t)
		start := time.Now()
		client.SetWriteDeadline(start.Add(time.Hour))
		n, err := client.Write(make([]byte, memnet.BufferSize+1))
		if took := time.Since(start); n != memnet.BufferSize || !errors.Is(err, os.ErrDeadlineExceeded) || took != time.Hour {
			t.Errorf("Write = %d, %v after %v; want %d and a timeout after 1h", n, err, took, memnet.BufferSize)
		}
	})
}

func TestCloseWithUnreadDataResets(t *testing.T) {
	for unread, want := range map[string]error{"": io.EOF, "x": syscall.ECONNRESET} {
		client, server := connect(t)
		io.WriteString(client, unread)
		server.Close()
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("unread %q: Read = %v, want %v", unread, err, want)
		}
	}
}

func TestDialErrors(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := memnet.New()
		n.Blackhole("127.0.0.1:2")
		for address, want := range map[string]error{"127.0.0.1:1": syscall.ECONNREFUSED, "127.0.0.1:2": context.DeadlineExceeded} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if _, err := n.DialContext(ctx, "tcp", address); !errors.Is(err, want) {
				t.Errorf("dial %s: %v, want %v", address, err, want)
			}
			cancel()
		}
	})
}
