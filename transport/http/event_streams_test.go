package http_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"syscall"
	"testing"

	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
)

// reportedStream records the calls of ReportDisconnect.
type reportedStream struct {
	events
	fakeStream
	tooSlow []bool
}

func (s *reportedStream) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }
func (s *reportedStream) ReportDisconnect(tooSlow bool)                                { s.tooSlow = append(s.tooSlow, tooSlow) }

type failingResponse struct {
	*httptest.ResponseRecorder
	err error
}

func (r failingResponse) Write(p []byte) (int, error) { return len(p), r.err }

func TestBacklogOfAStreamIsReportedUnlessItsClientLeft(t *testing.T) {
	for err, want := range map[error]string{os.ErrDeadlineExceeded: "[true]", syscall.EPIPE: "[]", nil: "[false]"} {
		s := new(reportedStream)
		w := newFixture(t, func(c *floehttp.Config) { c.Events = s })
		w.Handler.ServeHTTP(failingResponse{httptest.NewRecorder(), err}, apitest.SlowRequest(t, "GET", "/v1/events?topic=A", nil))
		if got := fmt.Sprint(s.tooSlow); got != want {
			t.Errorf("write error %v: reported %s, want %s", err, got, want)
		}
	}
}
