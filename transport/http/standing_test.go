package http_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// laterStanding is a node that serves until it enters another standing.
type laterStanding struct {
	standing.Fixed
	at time.Time
}

func (l laterStanding) Now() standing.Standing {
	if time.Now().Before(l.at) {
		return standing.Standing{}
	}
	return l.Fixed.Now()
}

func (l laterStanding) Changed() <-chan struct{} {
	changed := make(chan struct{})
	if time.Now().Before(l.at) {
		time.AfterFunc(time.Until(l.at), func() { close(changed) })
	}
	return changed
}

// queuedEvents is a stream with a backlog, which takes a second per event to send.
type queuedEvents struct {
	apitest.IdleStream
	floehttp.Events
	left int
}

func (s *queuedEvents) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }

func (s *queuedEvents) Poll() (api.Event, bool) {
	if s.left == 0 {
		return api.Event{}, false
	}
	s.left--
	time.Sleep(time.Second)
	return api.Event{Received: &api.Received{Topic: "A"}}, true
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
		{"/v1/events?topic=A", 5 * time.Second, 0, 0, 5 * time.Second},
		{"/v1/events?topic=A", 5 * time.Second, 9, 9, 9 * time.Second},
		{"/v1/watch?from=1", 5 * time.Second, 0, 1, 5 * time.Second},
		{"/v1/watch?from=1", 0, 0, 0, 0},
		{"/v1/watch?from=1&stale=1", 0, 0, 1, time.Minute},
	} {
		virtual.Test(t, func(t *testing.T) {
			start := time.Now()
			w := newFixture(t, func(c *floehttp.Config) {
				c.Standing = laterStanding{standing.Fixed{Phase: standing.Former}, start.Add(test.removedAfter)}
				c.Events = &queuedEvents{left: test.queued}
			})
			w.group.Must(fsm.CreateTopic{Name: "A"})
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

func TestStaleWatchWithATokenEndsWhenItsNodeIsRemoved(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newFixture(t, func(c *floehttp.Config) {
			c.Standing = laterStanding{standing.Fixed{Phase: standing.Former}, time.Now().Add(time.Second)}
		})
		w.group.Must(tokenNamed("root", fsm.RoleCluster), fsm.CreateTopic{Name: "A"})

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r := httptest.NewRequestWithContext(ctx, "GET", "/v1/watch?from=1&stale=1", nil)
		r.Header.Set("Authorization", "Bearer root")
		got := httptest.NewRecorder()
		w.Handler.ServeHTTP(got, r)
		if body := got.Body.String(); !strings.Contains(body, `"A"`) || !strings.Contains(body, "no longer a member") {
			t.Error(body)
		}
	})
}

func TestOutdatedNodeSendsNoMoreQueuedEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newFixture(t, func(c *floehttp.Config) {
			outdated := standing.Fixed{Phase: standing.Outdated, Cause: errors.New("missed a withdrawal")}
			c.Standing = laterStanding{outdated, time.Now().Add(3500 * time.Millisecond)}
			c.Events = &queuedEvents{left: 9}
		})
		if body := w.stream(t, "/v1/events?topic=A", time.Minute); strings.Count(body, `"A"`) != 3 || !strings.Contains(body, "missed a withdrawal") {
			t.Error(body)
		}
	})
}

func TestNodeInNoClusterMarksItsResponses(t *testing.T) {
	for phase, want := range map[standing.Phase]string{standing.Former: "false", standing.Outside: "false", standing.Draining: ""} {
		w := newFixture(t, func(c *floehttp.Config) { c.Standing = standing.Fixed{Phase: phase} })
		for _, path := range []string{"/v1/status", "/v1/members", "/v1/topics?stale=1"} {
			if _, _, header := w.Do(t, "GET", path, nil); header.Get("Floe-Member") != want {
				t.Errorf("%v, %s: header = %v", phase, path, header)
			}
		}
	}
}

func TestDrainingNodeMarksItsResponses(t *testing.T) {
	for phase, want := range map[standing.Phase]string{standing.Draining: "true", standing.Serving: ""} {
		w := newFixture(t, func(c *floehttp.Config) { c.Standing = standing.Fixed{Phase: phase} })
		for _, path := range []string{"/healthz", "/v1/members"} {
			if _, _, header := w.Do(t, "GET", path, nil); header.Get("Floe-Draining") != want {
				t.Errorf("%v, %s: header = %v", phase, path, header)
			}
		}
	}
}

func TestNodeInNoClusterReportsOnlyItsOwnHandover(t *testing.T) {
	for phase, want := range map[standing.Phase]int{standing.Former: 503, standing.Outside: 503, standing.Draining: 200} {
		var id string
		w := newFixture(t, func(c *floehttp.Config) {
			c.Standing = standing.Fixed{Phase: phase}
			id = c.Nodes.ID()
		})
		own, _, _ := w.Do(t, "GET", "/v1/handover?node="+id, nil)
		other, _, _ := w.Do(t, "GET", "/v1/handover?node=other", nil)
		if own != 200 || other != want {
			t.Errorf("%v: status %d for itself, and %d for another node", phase, own, other)
		}
	}
}

func TestStartingNodeWithoutAuthenticationServesAStaleReadAtOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newFixture(t, func(c *floehttp.Config) { c.Standing = standing.Fixed{Phase: standing.Starting} })
		if status, body, _ := w.Do(t, "GET", "/v1/topics?stale=1", nil); status != 200 {
			t.Errorf("%d %s", status, body)
		}
	})
}
