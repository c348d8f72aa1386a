package wire

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/internal/tcpinfo"
)

// path models a network link by its rate in bytes per second and its idle round-trip time.
type path struct {
	rate int
	rtt  time.Duration
}

// drive simulates a saturating writer on the path for d. It returns the bytes delivered, and the longest queueing delay
// in the second half of the run.
func (p path) drive(w *window, begin time.Time, d time.Duration) (delivered int64, queue time.Duration) {
	return p.driveAssuming(p.rtt, w, begin, d)
}

// driveAssuming is like drive, but the kernel reports idle as the round-trip time.
func (p path) driveAssuming(idle time.Duration, w *window, begin time.Time, d time.Duration) (delivered int64, queue time.Duration) {
	const step = 100 * time.Microsecond
	type sent struct {
		total int64
		acked time.Time
	}
	var inFlight []sent
	acked, free := w.total, begin
	for now := begin; now.Before(begin.Add(d)); now = now.Add(step) {
		for len(inFlight) > 0 && !inFlight[0].acked.After(now) {
			acked, inFlight = inFlight[0].total, inFlight[1:]
		}
		for {
			n := min(w.available(int(w.total-acked), now, func() time.Duration { return idle }), 8<<10)
			if n == 0 || w.total-acked >= windowMax {
				break
			}
			w.sent(n, now)
			if free.Before(now) {
				free = now
			}
			free = free.Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
			inFlight = append(inFlight, sent{w.total, free.Add(p.rtt)})
		}
		if now.Sub(begin) > d/2 {
			queue = max(queue, free.Sub(now))
		}
	}
	return acked, queue
}

// On every path, the queue stays short and at least 80% of the bandwidth is used.
func TestWindowKeepsQueueShortAndPathBusy(t *testing.T) {
	for name, p := range map[string]path{
		"1 Mbit/s":                   {125_000, time.Millisecond},
		"10 Mbit/s":                  {1_250_000, time.Millisecond},
		"100 Mbit/s":                 {12_500_000, time.Millisecond},
		"1 Gbit/s":                   {125_000_000, 100 * time.Microsecond},
		"2 Mbit/s intercontinental":  {250_000, 200 * time.Millisecond},
		"10 Mbit/s intercontinental": {1_250_000, 150 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			const d = 20 * time.Second
			delivered, queue := p.drive(&window{}, time.Unix(0, 0), d)
			// The tolerance has two sources: the window grows by a quarter per round trip, and on a very slow link the
			// time to send the minimum window counts as path delay.
			if want := max(2*targetDelay, targetDelay+windowMin*time.Second/time.Duration(p.rate)) + p.rtt/4; queue > want {
				t.Errorf("queueing delay = %v, want %v at most", queue, want)
			}
			if got, want := int(delivered), p.rate*int(d/time.Second)*8/10; got < want {
				t.Errorf("%d bytes delivered, want %d", got, want)
			}
		})
	}
}

// Between nearby sites, the window opens within a fraction of a second, and does not overshoot on a slower link.
func TestWindowOpensQuicklyWithoutOvershoot(t *testing.T) {
	fast := path{125_000_000, 20 * time.Millisecond}
	if delivered, _ := fast.drive(&window{}, time.Unix(0, 0), time.Second/2); delivered < int64(fast.rate)/4 {
		t.Errorf("%d bytes delivered in the first half second, want half of the path's capacity", delivered)
	}
	for _, rtt := range []time.Duration{10 * time.Millisecond, 20 * time.Millisecond, 40 * time.Millisecond} {
		for rate := 1_000_000; rate < 50_000_000; rate *= 2 {
			// drive reports the queue in the second half of a run, so these runs cover the entire start.
			for d := 100 * time.Millisecond; d < 2*time.Second; d *= 2 {
				if _, queue := (path{rate, rtt}).drive(&window{}, time.Unix(0, 0), d); queue > targetDelay*4/3 {
					t.Errorf("%d bytes a second at a round trip of %v: a queue of %v within %v", rate, rtt, queue, d)
				}
			}
		}
	}
}

// The window shrinks soon after the path slows down, and grows soon after it speeds up.
func TestWindowAdaptsToBandwidthChanges(t *testing.T) {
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

func TestFrameLargerThanWindowArrivesIntact(t *testing.T) {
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
		t.Error("the received frame differs from the one sent")
	}
	s.Abort()
}

func TestWindowAdaptsToLongerRoundTrip(t *testing.T) {
	for _, p := range []path{{250_000, 200 * time.Millisecond}, {1_250_000, 60 * time.Millisecond}, {125_000, time.Millisecond}} {
		delivered, queue := p.driveAssuming(time.Millisecond, &window{}, time.Unix(0, 0), 20*time.Second)
		if want := int64(p.rate) * 16; delivered < want || queue > 3*targetDelay {
			t.Errorf("%+v: %d bytes delivered, want %d; the queue is %v long", p, delivered, want, queue)
		}
	}
}

// A writer that the window does not limit sees acknowledgements only when it writes, so it knows their times only
// roughly. A round-trip time learned from those would be too short, and keep the window at its minimum.
func TestWindowGrowsOnALongPathAfterSparseWrites(t *testing.T) {
	const size, kernelRTT = 200, time.Millisecond
	long := path{500_000, 100 * time.Millisecond}
	for _, sparseRTT := range []time.Duration{long.rtt, kernelRTT} {
		for interval := 5 * time.Millisecond; interval < long.rtt; interval += 10 * time.Millisecond {
			w, now := &window{}, time.Unix(0, 0)
			if sparseRTT != long.rtt { // the path was long, and is short for a while
				w.delay.rtt = long.rtt
			}
			for i := range 100 {
				w.available(size*min(i, int(sparseRTT/interval)), now, func() time.Duration { return kernelRTT })
				w.sent(size, now)
				now = now.Add(interval)
			}
			before := w.total
			acked, _ := long.driveAssuming(kernelRTT, w, now, 10*time.Second)
			if got, want := acked-before, int64(long.rate)*7; got < want {
				t.Errorf("writes %v apart at a round trip of %v: %d bytes in the next 10 s, want at least %d",
					interval, sparseRTT, got, want)
			}
		}
	}
}

// A frame that TakesAtOnce admits never blocks, even if the peer has stopped reading.
func TestTakesAtOnceAdmitsOnlyNonBlockingWrites(t *testing.T) {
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

func TestWindowTakesAtOnceOnlyWithFreeSpace(t *testing.T) {
	now := time.Unix(0, 0)
	for _, rtt := range []time.Duration{time.Millisecond, 300 * time.Millisecond} {
		w := window{size: windowMin, full: now, rtt: rtt}
		unacked := 0
		for ; w.takesAtOnce(unacked, 800); unacked += 800 {
			if space := w.available(unacked, now, func() time.Duration { return rtt }); space < 800 {
				t.Fatalf("%s: %d bytes available with %d unacknowledged", rtt, space, unacked)
			}
			w.sent(800, now)
		}
		if want := map[bool]int{true: 1600, false: 800}[rtt < targetDelay/2]; unacked != want {
			t.Errorf("%s: took %d bytes at once, want %d", rtt, unacked, want)
		}
	}
}

// stalledSocket acknowledges nothing, and its connection ends at the given time.
type stalledSocket struct{ ends time.Time }

func (stalledSocket) Unacked() (int, error) { return windowMax, nil }

func (s stalledSocket) Info() (tcpinfo.Info, error) {
	return tcpinfo.Info{Ended: !time.Now().Before(s.ends)}, nil
}

func TestWriterWaitsForAFullWindowUntilItsConnectionEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		start := time.Now()
		w := &windowed{kernel: stalledSocket{ends: start.Add(time.Second)}}
		w.storeDeadline(start.Add(DefaultSendTimeout))

		w.await()

		if waited := time.Since(start); waited < time.Second || waited > time.Second+pollMax {
			t.Errorf("waited %v for a connection that ended after 1s", waited)
		}
	})
}
