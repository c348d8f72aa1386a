package manager

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// A goroutine that becomes ready after a crowd must not have to wait for the work of that crowd.
func TestTurnstileLetsOtherGoroutinesOvertakeACrowd(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const crowd = 5000
	turns := make(turnstile, sessionsPerTurn)
	var passed atomic.Int32
	var all sync.WaitGroup
	for range crowd {
		all.Go(func() { turns.pass(); passed.Add(1) })
	}
	for ahead := int32(0); ahead < crowd; {
		runtime.Gosched()
		now := passed.Load()
		if now-ahead > crowd/5 {
			t.Fatalf("%d of %d goroutines passed between two turns of another", now-ahead, crowd)
		}
		ahead = now
	}
	all.Wait()
}
