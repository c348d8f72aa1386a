package relay_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/needs"
	"floe/transport/internal/tcpinfo"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// Shutdown forwards the messages sent before it, and counts those that it cannot deliver.
func TestShutdownDrains(t *testing.T) {
	to, name := app(t)
	l := listen(t)
	defer l.Close()
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+name, "mse | 2 | -1 | topic:news")
	sender := newClient("s:1")
	send(t, sender, n.rmr, text(2, ""))
	eventually(t, "its connection is being read", func() bool { return n.topics.count("news") == 1 })

	// The reader blocks on the next topic message, so the others are still in its socket when Shutdown begins.
	n.topics.mu.Lock()
	unblock := sync.OnceFunc(n.topics.mu.Unlock)
	defer unblock()
	send(t, sender, n.rmr, text(2, ""))
	const messages = 100 // they fit the socket's receive buffer
	write(t, sender.conns[n.rmr], bytes.Repeat(frame(t, text(1, "")), messages))
	eventually(t, "TCP has acknowledged all", func() bool { return unacknowledged(t, sender.conns[n.rmr]) == 0 })
	stopped := make(chan error, 1)
	go func() { stopped <- n.Shutdown(within(t)) }()
	eventually(t, "Shutdown has begun", func() bool { return errors.Is(n.Send(new(text(3, ""))), relay.ErrStopped) })
	unblock()
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	for range messages {
		receive(t, to)
	}
	if err := n.Send(new(text(1, ""))); !errors.Is(err, relay.ErrStopped) {
		t.Error(err)
	}

	n = start(t, relay.Config{})
	n.load(t, "mse | 2 | -1 | "+l.Addr().String())
	for range 3 {
		_ = n.Send(new(proto.Message{Type: 2, SubID: -1, Payload: make([]byte, 5<<20)}))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := n.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	s := n.Stats()
	if s.Total.Dropped[relay.Stopped] == 0 || s.Total.Queued != 0 {
		t.Errorf("unexpected stats: %+v", s.Total)
	}
	balanced(t, s)
}

// unacknowledged returns the number of bytes in a socket's send queue.
func unacknowledged(t *testing.T, nc net.Conn) int {
	t.Helper()
	n, err := tcpinfo.Of(nc).Unacked()
	if err != nil {
		needs.Missing(t, "a kernel that reports a socket's send queue")
	}
	return n
}

// backlogSize is a number of 4 KiB messages that exceeds a slow application's receive buffer, but not the relay's send
// buffer.
const backlogSize = 100

// eachBacklog runs test on a relay that holds backlogSize messages for a slow application: once for an endpoint, and
// once for a sender that gets replies.
func eachBacklog(t *testing.T, cfg relay.Config, test func(t *testing.T, n *node, slow net.Conn)) {
	for _, name := range []string{"endpoint", "sender"} {
		t.Run(name, func(t *testing.T) {
			l := listen(t)
			defer l.Close()
			n := start(t, cfg)
			n.load(t, "mse | 1 | -1 | "+l.Addr().String())
			fast := dial(t, n.rmr)
			write(t, fast, frame(t, text(1, "")))
			slow, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer slow.Close()
			if _, err := proto.NewReader(slow, 0).Next(); err != nil {
				t.Fatal(err)
			}
			if name == "sender" {
				fast, slow = slow, fast
			}
			unacknowledged(t, slow) // skips the test on other systems
			_ = slow.(*net.TCPConn).SetReadBuffer(32 << 10)
			_ = slow.SetDeadline(time.Now().Add(patience))
			write(t, fast, bytes.Repeat(frame(t, text(1, strings.Repeat("x", 4<<10))), backlogSize))
			eventually(t, "the relay has the backlog", func() bool { return n.Stats().Total.Offered == 1+backlogSize })
			test(t, n, slow)
		})
	}
}

// A backlog may be in the socket alone, where any input after a close would discard it.
func TestShutdownWaitsForSlowApplicationThatSends(t *testing.T) {
	eachBacklog(t, relay.Config{}, func(t *testing.T, n *node, slow net.Conn) {
		stopped := make(chan error, 1)
		go func() { stopped <- n.Shutdown(within(t)) }()
		eventually(t, "Shutdown has begun", func() bool { return errors.Is(n.Send(new(text(3, ""))), relay.ErrStopped) })
		frames := proto.NewReader(slow, 0)
		for got := range backlogSize {
			before := n.Stats().Total.Offered
			_, _ = slow.Write(frame(t, text(2, ""))) // fails once the relay has closed
			eventually(t, "the relay has read it or stopped", func() bool {
				return len(stopped) > 0 || n.Stats().Total.Offered > before
			})
			if _, err := frames.Next(); err != nil {
				t.Fatalf("received %d of %d messages: %v", got, backlogSize, err)
			}
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

func TestShutdownNamesTheApplicationThatItCutsOff(t *testing.T) {
	var log bytes.Buffer
	eachBacklog(t, relay.Config{Log: hclog.New(&hclog.LoggerOptions{Output: &log})}, func(t *testing.T, n *node, slow net.Conn) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := n.Shutdown(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("Shutdown() = %v, want the context's error", err)
		}
		if want := "may be lost: to=" + slow.LocalAddr().String(); !strings.Contains(log.String(), want) {
			t.Errorf("log = %q, want %q", &log, want)
		}
	})
}

func TestDrainWaitsForSlowApplication(t *testing.T) {
	eachBacklog(t, relay.Config{}, func(t *testing.T, n *node, slow net.Conn) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if left := n.Drain(ctx); left != 1 {
			t.Errorf("Drain() before the application reads = %d, want 1", left)
		}
		drained := make(chan int, 1)
		go func() { drained <- n.Drain(within(t)) }()
		frames := proto.NewReader(slow, 0)
		for range backlogSize {
			if _, err := frames.Next(); err != nil {
				t.Fatal(err)
			}
		}
		if left := <-drained; left != 0 {
			t.Errorf("Drain() = %d, want 0", left)
		}
	})
}
