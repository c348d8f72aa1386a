package native

import (
	"context"
	"sync/atomic"
	"testing"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// gatedStream reports that writes will not block while open is true.
type gatedStream struct {
	*stream
	open bool
}

func (s *gatedStream) TakesAtOnce(int) bool { return s.open }

func TestPublisherWritesOnlyWhatCannotBlock(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		near, far := newStreams()
		stream, missed := &gatedStream{stream: near, open: true}, new(atomic.Uint64)
		s := &sender{stream: stream, queue: newAlone(Config{}).newQueue(delivery.Owner{}, missed)}
		publish := func(payloads ...string) {
			var b delivery.Burst
			for _, p := range payloads {
				bundle := envelope{}.bundle([]Msg{{Data: []byte(p)}})
				s.put(item{1, bundle}, 0, &b)
				bundle.Release()
			}
			b.Flush()
		}
		expect := func(want string) {
			t.Helper()
			got := ""
			for len(far.in) > 0 {
				frame := <-far.in
				got += string(frame[len(frame)-1:])
			}
			if got != want {
				t.Errorf("written: %q, want %q", got, want)
			}
		}
		publish("a") // the sender's goroutine is not running yet
		if expect("a"); s.queue.unsent() != 0 {
			t.Error("a written message counts as unsent")
		}
		stream.open = false
		publish("b")
		publish("c", "d")
		expect("")

		ctx, stop := context.WithCancel(t.Context())
		go s.write(ctx)
		virtual.Wait()
		expect("bcd")
		publish("e")
		virtual.Wait()
		expect("e")

		stop()
		virtual.Wait()
		stream.open = true
		publish("f")
		s.queue.close()
		if expect(""); missed.Load() != 1 {
			t.Errorf("%d messages count as missed after the end, want 1", missed.Load())
		}
	})
}

func TestWakeLeavesOneMessageToTheSenderAndTheNextToThePublisher(t *testing.T) {
	near, far := newStreams()
	s := &sender{stream: &gatedStream{stream: near, open: true}, queue: newAlone(Config{}).newQueue(delivery.Owner{}, new(atomic.Uint64))}
	put := func(b *delivery.Burst) {
		bundle := envelope{}.bundle([]Msg{{Data: []byte("x")}})
		defer bundle.Release()
		s.put(item{1, bundle}, 0, b)
	}

	put(new(delivery.Burst))
	s.Wake()
	if len(s.queue.wake) != 1 || len(far.in) != 0 {
		t.Fatalf("%d wake-ups and %d frames, want only a wake-up", len(s.queue.wake), len(far.in))
	}
	<-s.queue.wake

	put(new(delivery.Burst))
	if len(s.queue.wake) != 0 {
		t.Error("the next message woke the sender instead of waiting for its burst")
	}
}
