package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	// growthBatch is the least time for which an operation is repeated.
	growthBatch     = 15 * time.Millisecond
	growthLongBatch = 200 * time.Millisecond
	// growthPairs is the most pairs of batches for a row. After growthRowTime, it ends at the next odd number.
	growthPairs   = 5
	growthRowTime = 1500 * time.Millisecond
)

// growthCost is CPU time and allocated memory.
type growthCost struct{ ms, mb float64 }

// compareCosts alternates between two batches, so that both see the same machine, and reports on the second. It takes
// medians, because snapshots and other periodic work fall into some batches by chance.
func compareCosts(base, measured func() growthCost) sample {
	var ms, mb, baseMS, baseMB []float64
	for begin := time.Now(); len(ms)%2 == 0 || len(ms) < growthPairs && time.Since(begin) < growthRowTime; {
		a, b := base(), measured()
		baseMS, baseMB, ms, mb = append(baseMS, a.ms), append(baseMB, a.mb), append(ms, b.ms), append(mb, b.mb)
	}
	return sample{growthCPU: median(ms), growthCPUFactor: median(ms) / median(baseMS),
		growthMemory: median(mb), growthMemoryFactor: median(mb) / median(baseMB)}
}

// batch returns the mean cost of an operation over growthBatch, and over at least the given number of runs unless those
// take longer than growthLongBatch.
func (g *growthNode) batch(op growthOp, atLeast int) growthCost {
	var sum growthCost
	runs, begin := 0, time.Now()
	more := func() bool {
		took := time.Since(begin)
		return g.err == nil && (runs == 0 || took < growthBatch || runs < atLeast && took < growthLongBatch)
	}
	for more() {
		op.before.run(g)
		cost := g.costOf(func() {
			for again := true; again; again = op.repeats() && more() {
				g.turn, runs = g.turn+1, runs+1
				op.do(g)
			}
		})
		sum = growthCost{sum.ms + cost.ms, sum.mb + cost.mb}
		op.after.run(g)
	}
	return growthCost{sum.ms / float64(runs), sum.mb / float64(runs)}
}

// costOf returns what the node uses from one idle moment to the first after work. That includes deliveries and garbage
// collections that outlast a request.
func (g *growthNode) costOf(work func()) growthCost {
	if g.awaitIdle(); g.err != nil {
		return growthCost{}
	}
	process, start := g.fleet.servers[0], growthCost{mb: g.allocated()}
	start.ms = g.cpu()
	work()
	if g.awaitIdle(); g.fleet.servers[0] != process {
		start = growthCost{}
	}
	return growthCost{g.cpu() - start.ms, g.allocated() - start.mb}
}

// awaitIdle waits until no thread of the node is running or waiting for the disk, twice in a row.
func (g *growthNode) awaitIdle() {
	busy := func(path string) bool {
		stat, _ := os.ReadFile(path) // the thread may have ended
		return bytes.Contains(stat, []byte(") R ")) || bytes.Contains(stat, []byte(") D "))
	}
	for idle, begin := 0, time.Now(); g.err == nil && idle < 2; {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", g.fleet.pids()[0])) // the pattern is valid
		if idle++; slices.ContainsFunc(threads, busy) {
			idle, g.err = 0, sleep(g.ctx, time.Millisecond+time.Since(begin)/10)
		}
		if time.Since(begin) > scaleLimit {
			g.err = fmt.Errorf("the node is still busy after %v", scaleLimit)
		}
	}
}

// allocated returns the MB that the process has allocated since it started.
func (g *growthNode) allocated() float64 { return g.heapFigure("debug=1", "TotalAlloc") }

// liveHeap returns the MB that remain after a garbage collection.
func (g *growthNode) liveHeap() float64 { return g.heapFigure("debug=1&gc=1", "HeapAlloc") }

func (g *growthNode) heapFigure(query, name string) (mb float64) {
	_, rest, _ := bytes.Cut(g.call("GET /debug/pprof/heap?"+query, nil), []byte("# "+name+" = "))
	if g.err == nil {
		_, g.err = fmt.Sscan(string(rest), &mb)
	}
	return mb / 1e6
}

func (g *growthNode) cpu() float64 {
	if g.err != nil {
		return 0
	}
	used, err := g.fleet.cpu()
	g.err = err
	return milliseconds(used)
}
