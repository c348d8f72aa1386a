package trace

import (
	"context"
	"errors"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestWatchGetsWhatItWants(t *testing.T) {
	var w Watches[string, int]
	if w.All() != nil {
		t.Error("somebody looks on before anybody began")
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
		t.Errorf("a third one of two: %d, %v", got, err)
	}
	if left := a.End(); left != nil || a.Wants() || a.Tell(9, 1) {
		t.Errorf("after its end it has %v, or takes more", left)
	}
	a.End()
	if all := w.All(); len(all) != 1 || all[0] != b {
		t.Errorf("after the end of a: %v", all)
	}
	if b.End(); w.All() != nil {
		t.Error("somebody looks on after all ended")
	}
}

func TestWatchIsBounded(t *testing.T) {
	var w Watches[struct{}, int]
	one := w.Begin(struct{}{}, 1000)
	defer one.End()
	told := 0
	for range 10 {
		if one.Wants() {
			one.Tell(told, room/4)
			told++
		}
	}
	if told != 4 || one.Missed() != 6 || one.Missed() != 0 {
		t.Errorf("%d told, and not 6 missed once", told)
	}
	if _, err := one.Next(t.Context()); err != nil || !one.Wants() || one.Missed() != 0 {
		t.Errorf("no room after one was read, %v", err)
	}
	if left := one.End(); len(left) != 3 || left[0] != 1 {
		t.Errorf("not read were %v", left)
	}
}

func TestWatchesComeAndGo(t *testing.T) {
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
	var lookers sync.WaitGroup
	for range 3 {
		lookers.Go(func() {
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
	lookers.Wait()
	stop()
	all.Wait()
	if w.All() != nil {
		t.Error("somebody looks on after all ended")
	}
}
