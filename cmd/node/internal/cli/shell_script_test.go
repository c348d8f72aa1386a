package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
)

// An interrupt that arrives during a request for several lines must not report them as failed, because the node
// creates their topics.
func TestInterruptedScriptReportsNoCreatedTopicAsFailed(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "first", "--timeout", "1m")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	node.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == "/v1/topics/batch" {
			interrupt()
		}
		return nil
	}
	proxy := httptest.NewServer(node)
	defer proxy.Close()

	const lines = 1000
	var script strings.Builder
	for i := range lines {
		fmt.Fprintf(&script, "create t%d\n", i)
	}
	var errs syncbuf.Buffer
	args := []string{"admin", "--timeout", "1m", "--addr", proxy.Listener.Addr().String()}
	code := clitest.Run(ctx, args, command.Process{In: strings.NewReader(script.String()), Out: io.Discard, Err: &errs, Env: clitest.NoEnv})
	if got := errs.String(); code == 0 || strings.Count(got, "\n") != 1 || !strings.Contains(got, "was not run") {
		t.Errorf("exit %d with %q, want only that the rest was not run", code, got)
	}
	_, topics, _ := clitest.RunPatiently(t, nil, "topics", "--addr", address)
	if created := strings.Count(topics, "\n") - 1; created < 3 || created == lines {
		t.Errorf("%d of %d topics were created, want those up to the first shared request", created, lines)
	}
}

// However slow the node is, a request for several lines stays well within the timeout that one line would have.
func TestScriptRequestsFitTheTimeout(t *testing.T) {
	const timeout = 10 * time.Second
	for _, c := range []struct {
		perLine     time.Duration
		wantLargest int
	}{
		{time.Millisecond, maxAhead},
		{100 * time.Millisecond, 16},
		{time.Second, 2},
		{9 * time.Second, 1},
	} {
		limit, largest := 1, 1
		for range 20 {
			limit = nextLimit(limit, time.Duration(limit)*c.perLine, timeout)
			if limit < 1 {
				t.Fatalf("%v per line: a request for %d lines", c.perLine, limit)
			}
			largest = max(largest, limit)
		}
		if largest != c.wantLargest {
			t.Errorf("%v per line: up to %d lines in a request, want %d", c.perLine, largest, c.wantLargest)
		}
	}
}

func TestShellSetsPoliciesAndGrants(t *testing.T) {
	_, address := clitest.StartNode(t)
	commands := "policy set orders --durable; access grant 10.0.5.0/24 --publish lab.>; policy list; access list"
	out, _ := clitest.Runner(t, address, t.TempDir())(0, commands, "admin")
	if !strings.Contains(out, "orders") || !strings.Contains(out, "lab.>") {
		t.Errorf("got %s", out)
	}
}
