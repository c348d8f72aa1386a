package wake

import (
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestRepeatRunsOnlyWhileThereIsWork(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		s := NewSignal()
		go s.Repeat(t.Context().Done(), time.Second, func(time.Time) bool {
			n := calls.Add(1)
			if n == 4 {
				s.Notify() // new work arrives just as the old is done
			}
			return n < 3
		})
		for _, want := range []int32{0, 3, 5} {
			time.Sleep(time.Hour)
			if got := calls.Load(); got != want {
				t.Errorf("%d calls, want %d", got, want)
			}
			s.Notify()
		}
	})
}
