package trace

import (
	"context"
	"errors"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestWatchReceivesRequestedNumberOfRecords(t *testing.T) {
	var w Watches[string, int]
	if w.All() != nil {
		t.Error("All() of the zero value is not nil")
	}
	a, b := w.Begin("a", 2), w.Begin("b", 1)
	for i := range 3 {
		for _, one := range w.All() {
			if one.Wants() {
				one.Tell(i, 1)
			}
		}
	}
	for _, want := range []int{0, 1} {
		if got, err := a.Next(t.Context()); got != want || err != nil {
			t.Errorf("a got %d, %v, want %d", got, err, want)
		}
	}
	if got, err := b.Next(t.Context()); got != 0 || err != nil || b.Filter != "b" {
		t.Errorf("b got %d, %v", got, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got, err := a.Next(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("third Next() = %d, %v, want context.Canceled", got, err)
	}
	if left := a.End(); left != nil || a.Wants() || a.Tell(9, 1) {
		t.Errorf("End() = %v, want nil and no further records accepted", left)
	}
	a.End()
	if all := w.All(); len(all) != 1 || all[0] != b {
		t.Errorf("All() after a.End() = %v, want only b", all)
	}
	b.End()
	if w.All() != nil {
		t.Error("All() is not nil after all watches ended")
	}
}

func TestFullWatchCountsMissedRecords(t *testing.T) {
	var w Watches[struct{}, int]
	one := w.Begin(struct{}{}, 1000)
	defer one.End()
	added := 0
	for range 10 {
		if one.Wants() {
			one.Tell(added, capacity/4)
			added++
		}
	}
	if added != 4 || one.Missed() != 6 || one.Missed() != 0 {
		t.Errorf("records added = %d, want 4, with 6 misses reported once", added)
	}
	if _, err := one.Next(t.Context()); err != nil || !one.Wants() || one.Missed() != 0 {
		t.Errorf("Next() = %v, want nil and capacity for another record", err)
	}
	if left := one.End(); len(left) != 3 || left[0] != 1 {
		t.Errorf("End() = %v, want [1 2 3]", left)
	}
}

func TestWatchesBeginAndEndDuringWrites(t *testing.T) {
	var w Watches[struct{}, int]
	var all sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for range 2 {
		all.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				for _, one := range w.All() {
					if one.Wants() {
						one.Tell(i, 1)
					}
				}
			}
		})
	}
	var tracers sync.WaitGroup
	for range 3 {
		tracers.Go(func() {
			for range 50 {
				one := w.Begin(struct{}{}, 3)
				for range 3 {
					if _, err := one.Next(t.Context()); err != nil {
						t.Error(err)
					}
				}
				one.End()
			}
		})
	}
	tracers.Wait()
	stop()
	all.Wait()
	if w.All() != nil {
		t.Error("All() is not nil after all watches ended")
	}
}
