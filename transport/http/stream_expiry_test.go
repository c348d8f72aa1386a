package http_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// ticker is a stream with one event per second.
type ticker struct {
	floehttp.Events
	apitest.IdleStream
}

func (s ticker) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }

func (ticker) Next(ctx context.Context) (api.Event, error) {
	time.Sleep(time.Second)
	return api.Event{Received: &api.Received{Topic: "A"}}, ctx.Err()
}

// A stream caches its authorization for as long as the state is unchanged, and here only the time passes.
func TestStreamEndsWhenItsTokenExpires(t *testing.T) {
	for path, events := range map[string]int{"/v1/events?topic=A": 9, "/v1/watch": 0} {
		virtual.Test(t, func(t *testing.T) {
			w, expiry := newFixture(t, func(c *floehttp.Config) { c.Events = ticker{} }), time.Now().Add(10*time.Second)
			w.group.Must(fsm.SetToken{Token: fsm.Token{Name: "t", Role: fsm.RoleRead, Hash: fsm.HashToken("secret"), Ends: expiry.UnixNano()}})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			request, response := httptest.NewRequestWithContext(ctx, "GET", path, nil), httptest.NewRecorder()
			request.Header.Set("Authorization", "Bearer secret")
			w.Handler.ServeHTTP(response, request)
			body := response.Body.String()
			if strings.Count(body, `"topic":"A"`) != events || !strings.Contains(body, `"unauthorized"`) || time.Since(expiry) != 0 {
				t.Errorf("%s ended %v after the expiry; want %d events and an error, got:\n%s", path, time.Since(expiry), events, body)
			}
		})
	}
}
