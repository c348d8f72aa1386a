package delivery

import (
	"fmt"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/topics"
	"floe/transport/ice/proto"
)

// promptSender delivers at the end of the publisher's burst, unless it is stalled.
type promptSender struct {
	noSender
	r       *Receiver
	stalled bool
	events  []*Event
}

func (*promptSender) FlushDelay() time.Duration { return 0 }

func (s *promptSender) Ready(b *Burst) {
	if !s.stalled {
		b.Later(s)
	}
}

func (s *promptSender) Wake() { s.Flush() }

func (s *promptSender) Flush() {
	for more := true; more; more = !s.r.Rest() {
		s.events = s.r.Take(s.events[:0], 256, 32<<10)
		s.r.Done(len(s.events))
	}
}

type promptOpener struct{ Opener }

func (promptOpener) Subscriber(r *Receiver, _ *topics.Topic, s *topics.Subscription) Sender {
	return &promptSender{r: r, stalled: s.Setting("stalled") == "true"}
}

// reportCPU reports the CPU time of all goroutines until its result is called.
func reportCPU(b *testing.B) func() {
	used := func() int64 {
		var u syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return u.Utime.Nano() + u.Stime.Nano()
	}
	before := used()
	return func() { b.ReportMetric(float64(used()-before)/float64(b.N), "cpu-ns/op") }
}

func BenchmarkFanOut(b *testing.B) {
	for _, c := range []struct{ healthy, stalled, burst int }{{1, 0, 1}, {1, 0, 32}, {8, 0, 1}, {8, 0, 32}, {1, 1, 32}, {1, 1000, 32}, {1, 9000, 32}} {
		b.Run(fmt.Sprintf("healthy=%d/stalled=%d/burst=%d", c.healthy, c.stalled, c.burst), func(b *testing.B) {
			g := retryForeverGroup()
			for i := range c.healthy + c.stalled {
				g.subscribe("a", strconv.Itoa(i), topics.Setting{Key: "stalled", Value: fmt.Sprint(i >= c.healthy)})
			}
			budget := NewBudget(BudgetConfig{SpoolDir: b.TempDir(), SpoolBytes: 1 << 30, Sync: time.Second})
			defer budget.Close()
			topic := New(Config{Cluster: g, Opener: promptOpener{}, Budget: budget}).Topic("a")
			request, burst := &proto.Request{Tail: make([]byte, 256)}, new(Burst)
			topic.Alive()
			defer reportCPU(b)()
			for i := 1; b.Loop(); i++ {
				ev := BorrowEvent(request)
				topic.Publish(ev, burst)
				if ev.Release(); i%c.burst == 0 {
					burst.Flush()
				}
			}
		})
	}
}

// BenchmarkStreamQueue uses a queue as a NATS connection does.
func BenchmarkStreamQueue(b *testing.B) {
	q := NewBudget(BudgetConfig{}).NewQueue(Limits{}, Owner{Lock: new(sync.Mutex)})
	defer reportCPU(b)()
	for b.Loop() {
		ev := BorrowBundle(1, 100)
		q.OfferTagged(ev, 0, 1)
		ev.Release()
		if q.Counts().Queued < 32 && q.Bytes() > 0 {
			continue
		}
		for range 32 {
			q.TakeTagged()
		}
		q.Done(32)
	}
}
