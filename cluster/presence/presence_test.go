package presence

import (
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestCutEndsThePeriodButAnElectionDoesNot(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var leaderless atomic.Bool
		w := New(func() bool { return !leaderless.Load() })
		go w.Run(t.Context())
		ctx, cancel := w.During(t.Context(), w.Since())
		defer cancel()
		leaderless.Store(true)
		time.Sleep(1500 * time.Millisecond)
		leaderless.Store(false)
		time.Sleep(time.Minute)
		if ctx.Err() != nil || !w.Since().IsZero() {
			t.Fatal("an election ended the period")
		}
		leaderless.Store(true)
		time.Sleep(5 * time.Second)
		if ctx.Err() == nil || !w.Since().After(time.Now()) || lasts(t, w, w.Since()) {
			t.Fatal("a node that is cut off counts as present")
		}
		leaderless.Store(false)
		time.Sleep(time.Minute)
		if age := time.Since(w.Since()); age != 58500*time.Millisecond || !lasts(t, w, w.Since()) {
			t.Errorf("a minute after the cut, the period is %v old", age)
		}
	})
}

func TestFirstCallerAfterAPauseNoticesIt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := New(func() bool { return true })
		before := w.Since()
		time.Sleep(5 * time.Second)
		if lasts(t, w, before) || !w.Since().After(time.Now()) {
			t.Error("what was observed up to the end of the pause still counts")
		}
	})
}

func lasts(t *testing.T, w *Watch, since time.Time) bool {
	ctx, cancel := w.During(t.Context(), since)
	defer cancel()
	return ctx.Err() == nil
}
