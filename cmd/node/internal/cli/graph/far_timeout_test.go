package graph

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
)

func TestRequestsThatQueryAnotherClusterHaveALongerDefaultTimeout(t *testing.T) {
	var long atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			timeout, _ := time.ParseDuration(r.Header.Get("Floe-Timeout") + "ms")
			long.Store(timeout > 5*time.Second)
		}
		io.WriteString(w, "{}")
	}))
	defer node.Close()
	for line, want := range map[string]bool{
		"clusters add west 127.0.0.1:7400": true,
		"link A west/A":                    true,
		"link A west/A --timeout 5s":       false,
		"link A B":                         false,
	} {
		long.Store(!want)
		args := append(strings.Fields(line), "--addr", node.Listener.Addr().String())
		code := clitest.Run(t.Context(), args, command.Process{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, Env: clitest.NoEnv})
		if code != 0 || long.Load() != want {
			t.Errorf("%s: exit %d, longer timeout %t", line, code, long.Load())
		}
	}
}
