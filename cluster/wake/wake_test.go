package wake

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestWaitReturnsOnEventTimeoutOrCancellation(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var b Broadcast
		b.Fire() // has no effect on later waiters
		began := time.Now()
		time.AfterFunc(2*time.Second, b.Fire)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		check := func(got, want bool, at time.Duration) {
			t.Helper()
			if got != want || time.Since(began) != at {
				t.Errorf("got %v at %v, want %v at %v", got, time.Since(began), want, at)
			}
		}
		check(After(ctx, time.Second, b.Next()), true, time.Second)
		check(After(ctx, time.Hour, nil, nil, b.Next()), true, 2*time.Second)
		check(On(ctx, b.Next()), false, 3*time.Second)
	})
}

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

func TestBackoffDoublesUpToMaxAndResets(t *testing.T) {
	b := Backoff{Min: 2, Max: 7}
	got := [4]time.Duration{b.Next(), b.Next(), b.Next(), b.Next()}
	b.Reset()
	if first := b.Next(); got != [4]time.Duration{2, 4, 7, 7} || first != 2 {
		t.Errorf("delays = %d, then %d after Reset; want [2 4 7 7], then 2", got, first)
	}
}
