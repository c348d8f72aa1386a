package command_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/transport/http/api"
)

func TestOnlyReadsWithoutQuorumSuggestStale(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"error":{"kind":"no_quorum","message":"no quorum"}}`)
	}))
	defer node.Close()
	for command, want := range map[string]bool{
		"topics": true, "links A": true, "access default": true, "routes listeners": true,
		"topics --stale": false, "create A": false, "access default deny": false, "routes listeners add h:1": false,
	} {
		exit, _, stderr := clitest.RunContext(t.Context(), nil, append(strings.Fields(command), "--addr", node.URL)...)
		if exit != api.ExitUnreachable || strings.Contains(stderr, "--stale") != want {
			t.Errorf("%s: exit %d, %s", command, exit, stderr)
		}
	}
}
