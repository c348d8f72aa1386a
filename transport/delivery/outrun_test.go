package delivery

import (
	"bytes"
	"math"
	"strconv"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

// passiveOpener leaves it to the test to take the events of its subscribers.
type passiveOpener struct {
	Opener
	receivers []*Receiver
}

func (o *passiveOpener) Subscriber(r *Receiver, _ *topics.Topic, _ *topics.Subscription) Sender {
	o.receivers = append(o.receivers, r)
	return noSender{}
}

// The burst is 64 MiB at 1 GiB/s. A fast disk writes an eighth of that rate.
func TestOnlyAPublisherThatOutrunsAllSubscribersWaitsForAFastDisk(t *testing.T) {
	const events, size, stalled = 64, 1 << 20, math.MaxInt
	writesIn := func(d time.Duration) func(string) error {
		return func(string) error { time.Sleep(d); return nil }
	}
	fast := writesIn(4 * time.Millisecond)
	payload := bytes.Repeat([]byte{7}, size)
	for name, c := range map[string]struct {
		every    []int // for each subscriber, how many events are published while it takes one
		write    func(string) error
		datagram bool
		maxWait  time.Duration
		maxMiB   int64
	}{
		"all are outrun":          {every: []int{5, 6, stalled}, write: fast, maxWait: time.Second, maxMiB: 48},
		"one keeps up":            {every: []int{5, 1}, write: fast},
		"all are stalled":         {every: []int{stalled}, write: fast},
		"soon over":               {every: []int{2}, write: fast},
		"datagrams would be lost": {every: []int{5}, write: fast, datagram: true},
		"slow disk":               {every: []int{5}, write: writesIn(50 * time.Millisecond), maxWait: 100 * time.Millisecond},
		"failing disk":            {every: []int{5}, write: func(string) error { return syscall.EIO }},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				g, o, disk := newGroup(), &passiveOpener{}, crashfs.New()
				g.create("a")
				for i := range c.every {
					g.subscribe("a", strconv.Itoa(i))
				}
				budget := newBudget(BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 30, Sync: time.Second}, disk)
				if err := budget.Open(); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(budget.Close)
				disk.On(crashfs.Write, c.write)
				topic := start(t, Config{Cluster: g, Opener: o, Budget: budget}).Topic("a")
				burst := new(Burst)
				if c.datagram {
					burst = nil
				}
				got := make([]int32, len(c.every))
				take := func(i int) {
					for _, ev := range o.receivers[i].Take(nil, 1, size) {
						got[i]++
						if ev.Cost != got[i] {
							t.Fatalf("subscriber %d got event %d, want %d", i, ev.Cost, got[i])
						}
						o.receivers[i].Done(1)
					}
				}
				var waited time.Duration
				var peak int64
				for n := 1; n <= events; n++ {
					began := time.Now()
					topic.Publish(&Event{Tail: payload, Cost: int32(n)}, burst)
					waited += time.Since(began)
					time.Sleep(time.Millisecond)
					virtual.Wait()
					used, _ := budget.Memory()
					peak = max(peak, used>>20)
					for i, every := range c.every {
						if n%every == 0 {
							take(i)
						}
					}
				}
				if waited > c.maxWait || c.maxMiB > 0 && peak > c.maxMiB {
					t.Errorf("waited %v with up to %d MiB in memory, want at most %v and %d", waited, peak, c.maxWait, c.maxMiB)
				}
				disk.On(crashfs.Write, nil)
				eventually(t, "all events arrive", func() bool {
					take(0)
					return got[0] == events
				})
			})
		})
	}
}
