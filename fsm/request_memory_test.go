package fsm

import (
	"encoding/binary"
	"runtime"
	"testing"
)

func TestFullRequestLogKeepsItsSize(t *testing.T) {
	log, n := newRequestLog(), uint64(0)
	heapAfter := func(requests int) int64 {
		for range requests {
			n++
			var id RequestID
			binary.BigEndian.PutUint64(id[:], n)
			log.remember(id, keptResult{Result: Result{Index: n}})
		}
		runtime.GC()
		runtime.GC() // the first leaves what other tests have pooled
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	full := heapAfter(2 * maxRequests)
	if grown := heapAfter(30*maxRequests) - full; grown > 1<<20 {
		t.Errorf("the heap has grown by %d bytes", grown)
	}
	if len(log.results) != maxRequests || log.floor != n-uint64(maxRequests) {
		t.Errorf("%d results above index %d after %d requests", len(log.results), log.floor, n)
	}
}
