package delivery

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool"
	"floe/transport/delivery/internal/spool/crashfs"
)

const testMemory = 1 << 20

func openBudget(t *testing.T, c BudgetConfig) *Budget {
	t.Helper()
	if c.SpoolDir == "" {
		c.SpoolDir = filepath.Join(t.TempDir(), "spool")
	}
	return openBudgetOn(t, c, spool.Dir(c.SpoolDir))
}

func openBudgetOn(t *testing.T, c BudgetConfig, dir spool.FS) *Budget {
	t.Helper()
	c.Memory, c.Stall = cmp.Or(c.Memory, testMemory), cmp.Or(c.Stall, time.Minute)
	b := newBudget(c, dir)
	if err := b.Open(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

// reader owns a queue, and records the sequence numbers of the events that it takes.
type reader struct {
	sync.Mutex
	q    *Queue
	wake wake.Signal
	got  []int
}

func newReader(b *Budget, name string, l Limits) *reader {
	r := &reader{wake: wake.NewSignal()}
	r.q = b.NewQueue(l, Owner{Kind: "subscriber", Name: name, Lock: r, Changed: r.wake.Notify})
	return r
}

func numbered(n, size int) *Event {
	tail := make([]byte, size)
	binary.BigEndian.PutUint32(tail, uint32(n))
	return &Event{Tail: tail, Cost: int32(-n)}
}

func number(ev *Event) int { return int(binary.BigEndian.Uint32(ev.Tail)) }

func offer(b *Budget, ev *Event, to ...*reader) {
	for _, r := range to {
		r.Lock()
		r.q.OfferTagged(ev, b.Now(), uint64(number(ev)%3))
		r.Unlock()
	}
	b.Pace(ev, nil)
}

// take takes up to limit events, waiting for any that are in the spool.
func (r *reader) take(t *testing.T, limit int) {
	t.Helper()
	for limit > 0 {
		r.Lock()
		ev, tag := r.q.TakeTagged()
		if ev != nil {
			r.q.Done(1)
		}
		waiting := r.q.Waiting()
		r.Unlock()
		switch {
		case ev != nil:
			if n := number(ev); tag != uint64(n%3) || ev.Cost != int32(-n) {
				t.Fatalf("event %d has tag %d and cost %d", n, tag, ev.Cost)
			}
			r.got, limit = append(r.got, number(ev)), limit-1
		case waiting == 0:
			return
		default:
			select {
			case <-r.wake:
			case <-time.After(time.Minute):
				t.Fatal("spooled events were not read back")
			}
		}
	}
}

// drain takes everything, and checks the order and that each loss was counted.
func (r *reader) drain(t *testing.T) (lost int) {
	t.Helper()
	r.take(t, 1<<30)
	r.Lock()
	defer r.Unlock()
	c := r.q.Counts()
	if !slices.IsSorted(r.got) || len(slices.Compact(slices.Clone(r.got))) != len(r.got) {
		t.Errorf("%s got events twice or out of order", r.q.owner.Name)
	}
	if int(c.Offered-c.Lost()) != len(r.got) || c.Queued != 0 || r.q.Bytes() != 0 {
		t.Errorf("%s got %d events, counted %+v, and has %d bytes left", r.q.owner.Name, len(r.got), c, r.q.Bytes())
	}
	return int(c.Lost())
}

func spoolFiles(b *Budget) []string {
	files, _ := filepath.Glob(filepath.Join(b.config.SpoolDir, "*.events"))
	files = slices.DeleteFunc(files, func(path string) bool { return filepath.Base(path) == spareManifest })
	return files
}

func checkReleased(t *testing.T, b *Budget) {
	t.Helper()
	eventually(t, "memory and spool are free", func() bool {
		s := b.Stats()
		return s.Memory == 0 && s.Spool == 0 && len(spoolFiles(b)) == 0
	})
}

func checkProblem(t *testing.T, b *Budget, want string) {
	t.Helper()
	eventually(t, "a problem contains "+want, func() bool {
		lost := append(b.losses.describe("").Problems(), b.health.setAsideProblems()...)
		return strings.Contains(strings.Join(append(lost, b.health.problems()...), "\n"), want)
	})
}

// flood offers events of 1 KiB to stalled readers, beside one that keeps up.
func flood(t *testing.T, b *Budget, events int, stalled ...*reader) {
	t.Helper()
	healthy := newReader(b, "healthy", Limits{})
	all := append([]*reader{healthy}, stalled...)
	for i := range events {
		offer(b, numbered(i, 1024), all...)
		if used, limit := b.Memory(); used > limit*5/4 {
			t.Fatalf("%d bytes in memory, the limit is %d", used, limit)
		}
		healthy.Lock()
		if healthy.q.cursor.SpooledBytes() > 0 {
			t.Error("a receiver that keeps up has events on disk")
		}
		healthy.Unlock()
		if i%8 == 0 {
			healthy.take(t, 8)
		}
	}
	if lost := healthy.drain(t); lost > 0 {
		t.Errorf("a receiver that keeps up lost %d events", lost)
	}
}

func readers(b *Budget, n int) (all []*reader) {
	for range n {
		all = append(all, newReader(b, "stalled", Limits{}))
	}
	return all
}

func TestSharedEventCountsOnceInMemory(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		b := openBudget(t, BudgetConfig{SpoolBytes: 1 << 30})
		flood(t, b, 600, readers(b, 8)...)
		if _, err := os.Stat(b.config.SpoolDir); err == nil || b.Stats().Memory < 600<<10 {
			t.Errorf("600 KiB for 8 receivers should stay in memory: %+v", b.Stats())
		}
	})
}

func TestBacklogsOverflowToOneCopyOnDisk(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		many := 4 // one copy per receiver would not fit in the spool
		if needs.Soaking("long") {
			many = 40
		}
		for _, n := range []int{1, many} {
			b := openBudget(t, BudgetConfig{SpoolBytes: 6 << 20})
			stalled := readers(b, n)
			flood(t, b, 4096, stalled...)
			time.Sleep(time.Second)
			if s := b.Stats(); s.Spool < 3<<20 || len(s.Backlogs) != n || s.Backlogs[0].Events != 4096 || s.Backlogs[0].Age < time.Second {
				t.Errorf("%d receivers: %+v", n, s)
			}
			for _, r := range stalled {
				if lost := r.drain(t); lost > 0 {
					t.Fatalf("one of %d receivers lost %d events", n, lost)
				}
			}
			checkReleased(t, b)
		}
	})
}

func TestBudgetLosesNoEventsUnderRandomLoad(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		b := openBudget(t, BudgetConfig{SpoolBytes: 1 << 30})
		all := readers(b, 5)
		events := 8000
		if needs.Soaking("long") {
			events = 20_000
		}
		for i := range events {
			size := 4 + random.IntN(1000)
			if random.IntN(events/5) == 0 {
				size = 2 * testMemory
			}
			offer(b, numbered(i, size), all[random.IntN(3):]...)
			switch r := all[random.IntN(len(all))]; random.IntN(100) {
			case 0:
				r.take(t, random.IntN(500))
			case 1:
				r.Lock()
				r.q.Return(r.q.Take(nil, 100, 1<<15), 0)
				r.Unlock()
			}
		}
		for _, r := range all {
			if lost := r.drain(t); lost > 0 {
				t.Errorf("%d events lost", lost)
			}
		}
		checkReleased(t, b)
	})
}

func TestLargestBacklogDropsEventsWhenSpoolIsUnavailable(t *testing.T) {
	for name, test := range map[string]struct {
		config  BudgetConfig
		disk    func(t *testing.T) spool.FS
		kept    int
		problem string
	}{
		"off":     {kept: 700, problem: "the spool is off"},
		"full":    {config: BudgetConfig{SpoolBytes: 2 << 20}, kept: 2400, problem: "the spool are full"},
		"failing": {BudgetConfig{SpoolBytes: 1 << 30}, fileInPlaceOfDir, 700, "not a directory"},
		"hung":    {BudgetConfig{SpoolBytes: 1 << 30, Stall: 500 * time.Millisecond}, hungDisk, 700, "does not respond"},
	} {
		overflow := func(t *testing.T) {
			b := openBudget(t, test.config)
			if test.disk != nil {
				b = newBudget(b.config, test.disk(t))
				defer b.Close()
			}
			small, large := newReader(b, "small", Limits{}), readers(b, 2)
			for i := range 30 {
				offer(b, numbered(i, 1024), small)
			}
			flood(t, b, 6000, large...)
			if used := b.Stats().Spool; used > test.config.SpoolBytes {
				t.Errorf("the spool holds %d bytes", used)
			}
			for _, r := range large {
				if lost := r.drain(t); lost == 0 || len(r.got) < test.kept || r.got[0] != lost {
					t.Errorf("got %d events from number %d on, want the newest %d or more", len(r.got), r.got[0], test.kept)
				}
			}
			if lost := small.drain(t); lost > 0 {
				t.Errorf("the small backlog lost %d events", lost)
			}
			checkProblem(t, b, test.problem)
		}
		memnet.Run(t, name, overflow)
	}
}

// hungDisk blocks all writes until the test ends.
func hungDisk(t *testing.T) spool.FS {
	disk := crashfs.New()
	disk.On(crashfs.Write, func(string) error { <-t.Context().Done(); return nil })
	return disk
}

func fileInPlaceOfDir(t *testing.T) spool.FS {
	path := filepath.Join(t.TempDir(), "spool")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return spool.Dir(path)
}

func TestCorruptSpoolLosesOnlyWhatIsCorrupt(t *testing.T) {
	overwrite := func(at int64) func(string) error {
		return func(path string) error {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			if err == nil {
				defer f.Close()
				_, err = f.WriteAt([]byte{0xff}, at)
			}
			return err
		}
	}
	for name, test := range map[string]struct {
		damage func(path string) error
		lost   int // a segment holds 240 records of 1052 bytes
	}{
		"payload":   {overwrite(10*1052 + 500), 1},
		"length":    {overwrite(10*1052 + 7), 230},
		"truncated": {func(path string) error { return os.Truncate(path, 20*1052+9) }, 220},
		"deleted":   {os.Remove, 240},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			b := openBudget(t, BudgetConfig{SpoolBytes: 1 << 30})
			r := newReader(b, "stalled", Limits{})
			flood(t, b, 1500, r)
			path := spoolFiles(b)[0] // the second segment, as the name of the first sorts last
			if err := test.damage(path); err != nil {
				t.Fatal(err)
			}
			if lost := r.drain(t); lost != test.lost || b.Stats().SpoolErrors != 1 {
				t.Errorf("%d events lost, want %d; %+v", lost, test.lost, b.Stats())
			}
			checkProblem(t, b, path)
			checkReleased(t, b)
		})
	}
}

func TestLimitsCoverTheSpool(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, l := range []Limits{{Events: 2000}, {Bytes: 2000 * (1024 + eventOverhead)}} {
			b := openBudget(t, BudgetConfig{SpoolBytes: 1 << 30})
			r := newReader(b, "stalled", l)
			flood(t, b, 3010, r)
			if lost := r.drain(t); lost != 1010 || r.got[0] != 1010 {
				t.Errorf("%+v: %d lost, first is %d", l, lost, r.got[0])
			}
			checkReleased(t, b)
		}
	})
}

func TestEventsBeingSentLeaveMemoryForOthers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		b := openBudget(t, BudgetConfig{})
		for _, r := range readers(b, 3) {
			offer(b, numbered(0, testMemory), r)
			r.Lock()
			if len(r.q.Take(nil, 1, 0)) != 1 {
				t.Error("an event of the budget's size does not fit an empty queue")
			}
			r.Unlock()
		}
		r := newReader(b, "healthy", Limits{})
		for i := range 100 {
			offer(b, numbered(i, 1024), r)
		}
		virtual.Wait()
		if lost := r.drain(t); lost > 0 {
			t.Errorf("%d events lost", lost)
		}
	})
}

func TestSendWindowIsExemptFromQueueLimits(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for policy, want := range map[Policy][]int{DropOldest: {0, 7, 8, 9}, RemoveSubscriber: {0, 1, 2, 3}} {
			q := NewQueue(Limits{Events: 3, Policy: policy})
			q.window = 1
			for i := range 10 {
				q.Offer(numbered(i, 4), 0)
			}
			var got []int
			for _, ev := range q.Take(nil, 10, 100) {
				got = append(got, number(ev))
			}
			if !slices.Equal(got, want) {
				t.Errorf("policy %d: got %v, want %v", policy, got, want)
			}
		}
	})
}
