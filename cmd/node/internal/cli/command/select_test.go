package command_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/transport/http/api"
)

// Behind NAT, the address that a node publishes may lead to another node, which must not get the change.
func TestNodeIsNotSelectedWithoutConfirmingItsID(t *testing.T) {
	serve := func(status api.Status) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				t.Errorf("node %s of %s got %s %s", status.Node, status.ClusterID, r.Method, r.URL)
			}
			_ = json.NewEncoder(w).Encode(status)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	for _, other := range []api.Status{{ClusterID: "ours", Node: "n3"}, {ClusterID: "theirs", Node: "n2"}} {
		entry := serve(api.Status{ClusterID: "ours", Node: "n1",
			Members: []api.Member{{ID: "n2", Addresses: map[string][]string{"http": {serve(other)}}}}})
		code, _, errs := clitest.RunPatiently(t, nil, "drain", "n2", "--addr", entry)
		if want := "leads to node " + other.Node + " of cluster " + other.ClusterID; code != 4 ||
			!strings.Contains(errs, want) {
			t.Errorf("exit code %d, stderr %q, want 4 and %q", code, errs, want)
		}
	}
}
