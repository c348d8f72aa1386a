// Package virtual runs tests in virtual time, and keeps their files in memory. Only tests import it.
package virtual

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

var (
	mu      sync.Mutex
	open    int // number of running bubbles
	outside int // GOMAXPROCS before the first bubble started
)

// Test is like synctest.Test. Under the race detector it sets GOMAXPROCS to 1 while a bubble runs, to work around
// golang/go#78156 (Go 1.26). All timers of a bubble share one detector context. If two goroutines find a timer channel
// ready at the same moment, both enter that context, and the program crashes with "ThreadSanitizer: CHECK failed".
func Test(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if raceDetector {
		enter()
		defer leave()
	}
	synctest.Test(t, test)
}

func enter() {
	mu.Lock()
	defer mu.Unlock()
	open++
	if open == 1 {
		outside = runtime.GOMAXPROCS(1)
	}
}

func leave() {
	mu.Lock()
	defer mu.Unlock()
	open--
	if open == 0 {
		runtime.GOMAXPROCS(outside)
	}
}

// Wait calls synctest.Wait, which returns once every other goroutine in the bubble is durably blocked.
func Wait() { synctest.Wait() }
