package server

import (
	"context"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

func TestSubscriberFailsUnlessItAnswersAPingOrAnEvent(t *testing.T) {
	answers := func(context.Context) *delivery.Failure { return nil }
	refuses := func(context.Context) *delivery.Failure { return new(delivery.Failure) }
	hangs := func(ctx context.Context) *delivery.Failure { <-ctx.Done(); return refuses(ctx) }
	for name, c := range map[string]struct {
		delivery.Liveness
		ping             func(context.Context) *delivery.Failure
		repliesAt, takes time.Duration
		fails            bool
	}{
		"alive":             {ping: answers},
		"throws":            {Liveness: delivery.Liveness{Failing: true}, ping: answers, fails: true},
		"has recovered":     {Liveness: delivery.Liveness{Failed: true}, ping: answers},
		"killed":            {Liveness: delivery.Liveness{Busy: true}, ping: refuses, fails: true},
		"frozen while idle": {ping: hangs, fails: true, takes: answerWithin},
		"frozen while busy": {Liveness: delivery.Liveness{Busy: true}, ping: hangs, fails: true, takes: time.Minute},
		"slow":              {Liveness: delivery.Liveness{Busy: true}, ping: hangs, repliesAt: 15 * time.Second, takes: 15 * time.Second},
	} {
		virtual.Test(t, func(t *testing.T) {
			began := time.Now()
			fails := judgeSubscriber(t.Context(), time.Minute, func(within time.Duration) delivery.Liveness {
				ago := time.Since(began) - c.repliesAt
				c.Replied = ago >= 0 && ago < within
				return c.Liveness
			}, c.ping)
			if took := time.Since(began); fails != c.fails || took != c.takes {
				t.Errorf("%s: %v after %v", name, fails, took)
			}
		})
	}
}
