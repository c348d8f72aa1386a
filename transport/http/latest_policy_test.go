package http_test

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestLatestIsRefusedUntilAllNodesAreUpgraded(t *testing.T) {
	group := apitest.EmptyGroup()
	group.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version12})
	calls := apitest.Client{Handler: fakenode.NewServer(floehttp.Config{Cluster: group}).Handler()}

	policy := api.Policy{Pattern: "a", Latest: true}
	for path, body := range map[string]any{
		"/v1/policies":      policy,
		"/v1/policies/plan": policy,
		"/v1/apply/files":   apitest.Checking(apitest.Files("s", "policy set a --latest")),
	} {
		if got := calls.Send(t, "POST", path, body).Body.String(); !strings.Contains(got, "needs cluster version 13, the cluster is at 12") {
			t.Errorf("%s: got %s", path, got)
		}
	}
}
