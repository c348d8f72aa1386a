package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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
	for command, want := range map[string]bool{
		"clusters add west 127.0.0.1:7400": true,
		"link A west/A":                    true,
		"link A west/A --timeout 5s":       false,
		"link A B":                         false,
	} {
		long.Store(!want)
		args := append(strings.Fields(command), "--addr", node.Listener.Addr().String())
		code := run(t.Context(), args, stdio{strings.NewReader(""), io.Discard, io.Discard, noEnv, nil})
		if code != 0 || long.Load() != want {
			t.Errorf("%s: exit %d, longer timeout %t", command, code, long.Load())
		}
	}
}
