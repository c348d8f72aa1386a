package server

import (
	"runtime"
	"runtime/debug"
	"sync"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/transport/delivery"
)

func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{0: 400, 1 << 20: 400, 8 << 20: 200, 16 << 20: 100, 1 << 30: 100} {
		if got := gcPercent(live); got != want {
			t.Errorf("live heap of %d bytes: %d %%, want %d", live, got, want)
		}
	}
}

func TestBacklogPercentLimitsOnlyTheBacklog(t *testing.T) {
	const mib, limit = 1 << 20, 64 << 20
	p := &pacer{}
	p.backlogPercent(8*mib, 0, limit)
	if got := p.backlogPercent(72*mib, limit, limit); got > 30 {
		t.Errorf("GOGC with a full budget = %d, want at most 30", got)
	}
	for range 2 { // the events of the full budget may still be live
		if got := p.backlogPercent(500*mib, 8*mib, limit); got < 60 {
			t.Errorf("GOGC just after the backlog has left a grown state = %d, want at least 60", got)
		}
	}
	if got := p.backlogPercent(500*mib, 8*mib, limit); got < 100 {
		t.Errorf("GOGC with a small backlog and a grown state = %d, want at least 100", got)
	}
}

func TestPacerFollowsTheSizeOfTheState(t *testing.T) {
	const mib, limit = 1 << 20, 256 << 20
	var p pacer
	for _, step := range []struct{ live, used, want uint64 }{
		{60, 10, 50},   // beside a small backlog, the rest is the state
		{90, 10, 80},   // it grows
		{300, 200, 80}, // beside a large one, the rest includes that backlog's overhead
		{240, 200, 40}, // but it can shrink
	} {
		if p.backlogPercent(step.live*mib, step.used*mib, limit); p.base != step.want*mib {
			t.Errorf("%d MiB live, %d in backlogs: state = %d MiB, want %d", step.live, step.used, p.base/mib, step.want)
		}
	}
}

// When the backlogs move to disk at once, their events must not be taken for growth of the state.
func TestBacklogsThatHaveJustLeftDoNotRaiseTheHeapGoal(t *testing.T) {
	const mib, limit, base = 1 << 20, 256 << 20, 60 << 20
	var p pacer
	p.backlogPercent(base, 0, limit)
	p.backlogPercent(base+limit, limit, limit)
	for _, c := range []struct{ live, used uint64 }{{base + limit, 4 * mib}, {base + limit, 40 * mib}} {
		goal := c.live * uint64(100+p.backlogPercent(c.live, c.used, limit)) / 100
		if want := uint64(limit + limit/5 + 2*base); goal > want {
			t.Errorf("with %d MiB of backlogs, the heap may grow to %d MiB, want at most %d", c.used/mib, goal/mib, want/mib)
		}
	}
}

func TestCollectorIsPacedAgainAfterACycle(t *testing.T) {
	needs.Time(t)
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	paceCollector(func(string) string { return "" })
	for i := 0; ; i++ {
		debug.SetGCPercent(123)
		runtime.GC()
		if now := debug.SetGCPercent(123); now != 123 {
			return
		}
		if i == 1000 {
			t.Fatal("GOGC was not adjusted again after a cycle")
		}
		runtime.Gosched()
	}
}

func TestGOGCDisablesPacer(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(123))
	paceCollector(func(string) string { return "50" })
	if got := debug.SetGCPercent(123); got != 123 {
		t.Errorf("GOGC = %d, want it unchanged at 123", got)
	}
}

// After a large load, memory is returned to the OS once.
func TestQuietNodeReturnsMemoryToOS(t *testing.T) {
	needs.Time(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // prevent a collection during the test
	debug.FreeOSMemory()
	p := &pacer{allocated: readHeap().allocated}
	burst()
	before := readHeap()
	p.quiet()
	if p.kept != 0 || p.timer == nil {
		t.Fatal("memory was returned to the OS during heavy allocation")
	}
	p.timer.Stop()
	p.quiet()
	if after := readHeap(); p.kept == 0 || after.taken+worthFreeing > before.taken {
		t.Errorf("%d bytes of heap, %d before", after.taken, before.taken)
	}
	kept := p.kept
	p.quiet()
	if p.kept != kept {
		t.Error("memory was returned to the OS twice")
	}
}

func TestQuietNodeLowersGOGC(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for before, want := range map[int]int{400: 100, 30: 30} { // a low GOGC protects the backlog budget and must stay
		p := &pacer{allocated: readHeap().allocated, percent: before}
		p.quiet()
		if p.percent != want { // check the field: the pacers of other tests also set the runtime's value
			t.Errorf("GOGC went from %d to %d, want %d", before, p.percent, want)
		}
	}
}

// burst allocates twice worthFreeing of garbage.
func burst() {
	var all [][]byte
	for range 2 * worthFreeing / (1 << 20) {
		all = append(all, make([]byte, 1<<20))
	}
	runtime.KeepAlive(all)
}

// Delivered events wait in a pool, and nothing may allocate after them.
func TestMemoryOfADrainedBacklogIsReturned(t *testing.T) {
	needs.Time(t)
	const events, size = 48, 1 << 20
	budget := delivery.NewBudget(delivery.BudgetConfig{})
	defer budget.Close()
	queue := budget.NewQueue(delivery.Limits{}, delivery.Owner{Lock: new(sync.Mutex), Changed: func() {}})
	for range events {
		ev := delivery.BorrowBundle(1, size)
		queue.OfferTagged(ev, budget.Now(), 0)
		ev.Release()
	}
	p := &pacer{allocated: readHeap().allocated}
	p.budget.Store(budget)
	p.quiet()
	if p.timer == nil {
		t.Fatal("the pacer does not wait for the backlog to drain")
	}
	p.timer.Stop()
	before := readHeap()
	queue.Done(len(queue.Take(nil, events, events*size)))
	p.quiet()
	if after := readHeap(); after.taken+events*size/2 > before.taken {
		t.Errorf("%d bytes of heap, and %d with the backlog", after.taken, before.taken)
	}
}

func TestWhichGrowthIsWorthFreeing(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		kept, live, taken, backlog uint64
		want                       bool
	}{
		"garbage of an idle node": {kept: 4, live: 3, taken: 9},
		"pooled events":           {kept: 4, live: 30, taken: 32, want: true},
		"a backlog":               {kept: 4, live: 30, taken: 32, backlog: 26},
		"little of a large heap":  {kept: 500, live: 500, taken: 530},
		"more of a large heap":    {kept: 500, live: 500, taken: 540, want: true},
	} {
		p := pacer{kept: c.kept * mib}
		if got := p.isWorthFreeing(heap{live: c.live * mib, taken: c.taken * mib}, c.backlog*mib); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
