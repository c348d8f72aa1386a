package rmr

import (
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"time"

	"floe/scripts/floetest/frames"
	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

// hello returns a 345-byte frame.
func hello(t testing.TB) []byte { return frame(t, text(100, "hello-world")) }

// Byte positions in a frame.
const (
	lengthAt  = 0
	plenAt    = 50 + 4
	len0At    = 50 + 196
	len2At    = 50 + 204
	versionAt = 50 + 8
)

// unmarked returns a frame as releases before 3.7.1 send it: one length and no '$'.
func unmarked(t testing.TB) []byte {
	b := frame(t, text(100, "hello-world"))
	clear(b[4:9])
	return b
}

// bothLengths returns a frame with n in both length fields.
func bothLengths(t testing.TB, n uint32) []byte {
	b := frames.PatchRMR(hello(t), lengthAt, n)
	binary.BigEndian.PutUint32(b[4:], n)
	return b
}

// These frames make the library crash, hang, leak memory contents or deliver a negative length.
func TestMalformedFrameClosesOnlyItsConnection(t *testing.T) {
	tests := []struct {
		name    string
		bytes   []byte
		refused bool
	}{
		{"header length near 2^32", frames.PatchRMR(hello(t), len0At, 0xffffffff-100), true},
		{"header length under 280", frames.PatchRMR(hello(t), len0At, 200), true},
		{"frame of 2 GiB", bothLengths(t, 0x7fffffff), true},
		{"frame of no length", bothLengths(t, 0), true},
		{"negative frame length", bothLengths(t, 0xffffff00), true},
		{"payload longer than the frame", frames.PatchRMR(hello(t), plenAt, 1000), true},
		{"negative payload", frames.PatchRMR(hello(t), plenAt, 0xfffffff0), true},
		{"something else", []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), true},
		{"no data 1", frames.PatchRMR(hello(t), len2At, 0), false},
		{"old framing without a mark", unmarked(t), false},
		{"unknown version", frames.PatchRMR(hello(t), versionAt, 99), false},
		{"a table at the wrong port", frame(t, text(proto.TypeTable, "newrt\n")), false},
		{"a table request", frame(t, text(proto.TypeRequest, "x")), false},
		{"an acknowledgement", frame(t, text(proto.TypeAck, "x")), false},
		{"a message without payload", frame(t, text(0, "")), false},
	}
	b, to := listening(t, Config{})
	a := newApp(t, Config{})
	var refused uint64
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			nc := dialRaw(t, to)
			write(t, nc, tt.bytes)
			if tt.refused {
				refused++
				frames.ExpectClosed(t, nc)
			} else {
				receive(t, b)
			}
			send(t, a, to, text(7, "still there"))
			if r := receive(t, b); string(r.Payload) != "still there" {
				t.Errorf("payload = %q, want \"still there\"", r.Payload)
			}
			if got := b.Stats().Refused; got != refused {
				t.Errorf("%d refused, want %d", got, refused)
			}
		})
	}
}

func TestStalledFrameTimesOutButIdleConnectionDoesNot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, to := listening(t, Config{})
		whole := frame(t, text(100, "hello"))
		silent, stalled := dialRaw(t, to), dialRaw(t, to)
		write(t, silent, whole)
		receive(t, b)
		write(t, stalled, whole[:100])
		began := time.Now()
		frames.ExpectClosed(t, stalled)
		if took := time.Since(began); took != 30*time.Second {
			t.Errorf("the stalled connection was closed after %v, want 30s", took)
		}
		write(t, silent, whole)
		receive(t, b)
		eventually(t, "two are counted, and one refused", func() bool { return b.Stats() == (Stats{Received: 2, Refused: 1}) })
	})
}

func TestSlowPeerDoesNotDelayOthers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, to := listening(t, Config{})
		a := newApp(t, Config{})
		slow := dialRaw(t, to)
		for _, one := range frame(t, text(100, "slow")) {
			write(t, slow, []byte{one})
		}
		receive(t, b)
		write(t, slow, frame(t, text(100, "slow"))[:20])
		send(t, a, to, text(1, "fast"))
		if r := receive(t, b); string(r.Payload) != "fast" {
			t.Errorf("payload = %q, want \"fast\"", r.Payload)
		}
	})
}

func TestSendToNonReadingPeerTimesOut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		l := memnet.Listen(t)
		a := newApp(t, Config{Timeout: 2 * time.Second})
		b, to := listening(t, Config{})
		stuck := l.Addr().String()
		for name, ctx := range map[string]time.Duration{"timeout": 10 * time.Second, "context": 30 * time.Millisecond} {
			began := time.Now()
			err := a.Send(timeoutContext(t, ctx), stuck, proto.Message{Payload: make([]byte, memnet.BufferSize)})
			var out *Unreachable
			if took, want := time.Since(began), min(ctx, a.cfg.Timeout); !errors.As(err, &out) || took != want {
				t.Errorf("%s: got %v after %v, want Unreachable after %v", name, err, took, want)
			}
		}
		send(t, a, to, text(1, "others"))
		receive(t, b)
	})
}

func TestConnectionsOverTheLimitAreClosed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, to := listening(t, Config{Conns: 2})
		first, second := dialRaw(t, to), dialRaw(t, to)
		write(t, first, frame(t, text(1, "")))
		write(t, second, frame(t, text(1, "")))
		receive(t, b)
		receive(t, b)
		if _, err := dialRaw(t, to).Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("third: %v, want EOF", err)
		}
		first.Close()
		eventually(t, "one connection is left", func() bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			return b.gate.Stats().Open == 1
		})
		write(t, dialRaw(t, to), frame(t, text(1, "")))
		receive(t, b)
	})
}

func TestReplyFallsBackToSourceAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, to := listening(t, Config{})
		third, other := listening(t, Config{})
		nc := dialRaw(t, to)
		m := text(1, "?")
		m.SrcIP = []byte(other)
		write(t, nc, frame(t, m))
		r := receive(t, b)
		nc.Close()
		eventually(t, "the connection is gone", func() bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			return len(b.conns) == 0
		})
		if err := b.Reply(t.Context(), r, 2, []byte("!")); err != nil {
			t.Fatal(err)
		}
		if got := receive(t, third); string(got.Payload) != "!" {
			t.Errorf("payload = %q, want \"!\"", got.Payload)
		}
		r.SrcIP = nil
		var out *Unreachable
		if err := b.Reply(t.Context(), r, 2, nil); !errors.As(err, &out) {
			t.Errorf("Reply without any path = %v, want Unreachable", err)
		}
	})
}
