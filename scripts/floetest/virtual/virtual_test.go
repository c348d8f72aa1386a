package virtual_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

// Many goroutines poll expired timers at once. Without the workaround in Test, this crashes under the race detector.
func TestConcurrentExpiredTimersDoNotCrashRaceDetector(t *testing.T) {
	processors := runtime.GOMAXPROCS(0)
	for range 100 {
		virtual.Test(t, func(t *testing.T) {
			var goroutines sync.WaitGroup
			for range 16 {
				goroutines.Go(func() {
					for range 300 {
						for timer := time.NewTimer(0); !fired(timer); {
						}
					}
				})
			}
			goroutines.Wait()
		})
	}
	if after := runtime.GOMAXPROCS(0); after != processors {
		t.Errorf("%d processors after the bubbles, %d before", after, processors)
	}
}

func fired(timer *time.Timer) bool {
	select {
	case <-timer.C:
		return true
	default:
		return false
	}
}
