package server

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/delivery"
)

const (
	// heapSlack is how much garbage may accumulate on a small heap before it is collected. Without it, a small node
	// that forwards events collects every few megabytes, which takes a third of its CPU time.
	heapSlack = 16 << 20
	// The node counts as quiet after quietFor without a GC cycle, if it allocated at most quietRate bytes per second.
	quietFor  = 2 * time.Second
	quietRate = 4 << 20
	// worthFreeing is how much the heap must have grown since memory was last returned to the OS before that is done
	// again. For a small heap, twice its live bytes are enough.
	worthFreeing = 32 << 20
	// smallBacklog is the size up to which the memory of backlogs is not worth waiting for.
	smallBacklog = 1 << 20
)

// pacer tunes GOGC so that a cycle runs once per heapSlack bytes or per doubling of the heap, whichever is larger. It
// also returns memory to the OS when the node goes quiet. The collector runs only when the heap grows, so the garbage
// of a large load, twice the live heap, would otherwise stay for minutes.
//
// While backlogs fill much of their budget, it collects more often, so that the process stays within 1.5 times the
// budget plus its size without backlogs.
type pacer struct {
	budget atomic.Pointer[delivery.Budget]

	mu        sync.Mutex
	timer     *time.Timer
	percent   int       // GOGC, as last set
	allocated uint64    // total bytes allocated when the timer was set
	kept      uint64    // heap size apart from backlogs, after memory was last returned to the OS
	base      uint64    // live bytes apart from backlogs; rises only while those are small
	used      [2]uint64 // bytes in backlogs after the last two cycles, the latest first
}

// processPacer is shared by all nodes of a process, like the collector itself. It follows the budget of the node that
// was started last.
var processPacer = sync.OnceValue(func() *pacer { return paceCollector(os.Getenv) })

// paceCollector starts the pacer, unless GOGC is set in the environment.
func paceCollector(environ func(string) string) *pacer {
	p := &pacer{}
	if environ("GOGC") == "" {
		p.cycle()
	}
	return p
}

// cycle adjusts GOGC to the live heap, and schedules itself to run again after the next GC cycle.
func (p *pacer) cycle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	live := readHeap().live
	percent := gcPercent(live)
	if b := p.budget.Load(); b != nil {
		used, limit := b.Memory()
		percent = min(percent, p.backlogPercent(live, uint64(used), uint64(limit)))
	} else {
		p.base = live
	}
	p.setPercent(percent)
	runtime.AddCleanup(new([16]byte), func(p *pacer) { p.cycle() }, p)
	p.watch()
}

func (p *pacer) setPercent(percent int) {
	p.percent = percent
	debug.SetGCPercent(percent)
}

// backlogPercent returns the highest GOGC that keeps the heap within 1.2 times the budget plus twice the other live
// data. The runtime's overhead adds up to 0.3 times the budget. The result is at least 10, which limits the collector's
// share of the CPU.
func (p *pacer) backlogPercent(live, used, limit uint64) int {
	// Events that have left the backlogs can still count as live: used is read after the collection, and a sync.Pool
	// keeps their buffers through the next one.
	recent := max(used, p.used[0], p.used[1])
	p.used = [2]uint64{used, p.used[0]}
	if rest := live - min(live, used); recent < limit/16 || rest < p.base {
		p.base = rest
	}
	p.base = max(p.base, live-min(live, 2*recent)) // what exceeds twice the backlog is growth of the state
	goal := limit + limit/5 + 2*p.base
	return max(10, int(100*goal/max(live, 1))-100)
}

// watch schedules a call of quiet. p.mu must be held.
func (p *pacer) watch() {
	p.allocated = readHeap().allocated
	if p.timer == nil {
		p.timer = time.AfterFunc(quietFor, p.quiet)
	} else {
		p.timer.Reset(quietFor)
	}
}

// quiet runs after quietFor without a GC cycle. If little was allocated, it lowers GOGC to 100 and, if worthwhile,
// returns memory to the OS. The next cycle raises GOGC again.
func (p *pacer) quiet() {
	p.mu.Lock()
	defer p.mu.Unlock()
	h := readHeap()
	if h.allocated-p.allocated > uint64(quietRate*quietFor.Seconds()) {
		p.watch()
		return
	}
	if p.percent > 100 {
		p.setPercent(100)
	}
	backlog := p.backlog()
	if p.isWorthFreeing(h, backlog) {
		runtime.GC() // a sync.Pool keeps its events through one cycle
		debug.FreeOSMemory()
		p.kept = readHeap().takenBeside(backlog)
	}
	if backlog > smallBacklog { // it may drain without a cycle
		p.watch()
	}
}

func (p *pacer) isWorthFreeing(h heap, backlog uint64) bool {
	needed := min(h.live, p.kept) // pooled events count as live
	return h.takenBeside(backlog) > p.kept+min(worthFreeing, 2*needed)
}

// backlog returns the bytes in backlogs.
func (p *pacer) backlog() uint64 {
	b := p.budget.Load()
	if b == nil {
		return 0
	}
	used, _ := b.Memory()
	return uint64(used)
}

// gcPercent returns the GOGC that allows heapSlack bytes of garbage for a live heap size, limited to between 100 and
// 400.
func gcPercent(live uint64) int {
	return int(min(max(100, 100*heapSlack/max(live, 1)), 400))
}

// heap holds heap sizes in bytes.
type heap struct {
	live      uint64 // survived the last cycle
	allocated uint64 // cumulative
	taken     uint64 // held from the OS: live and dead objects, and free space
}

func (h heap) takenBeside(backlog uint64) uint64 { return h.taken - min(h.taken, backlog) }

func readHeap() heap {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
	}
	metrics.Read(s)
	for _, m := range s {
		if m.Value.Kind() != metrics.KindUint64 {
			return heap{live: heapSlack} // a future Go lacks the metric: this yields the default GOGC
		}
	}
	taken := s[2].Value.Uint64() + s[3].Value.Uint64() + s[4].Value.Uint64()
	return heap{live: s[0].Value.Uint64(), allocated: s[1].Value.Uint64(), taken: taken}
}
