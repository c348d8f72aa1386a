package http

import (
	"bytes"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/transport/http/api"
)

// Calls over a limit are all counted, and one line tells of them.
func TestCallsOverALimitAreCountedAndLogged(t *testing.T) {
	var text bytes.Buffer
	f := newErrorCounter(hclog.New(&hclog.LoggerOptions{Output: &text}))
	r := httptest.NewRequest("POST", "/v1/topics", nil)
	for range 3 {
		f.record(r, &api.Error{Kind: api.TooLarge, Message: "over it"})
		f.record(r, &api.Error{Kind: api.Limit, Message: "no more"})
		f.record(r, &api.Error{Kind: api.NoSuchTopic, Message: "none"})
	}
	got := f.counts()
	if got[api.TooLarge] != 3 || got[api.Limit] != 3 || got[api.NoSuchTopic] != 3 {
		t.Errorf("counted %v", got)
	}
	if lines := text.String(); strings.Count(lines, "\n") != 1 || !strings.Contains(lines, "[WARN]") || !strings.Contains(lines, "/v1/topics") || !strings.Contains(lines, "over it") {
		t.Errorf("logged %q", lines)
	}
}
