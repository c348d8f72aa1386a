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
	open    int // bubbles that run with one processor
	outside int // processors when the first of them began
)

// Test is synctest.Test. Under the race detector it takes all processors but one away while a bubble runs: all timers
// of a bubble share one context of the detector, and two goroutines that each find a timer's channel ready at one
// moment enter it both, which ends the program with "ThreadSanitizer: CHECK failed" (Go 1.26, golang/go#78156).
func Test(t *testing.T, story func(t *testing.T)) {
	t.Helper()
	if raceDetector {
		enter()
		defer leave()
	}
	synctest.Test(t, story)
}

func enter() {
	mu.Lock()
	defer mu.Unlock()
	if open++; open == 1 {
		outside = runtime.GOMAXPROCS(1)
	}
}

func leave() {
	mu.Lock()
	defer mu.Unlock()
	if open--; open == 0 {
		runtime.GOMAXPROCS(outside)
	}
}

// Wait is synctest.Wait: it returns once every other goroutine of the bubble waits for another of them or for time.
func Wait() { synctest.Wait() }
