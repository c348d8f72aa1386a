package rmr

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

func TestMessagesArriveInOrder(t *testing.T) {
	a, from := listening(t, Config{})
	b, to := listening(t, Config{})
	for i := range 200 {
		m := text(100, strconv.Itoa(i))
		m.SubID, m.MEID, m.Trace = 7, []byte("gnb_1"), []byte("trace")
		send(t, a, to, m)
	}
	for i := range 200 {
		r := receive(t, b)
		if string(r.Payload) != strconv.Itoa(i) || r.Type != 100 || r.SubID != 7 || string(r.MEID) != "gnb_1" || string(r.Trace) != "trace" {
			t.Fatalf("message %d: %+v, want the fields that were sent", i, r.Message)
		}
		if string(r.Src) != from || string(r.SrcIP) != from || r.IsCall() || r.CallID() != 0 {
			t.Fatalf("message %d from %q, %q, want a plain message from the sender's address", i, r.Src, r.SrcIP)
		}
	}
	// The last message is counted shortly after it is queued.
	eventually(t, "the stats show 200 received messages", func() bool { return b.Stats() == (Stats{Received: 200}) })
}

func TestConcurrentSendsShareOneConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, to := listening(t, Config{})
		a := newApp(t, Config{})
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { send(t, a, to, text(1, "x")) })
		}
		wg.Wait()
		for range 20 {
			receive(t, b)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.conns) != 1 {
			t.Errorf("connections = %d, want 1", len(a.conns))
		}
	})
}

func TestLargeMessagesPassUpToTheLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _ := listening(t, Config{})
		b, to := listening(t, Config{})
		large := bytes.Repeat([]byte("0123456789abcdef"), 8<<20/16)
		send(t, a, to, proto.Message{Type: 1, Payload: large})
		r := receive(t, b)
		if !bytes.Equal(r.Payload, large) {
			t.Errorf("the received payload of %d bytes differs", len(r.Payload))
		}
		if err := b.Reply(timeoutContext(t, 10*time.Second), r, 2, r.Payload); err != nil {
			t.Fatal(err)
		}
		if got := receive(t, a); !bytes.Equal(got.Payload, large) {
			t.Errorf("the returned payload of %d bytes differs", len(got.Payload))
		}
		var size *proto.SizeError
		if err := a.Send(t.Context(), to, proto.Message{Payload: make([]byte, proto.DefaultLimit)}); !errors.As(err, &size) {
			t.Errorf("Send over the limit = %v, want SizeError", err)
		}
		send(t, a, to, text(3, "the connection still works"))
		receive(t, b)
	})
}

// The response goes to the caller's listener, or uses the same connection if that is missing or unreachable.
func TestCallGetsItsResponseWithOrWithoutListener(t *testing.T) {
	for name, cfg := range map[string]Config{"with a listener": {}, "without": {}, "unreachable": {Source: "127.0.0.1:1"}} {
		memnet.Run(t, name, func(t *testing.T) {
			if name != "without" {
				cfg.Listener = memnet.Listen(t)
			}
			caller := newApp(t, cfg)
			b, to := listening(t, Config{})
			serve(t, b)
			var wg sync.WaitGroup
			for i := range 20 {
				wg.Go(func() {
					want := strconv.Itoa(i)
					r, err := caller.Call(timeoutContext(t, 10*time.Second), to, text(100, want))
					if err != nil || r.Type != 101 || string(r.Payload) != want+want || r.IsCall() {
						t.Errorf("call %d: %v, %v, want a reply of type 101 with the payload doubled", i, r, err)
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestCallReturnsOnTimeoutOrClose(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newApp(t, Config{})
		b, to := listening(t, Config{})
		send(t, a, to, text(1, "connect before the timed call"))
		receive(t, b)
		began := time.Now()
		_, err := a.Call(t.Context(), to, text(100, "?")) // b does not reply in time
		if took := time.Since(began); took != time.Second {
			t.Errorf("the call ended after %v, want 1s", took)
		}
		var silent *NoAnswer
		if !errors.As(err, &silent) || silent.Endpoint != to || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Call = %v, want NoAnswer", err)
		}
		r := receive(t, b)
		if !r.IsCall() || r.CallID() != 2 {
			t.Errorf("request: %+v, want a call with id 2", r.Message)
		}
		if err := b.Reply(t.Context(), r, 101, []byte("late")); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the late answer is dropped and counted", func() bool { return a.Stats().Late == 1 })
		a.mu.Lock()
		if len(a.calls) != 0 {
			t.Errorf("waiting calls = %d, want 0", len(a.calls))
		}
		a.mu.Unlock()
		done := make(chan error)
		go func() { _, err := a.Call(timeoutContext(t, 20*time.Second), to, text(100, "?")); done <- err }()
		receive(t, b)
		a.Close()
		if err := <-done; !errors.Is(err, ErrClosed) {
			t.Errorf("Call during Close = %v, want ErrClosed", err)
		}
	})
}

func TestReplyKeepsIDsAndReplacesSource(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _ := listening(t, Config{})
		b, to := listening(t, Config{Source: "app1:4560"})
		m := text(100, "ping")
		m.SubID, m.MEID = 9, []byte("gnb_1")
		copy(m.XID[:], bytes.Repeat([]byte{0xff}, 32))
		send(t, a, to, m)
		if err := b.Reply(t.Context(), receive(t, b), 101, []byte("pong")); err != nil {
			t.Fatal(err)
		}
		got := receive(t, a)
		if got.Type != 101 || got.SubID != 9 || string(got.MEID) != "gnb_1" || got.XID != m.XID || string(got.Src) != "app1:4560" || string(got.SrcIP) != to {
			t.Errorf("reply = %+v, want type 101, the request's ids and the replier's source", got.Message)
		}
	})
}

func TestSendToInvalidEndpointFails(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newApp(t, Config{})
		l := memnet.Listen(t)
		gone := l.Addr().String()
		l.Close()
		for _, to := range []string{gone, "nonsense", "", "127.0.0.1:nonsense"} {
			var out *Unreachable
			if err := a.Send(t.Context(), to, text(1, "")); !errors.As(err, &out) || out.Endpoint != to {
				t.Errorf("Send to %q = %v, want Unreachable", to, err)
			}
		}
		a.mu.Lock()
		if len(a.peers) != 0 {
			t.Errorf("peers = %d, want 0", len(a.peers))
		}
		a.mu.Unlock()
		a.Close()
		if err := a.Send(t.Context(), gone, text(1, "")); !errors.Is(err, ErrClosed) {
			t.Errorf("error after Close = %v, want ErrClosed", err)
		}
		if _, err := a.Receive(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("error after Close = %v, want ErrClosed", err)
		}
	})
}

func TestSendRedialsRestartedEndpoint(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newApp(t, Config{})
		b, to := listening(t, Config{})
		send(t, a, to, text(1, "one"))
		receive(t, b)
		b.Close()
		eventually(t, "the connection is forgotten", func() bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			return len(a.conns) == 0 && len(a.peers) == 0
		})
		l := memnet.ListenAt(t, to)
		again := newApp(t, Config{Listener: l})
		send(t, a, to, text(1, "two"))
		if r := receive(t, again); string(r.Payload) != "two" {
			t.Errorf("payload = %q, want \"two\"", r.Payload)
		}
	})
}

func TestSendRetriesOnBrokenConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newApp(t, Config{})
		b, to := listening(t, Config{})
		for range 20 {
			send(t, a, to, text(1, "one"))
			receive(t, b)
			c, _, err := a.connTo(t.Context(), to)
			if err != nil {
				t.Fatal(err)
			}
			_ = c.nc.(*memnet.Conn).CloseWrite()
			send(t, a, to, text(1, "two"))
			receive(t, b)
		}
	})
}

func TestFullQueueDropsNewestMessages(t *testing.T) {
	for name, cfg := range map[string]Config{"messages": {Queue: 4}, "bytes": {QueueBytes: 4 * 344}} {
		memnet.Run(t, name, func(t *testing.T) {
			a := newApp(t, Config{})
			b, to := listening(t, cfg)
			for i := range 10 {
				send(t, a, to, text(1, "message-0"+strconv.Itoa(i)))
			}
			eventually(t, "all arrived", func() bool { s := b.Stats(); return s.Received+s.Dropped == 10 })
			if got := b.Stats(); got.Received != 4 || got.Dropped != 6 {
				t.Fatalf("stats = %+v, want 4 received and 6 dropped", got)
			}
			for i := range 4 {
				if r := receive(t, b); string(r.Payload) != "message-0"+strconv.Itoa(i) {
					t.Errorf("message %d has the unexpected payload %q", i, r.Payload)
				}
			}
			send(t, a, to, text(1, "room again"))
			receive(t, b)
		})
	}
}
