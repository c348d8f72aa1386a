package http_test

import (
	"testing"

	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// sendWithID returns the kind of error of a request with the id "1", or "".
func (w *fixture) sendWithID(t *testing.T, method, path string, body any) api.Kind {
	return apitest.Kind(w.Send(t, method, path, body, "Floe-Request-Id", "1").Body.String())
}

func TestRequestIDCountsOnlyAChangeThatMayHaveBeenMade(t *testing.T) {
	w := newFixture(t)
	const table = "newrt|start\nmse|1000|-1|a:1\nnewrt|end\n"
	w.Do(t, "POST", "/v1/topics", api.NewTopic{Name: "old"})

	for i, step := range []struct {
		method, path string
		body         any
		want         api.Kind
	}{
		{method: "GET", path: "/v1/topics"},
		{method: "DELETE", path: "/v1/topics/plan?name=old"},
		{method: "POST", path: "/v1/routes/check", body: table},
		{method: "POST", path: "/v1/routes/diff", body: table},
		{method: "POST", path: "/v1/routes", body: "newrt|start\nmse|x\n", want: api.BadRequest},
		{method: "DELETE", path: "/v1/topics?name=missing", want: api.NoSuchTopic},
		{method: "DELETE", path: "/v1/topics?name=missing", want: api.NoSuchTopic},
		{method: "POST", path: "/v1/topics", body: api.NewTopic{Name: "new"}},
		{method: "POST", path: "/v1/topics", body: api.NewTopic{Name: "new"}, want: api.UnknownOutcome},
		{method: "GET", path: "/v1/topics"},
	} {
		if got := w.sendWithID(t, step.method, step.path, step.body); got != step.want {
			t.Errorf("step %d, %s %s: got %q, want %q", i, step.method, step.path, got, step.want)
		}
	}
}

func TestRequestIDCountsRefusedLinesOnlyIfEarlierOnesWerePublished(t *testing.T) {
	const good, bad = `{"topic":"a"}` + "\n", `{"topic":1}` + "\n"
	for lines, want := range map[string]api.Kind{bad + good: api.BadRequest, good + bad: api.UnknownOutcome} {
		w := newFixture(t, func(c *floehttp.Config) { c.Events = &events{} })

		first := w.sendWithID(t, "POST", "/v1/events/lines", lines)
		second := w.sendWithID(t, "POST", "/v1/events/lines", lines)

		if first != api.BadRequest || second != want {
			t.Errorf("%q: got %q and then %q, want %q at the repeat", lines, first, second, want)
		}
	}
}
