package wire

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"testing"
	"time"
)

// path is a link of so many bytes a second and a round trip time without
// queues.
type path struct {
	rate int
	rtt  time.Duration
}

// drive has a writer that always has more use a path for a while, and returns
// the bytes that came through and the longest queue of the last half, in time.
func (p path) drive(w *window, begin time.Time, d time.Duration) (through int64, queue time.Duration) {
	return p.driveAssuming(p.rtt, w, begin, d)
}

// driveAssuming is drive with the round trip time that the kernel reports.
func (p path) driveAssuming(idle time.Duration, w *window, begin time.Time, d time.Duration) (through int64, queue time.Duration) {
	const step = 100 * time.Microsecond
	type sent struct {
		total int64
		acked time.Time
	}
	var flying []sent
	acked, free := w.total, begin
	for now := begin; now.Before(begin.Add(d)); now = now.Add(step) {
		for len(flying) > 0 && !flying[0].acked.After(now) {
			acked, flying = flying[0].total, flying[1:]
		}
		for {
			n := min(w.room(int(w.total-acked), now, func() time.Duration { return idle }), 8<<10)
			if n == 0 || w.total-acked >= windowMax {
				break
			}
			w.sent(n, now)
			if free.Before(now) {
				free = now
			}
			free = free.Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
			flying = append(flying, sent{w.total, free.Add(p.rtt)})
		}
		if now.Sub(begin) > d/2 {
			queue = max(queue, free.Sub(now))
		}
	}
	return acked, queue
}

// The queue stays short whatever the path, and the path is used.
func TestWindow(t *testing.T) {
	for name, p := range map[string]path{
		"1 Mbit/s":                 {125_000, time.Millisecond},
		"10 Mbit/s":                {1_250_000, time.Millisecond},
		"100 Mbit/s":               {12_500_000, time.Millisecond},
		"1 Gbit/s":                 {125_000_000, 100 * time.Microsecond},
		"2 Mbit/s across the sea":  {250_000, 200 * time.Millisecond},
		"10 Mbit/s across the sea": {1_250_000, 150 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			const d = 20 * time.Second
			through, queue := p.drive(&window{}, time.Unix(0, 0), d)
			// The window grows by a quarter within a round trip, and the time that the smallest
			// one takes on a very slow link counts as part of the path.
			if want := max(2*queueing, queueing+windowMin*time.Second/time.Duration(p.rate)) + p.rtt/4; queue > want {
				t.Errorf("%v wait in the queue, want %v at most", queue, want)
			}
			if got, want := int(through), p.rate*int(d/time.Second)*8/10; got < want {
				t.Errorf("%d bytes came through, want %d", got, want)
			}
		})
	}
}

// A window that was large is small again soon after the path got slow, and
// large soon after it got fast.
func TestWindowFollowsThePath(t *testing.T) {
	fast, slow := path{125_000_000, time.Millisecond}, path{125_000, time.Millisecond}
	w, now := &window{}, time.Unix(0, 0)
	for _, step := range []struct {
		path path
		size int
	}{{fast, 128 << 10}, {slow, windowMin}, {fast, 128 << 10}} {
		w.total, w.probe = 0, 0
		step.path.drive(w, now, 2*time.Second)
		now = now.Add(2 * time.Second)
		if small := step.size == windowMin; small && w.size > step.size || !small && w.size < step.size {
			t.Errorf("window of %d bytes at %d bytes a second, want about %d", w.size, step.path.rate, step.size)
		}
	}
}

// A frame far over the window gets through whole.
func TestStreamWindow(t *testing.T) {
	server, caller := openPort(t, Config{}), openPort(t, Config{})
	got := make(chan []byte, 1)
	server.ServeStreams(func(_ context.Context, s *Stream) {
		b, _ := s.ReadFrame()
		got <- bytes.Clone(b)
		_, _ = s.ReadFrame()
	})
	s := openStream(t, caller.Client(), server)
	want := bytes.Repeat([]byte("floe"), 1<<20)
	if err := s.WriteFrame(want); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(<-got, want) {
		t.Error("the frame came changed")
	}
	s.Abort()
}

func TestWindowNoticesALongerPath(t *testing.T) {
	for _, p := range []path{{250_000, 200 * time.Millisecond}, {1_250_000, 60 * time.Millisecond}, {125_000, time.Millisecond}} {
		through, queue := p.driveAssuming(time.Millisecond, &window{}, time.Unix(0, 0), 20*time.Second)
		if want := int64(p.rate) * 16; through < want || queue > 3*queueing {
			t.Errorf("%+v: %d bytes came through, want %d; the queue is %v long", p, through, want, queue)
		}
	}
}

// What TakesAtOnce admits never waits, also when the peer has stopped reading.
func TestTakesAtOnce(t *testing.T) {
	server, caller := openPort(t, Config{}), openPort(t, Config{})
	done := make(chan struct{})
	server.ServeStreams(func(_ context.Context, s *Stream) {
		defer close(done)
		defer s.Abort()
		if small, large := s.TakesAtOnce(100), s.TakesAtOnce(windowMin); small != (runtime.GOOS == "linux") || large {
			t.Errorf("an idle stream takes a small frame: %t, a large one: %t", small, large)
		}
		frame := make([]byte, 800)
		for n := 0; s.TakesAtOnce(len(frame)); n++ {
			if err := errors.Join(s.WriteFrame(frame), s.Flush()); err != nil || n > 100_000 {
				t.Errorf("frame %d: %v", n, err)
				return
			}
		}
	})
	s := openStream(t, caller.Client(), server)
	defer s.Abort()
	<-done
}

func TestWindowTakesAtOnceOnlyWithRoom(t *testing.T) {
	now := time.Unix(0, 0)
	for _, rtt := range []time.Duration{time.Millisecond, 300 * time.Millisecond} {
		w := window{size: windowMin, full: now, rtt: rtt}
		waiting := 0
		for ; w.takesAtOnce(waiting, 800); waiting += 800 {
			if room := w.room(waiting, now, func() time.Duration { return rtt }); room < 800 {
				t.Fatalf("%s: room for %d bytes with %d unacknowledged", rtt, room, waiting)
			}
			w.sent(800, now)
		}
		if want := map[bool]int{true: 1600, false: 800}[rtt < queueing/2]; waiting != want {
			t.Errorf("%s: took %d bytes at once, want %d", rtt, waiting, want)
		}
	}
}
