package http_test

import (
	"net/http"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// The leader may run a release that would drop the grant from the command.
func TestGrantsAreNotProposedBeforeVersion5(t *testing.T) {
	g := apitest.EmptyGroup()
	g.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version4})
	g.Intercept(func(op fsm.Op) error {
		t.Errorf("proposed %+v", op)
		return nil
	})
	newFixture(t, func(c *floehttp.Config) { c.Group = g }).run(t, []step{
		{"POST", "/v1/access", `{"who":"10.0.5.0/24"}`, http.StatusConflict, string(api.Version)},
		{"DELETE", "/v1/access?who=anonymous", nil, http.StatusConflict, string(api.Version)},
		{"POST", "/v1/tokens", `{"name":"a","role":"cluster","grant":{}}`, http.StatusConflict, string(api.Version)},
	})
}
