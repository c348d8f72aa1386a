package rmr

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/transport/rmr/proto"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits how long a test waits for an expected event.
const patience = time.Minute

// listening returns an App that listens on a free port, and its endpoint.
func listening(t testing.TB, cfg Config) (*App, string) {
	t.Helper()
	l := memnet.Listen(t)
	cfg.Listener = l
	return newApp(t, cfg), l.Addr().String()
}

func newApp(t testing.TB, cfg Config) *App {
	if !memnet.Active(t) {
		cfg.Timeout = patience // a stalled machine must not trigger it
	}
	a := New(cfg)
	if memnet.Active(t) {
		a.dialContext = memnet.For(t).DialContext
	}
	t.Cleanup(a.Close)
	return a
}

func timeoutContext(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func receive(t testing.TB, a *App) *Received {
	t.Helper()
	r, err := a.Receive(timeoutContext(t, patience))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func send(t testing.TB, a *App, to string, m proto.Message) {
	t.Helper()
	if err := a.Send(timeoutContext(t, patience), to, m); err != nil {
		t.Fatal(err)
	}
}

func text(mtype int32, payload string) proto.Message {
	return proto.Message{Type: mtype, SubID: proto.NoSubID, Payload: []byte(payload)}
}

// serve replies to every message with its type plus one and its payload twice.
func serve(t testing.TB, a *App) {
	done := make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(done)
		for {
			r, err := a.Receive(ctx)
			if err != nil {
				return
			}
			if err := a.Reply(ctx, r, r.Type+1, append(r.Payload, r.Payload...)); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
}

var eventually = poll.Until

var dialRaw = memnet.Dial

func write(t testing.TB, nc net.Conn, b []byte) {
	t.Helper()
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

func frame(t testing.TB, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Append(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
