// Package virtual runs tests in virtual time, with connections that take part in it. Only tests import it.
package virtual

import (
	"os"
	"runtime"
	"sync"
	"syscall"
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

// TempInMemory wraps the tests of a package so that their temporary directories are in /dev/shm, where fsync costs
// nothing. If /dev/shm is missing or has less than 1 GiB free, as in most containers, they stay where they are.
type TempInMemory struct{ M *testing.M }

// Run runs the tests and returns their exit code.
func (m TempInMemory) Run() int {
	const shm = "/dev/shm"
	var fs syscall.Statfs_t
	if syscall.Statfs(shm, &fs) != nil || uint64(fs.Bavail)*uint64(fs.Bsize) < 1<<30 {
		return m.M.Run()
	}
	dir, err := os.MkdirTemp(shm, "floe-test")
	if err != nil {
		return m.M.Run()
	}
	defer os.RemoveAll(dir)
	os.Setenv("TMPDIR", dir)
	os.Setenv("GOTMPDIR", dir) // t.TempDir prefers it
	return m.M.Run()
}
