package monitor_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestTraceWarnsOfTheGapWhenItResumesOnAnotherNode(t *testing.T) {
	node := func(lines ...string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, strings.Join(lines, "\n")+"\n")
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	lost := node(`{"tracing":"n1"}`, `{"event":{"why":["first"]}}`)
	next := node(`{"tracing":"n2","coverage":{"traced":["n2"],"untraced":[{"node":"n1","why":"it is down"}]}}`,
		`{"event":{"why":["second"]}}`, `{"ended":"count"}`)
	out, errs := clitest.MustRun(t, lost+","+next, "trace", "topic", "A", "--next=2")
	if out != "first\nsecond\n" || strings.Count(errs, "warning: some events may not have been traced: the connection to node n1") != 1 ||
		strings.Count(errs, "warning:") != 2 || !strings.Contains(errs, "node n1 is not traced: it is down") {
		t.Errorf("stdout %q, stderr %q; want both events, and warnings about the gap and about n1", out, errs)
	}
}
