package delivery

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

// recheckCounter opens links that only count their checks.
type recheckCounter struct {
	pollingOpener
	pollingSender
	checks atomic.Int64
}

func (c *recheckCounter) Link(*Receiver, *topics.Topic, *topics.Link) Sender { return c }

func (c *recheckCounter) Recheck() { c.checks.Add(1) }

func TestLinkIsRecheckedForAsLongAsItIsDownAndHasNoEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		counter := &recheckCounter{pollingSender: pollingSender{note: new(atomic.Value)}}
		h := start(t, Config{Cluster: g, Opener: counter})
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.x"}}})
		wantChecks := func(when string, want int64) {
			t.Helper()
			time.Sleep(3*linkRecheckInterval + time.Second)
			if got := counter.checks.Swap(0); got != want {
				t.Errorf("%s: %d checks, want %d", when, got, want)
			}
		}

		h.Topic("a").Publish(event("lost", nil), nil)
		link := linkReceiver(h)
		link.Fail(Failure{Err: errors.New("away")})
		wantChecks("with an event", 0)

		link.Lose(len(link.Take(nil, 1, 1<<20)), Doubtful)
		wantChecks("without events", 3)

		link.Done(0)
		wantChecks("after the outage", 0)
	})
}
