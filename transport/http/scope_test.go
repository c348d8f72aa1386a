package http_test

import (
	"net/http"
	"testing"

	"floe/fsm"
	floehttp "floe/transport/http"
	"floe/transport/http/api"

	"floe/scripts/floetest/apitest"
)

func TestScopeHeaderLimitsAChangeToItsPlan(t *testing.T) {
	more, unrelated := fsm.Link{From: "B", To: "A"}, fsm.Link{From: "B", To: "C"}
	for name, c := range map[string]struct {
		inQuestion, inCall fsm.Op
		want               api.Kind
	}{
		"more":                        {inQuestion: more, want: api.Changed},
		"more just before the commit": {inCall: more, want: api.Changed},
		"unrelated":                   {inCall: unrelated},
	} {
		t.Run(name, func(t *testing.T) {
			group := apitest.EmptyGroup()
			group.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
			w := newFixture(t, func(config *floehttp.Config) { config.Cluster = group })
			w.ApplyFiles(t, apitest.Files("g", "create A B C; link A B"))
			plan := apitest.MustCall[api.Plan](t, w.Client, "DELETE", "/v1/topics/plan?name=A", nil)
			if c.inQuestion != nil {
				group.Must(c.inQuestion)
			} else {
				group.Interleave(c.inCall)
			}

			response := w.Send(t, "DELETE", "/v1/topics?name=A", nil, "Floe-Scope", plan.Scope)
			remains := group.View().Graph.ID("A") != 0
			if remains != (c.want != "") || remains && apitest.Kind(response.Body.String()) != c.want {
				t.Errorf("the topic remains: %t; response: %s", remains, response.Body)
			}
		})
	}
}

func TestMalformedScopeIsRefused(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A"))
	for _, scope := range []string{"", "x", "1.", "1.abc", "-1"} {
		if got := w.Send(t, "DELETE", "/v1/topics?name=A", nil, "Floe-Scope", scope); got.Code != http.StatusBadRequest {
			t.Errorf("%q: %d %s", scope, got.Code, got.Body)
		}
	}
}
