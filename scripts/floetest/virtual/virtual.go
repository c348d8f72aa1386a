// Package virtual runs tests in virtual time, and keeps their files in memory. Only tests import it.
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
	open    int // number of running bubbles
	outside int // GOMAXPROCS before the first bubble started
)

// Test is like synctest.Test. Under the race detector it sets GOMAXPROCS to 1 while a bubble runs, to work around
// golang/go#78156 (Go 1.26). All timers of a bubble share one detector context. If two goroutines find a timer channel
// ready at the same moment, both enter that context, and the program crashes with "ThreadSanitizer: CHECK failed".
func Test(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if RaceDetector {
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

// TempInMemory wraps the tests of a package so that their temporary directories are in /dev/shm, where fsync costs
// nothing and a busy disk causes no election. They stay where they are if /dev/shm is missing, cannot hold programs or
// has less than 2 GiB free, as in most containers.
type TempInMemory struct{ M *testing.M }

// Run runs the tests and returns their exit code.
func (m TempInMemory) Run() int {
	const shm, noExec = "/dev/shm", 8 // ST_NOEXEC
	var fs syscall.Statfs_t
	if syscall.Statfs(shm, &fs) != nil || uint64(fs.Bavail)*uint64(fs.Bsize) < 2<<30 || fs.Flags&noExec != 0 {
		return m.M.Run()
	}
	dir, err := os.MkdirTemp(shm, "floe-test")
	if err != nil {
		return m.M.Run()
	}
	defer os.RemoveAll(dir)
	_ = os.Chmod(dir, 0o755) // for tests that run a node as another user; they report a failure
	os.Setenv("TMPDIR", dir)
	os.Setenv("GOTMPDIR", dir) // t.TempDir prefers it
	return m.M.Run()
}
