package http_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// removedNodes is a node that is no longer a member from a given time.
type removedNodes struct {
	*nodes
	at time.Time
}

func (removedNodes) Starting() bool                   { return false }
func (removedNodes) AwaitStart(context.Context) error { return nil }
func (removedNodes) Joining() bool                    { return false }
func (removedNodes) CatchUp(context.Context) error    { return nil }

func (n removedNodes) Removed() error {
	if time.Now().Before(n.at) {
		return nil
	}
	return &cluster.NoQuorum{Reason: "no longer a member"}
}

// queuedEvents is a stream with a backlog, which takes a second per event to send.
type queuedEvents struct {
	floehttp.Events
	left int
}

func (s *queuedEvents) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }
func (*queuedEvents) Close()                                                         {}

func (s *queuedEvents) Poll() (api.Event, bool) {
	if s.left == 0 {
		return api.Event{}, false
	}
	s.left--
	time.Sleep(time.Second)
	return api.Event{Received: &api.Received{Topic: "A"}}, true
}

func (*queuedEvents) Next(ctx context.Context) (api.Event, error) {
	<-ctx.Done()
	return api.Event{}, ctx.Err()
}

func TestStreamsEndWhenTheirNodeIsRemoved(t *testing.T) {
	const item, ended = `"A"`, "no longer a member"
	for _, test := range []struct {
		path         string
		removedAfter time.Duration
		queued       int
		items        int
		took         time.Duration
	}{
		{"/v1/events?topic=A", 5 * time.Second, 0, 0, 6 * time.Second},
		{"/v1/events?topic=A", 5 * time.Second, 9, 9, 9 * time.Second},
		{"/v1/watch?from=1", 5 * time.Second, 0, 1, 6 * time.Second},
		{"/v1/watch?from=1", 0, 0, 0, 0},
		{"/v1/watch?from=1&stale=1", 0, 0, 1, time.Minute},
	} {
		virtual.Test(t, func(t *testing.T) {
			start := time.Now()
			w := newFixture(t, func(c *floehttp.Config) {
				c.Nodes, c.Events = removedNodes{new(nodes), start.Add(test.removedAfter)}, &queuedEvents{left: test.queued}
			})
			w.group.must(fsm.CreateTopic{Name: "A"})
			items := 0
			body := w.stream(t, test.path, time.Minute)
			for line := range strings.Lines(body) {
				items += min(1, strings.Count(line, item))
			}
			if took := time.Since(start); items != test.items || took != test.took || strings.Contains(body, ended) != (took < time.Minute) {
				t.Errorf("%+v: ended after %v with:\n%s", test, took, body)
			}
		})
	}
}
