package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// The near node keeps choosing the far member until it learns that this member has left. The delay is longer than the
// other steps of the stop, which would otherwise hide a missing wait.
func TestPlannedStopPassesOnTheGroupMessagesOnTheirWay(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	const limit = 100_000
	s := newNATSLink(t)
	stays, leaves := make(chan *nats.Msg, limit), make(chan *nats.Msg, limit)
	for node, received := range map[*lab.Node]chan *nats.Msg{s.near: stays, s.far: leaves} {
		conn := s.connect(node)
		_, err := conn.ChanQueueSubscribe("job", "workers", received)
		s.must(err, conn.FlushTimeout(floetest.Patience))
	}
	near, far, delay := []string{s.near.Name}, []string{s.far.Name}, lab.Quality{Delay: 200 * time.Millisecond}
	s.must(s.Spoil("to", near, far, delay), s.Spoil("from", far, near, delay))

	sent := 0
	pace := time.Tick(time.Millisecond)
	publishUntil := func(done func() bool) {
		for ; !done(); sent++ {
			if sent == limit {
				t.Fatalf("still waiting after %d messages", sent)
			}
			s.must(s.publisher.Publish("job", nil))
			<-pace
		}
	}
	publishUntil(func() bool { return len(leaves) >= 100 })
	stopped := make(chan error, 1)
	go func() {
		exited, err := s.far.Stop(floetest.Patience)
		if err == nil && !exited {
			err = fmt.Errorf("%s did not stop", s.far.Name)
		}
		stopped <- err
	}()
	publishUntil(func() bool { return len(stopped) > 0 })
	s.must(<-stopped)

	floetest.Eventually(t, floetest.Patience, func() error {
		if len(stays)+len(leaves) != sent {
			return fmt.Errorf("the members got %d and %d of %d messages", len(stays), len(leaves), sent)
		}
		return nil
	})
}
