package http

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"floe/transport/http/api"
)

func TestRequestIDStaysTakenIfTheOutcomeIsInDoubt(t *testing.T) {
	for kind, want := range map[api.Kind]api.Kind{
		api.UnknownOutcome: api.UnknownOutcome, api.Cancelled: api.UnknownOutcome, api.Internal: api.UnknownOutcome,
		api.NoQuorum: api.NoQuorum, api.NoSpace: api.NoSpace,
	} {
		var rt router
		calls := 0
		e := &endpoint{handler: handler{serve: func(*replica, http.ResponseWriter, *http.Request) error {
			calls++
			return errorf(kind, "failed")
		}}}
		r := httptest.NewRequest(http.MethodPost, "/v1/topics", nil)
		r.Header.Set("Floe-Request-Id", "1")

		_ = rt.serveOnce(e, httptest.NewRecorder(), r)
		got := wireError(rt.serveOnce(e, httptest.NewRecorder(), r)).Kind

		if got != want || (calls == 1) != (want == api.UnknownOutcome) {
			t.Errorf("after %s: the repeat got %s, and the handler ran %d times", kind, got, calls)
		}
	}
}
