package delivery

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

// Subscribers that are gone for good stay the majority, so a suspected partition must not keep them for ever.
func TestManyDeadSubscribersAreRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		cause       error
		live        int
		soon, later int // subscriptions after 59 and 62 minutes
	}{
		"their hosts refuse":                 {cause: syscall.ECONNREFUSED},
		"silent, beside one that is reached": {cause: os.ErrDeadlineExceeded, live: 1, soon: 7, later: 1},
		"silent, like everything else":       {cause: os.ErrDeadlineExceeded, soon: 6, later: 6},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				g, o := newGroup(), newOpener()
				g.create("a")
				for i := range 6 + c.live {
					g.subscribe("a", fmt.Sprint(i))
				}
				for i := range 6 {
					o.setFail(fmt.Sprint(i), &Failure{Unreachable, fmt.Errorf("connect: %w", c.cause)})
				}
				h := start(t, Config{Cluster: g, Opener: o, Confirm: func(context.Context, []byte) (bool, bool) {
					time.Sleep(time.Millisecond) // until all have failed
					return false, true
				}})
				after := func(minutes int) int {
					for range 2 * minutes {
						h.Topic("a").Publish(event("x", nil), nil)
						time.Sleep(30 * time.Second)
					}
					return len(g.View().Graph.Topic("a").Subscriptions)
				}
				if soon, later := after(59), after(3); soon != c.soon || later != c.later {
					t.Errorf("subscriptions = %d and then %d, want %d and %d", soon, later, c.soon, c.later)
				}
			})
		})
	}
}
