package wake

import (
	"context"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestWaitEndsWithTheFirstCause(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var b Broadcast
		b.Fire() // wakes nobody who comes later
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
