package http

import (
	"net/http"
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics/access"
)

// aboutTopics lists the endpoints that a caller with a grant may use. Before adding one, make sure that it reveals and
// changes nothing beyond the grant, and add it to TestGrantsOnEveryProtocol in scripts/e2e/access.
// It is not derived from the endpoint table, so that opening an endpoint to a grant takes a second decision.
var aboutTopics = []string{
	"listTopics", "listPolicies", "createTopic", "destroyTopic", "listLinks", "link", "unlink", "listSubscribers", "unsubscribe",
	"graph", "apply", "applyFiles", "export", "changeLinks", "publish", "publishBatch", "publishLines", "subscribe", "listValues", "history", "watch", "revert", "traffic", "top",
	"listIncomingLinks", "traceTopic", "traceEvents", "members", "status", "stopStream",
	"createTopics", "listClients", "countSubscribers", "disconnect", "destroyTopicPlan", "unlinkPlan", "unsubscribePlan",
	"listFailed", "readFailed", "replayFailed", "discardFailed",
	"listGroups", "addGroup", "addGroupPlan", "removeGroup", "removeGroupPlan",
}

func TestEveryEndpointHasAGrantRule(t *testing.T) {
	all := []string{">"}
	g := readOnlyGroup(
		fsm.Token{Name: "wide", Role: fsm.RoleCluster, Hash: fsm.HashToken("wide")},
		fsm.Token{Name: "none", Role: fsm.RoleCluster, Hash: fsm.HashToken("none")})
	var err error
	g.View().Grants, err = access.NewTable([]access.Grant{
		{Who: "token:wide", Publish: all, Subscribe: all, Manage: all}, {Who: "token:none"}})
	if err != nil {
		t.Fatal(err)
	}
	denials := 0
	s := NewComplete(Config{Cluster: g, Nodes: stubNodes{}, Denied: func(string, error) { denials++ }})
	for _, e := range allEndpoints() {
		if e.role == public {
			continue
		}
		if e.grant == nil {
			t.Errorf("%s has no rule for grants", e.pattern)
		}
		before := denials
		if code := statusOf(s.Handler(), e.pattern, "none"); code != http.StatusForbidden || denials != before+1 {
			t.Errorf("%s with an empty grant: status %d, %d denials reported", e.pattern, code, denials-before)
		}
		code := statusOf(s.Handler(), e.pattern, "wide")
		if (code != http.StatusForbidden) != slices.Contains(aboutTopics, e.id) {
			t.Errorf("%s with the widest grant: status %d", e.pattern, code)
		}
	}
	unruled := s.router.serving(&endpoint{role: fsm.RoleRead, handler: raw(healthz, textType)})
	if code := statusOf(unruled, "GET /v1/new", "wide"); code != http.StatusForbidden {
		t.Errorf("status of an endpoint without a rule = %d, want 403", code)
	}
}

func TestDefaultDenyLeavesOnlyStatusAndMembersOpen(t *testing.T) {
	g := readOnlyGroup(fsm.Token{Name: "ops", Role: fsm.RoleOperate, Hash: fsm.HashToken("ops")})
	g.View().Grants, _ = g.View().Grants.WithPolicy(access.Policy{Deny: true})
	h := NewComplete(Config{Cluster: g, Nodes: stubNodes{}}).Handler()
	for _, e := range allEndpoints() {
		if e.role == public {
			continue
		}
		if code := statusOf(h, e.pattern, "ops"); (code != http.StatusForbidden) != (e.id == "status" || e.id == "members") {
			t.Errorf("%s without a grant: status %d", e.pattern, code)
		}
	}
}
