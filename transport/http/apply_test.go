package http_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"floe/scripts/floetest/apitest"
)

// Package apply tests its own rules. This covers what the handlers decide, and what they tell it about the caller.
func TestApplyAndExportFollowTheCallersRoleAndGrant(t *testing.T) {
	w, _ := actionFixture(t, nil)
	const dryRun = true
	request := func(text string, check bool) string {
		return fmt.Sprintf(`POST /v1/apply/files {"files":[{"name":"f","text":%q}],"check":%t}`, text, check)
	}
	for _, row := range [][3]string{
		{"reader", request("create n", dryRun), "200 []"},
		{"publisher", request("create n", !dryRun), "needs the role operate"},
		{"publisher", request("floe-undo 1 x", dryRun), "needs the role operate"},
		{"publisher", request("link a.x east/missing", dryRun), "not checked without the role"},
		{"operator", request("link a.x east/missing", dryRun), "no such topic"},
		{"team", request("create n", dryRun), "lacks manage"},
		{"operator", request("access default allow", !dryRun), "need the role cluster"},
		{"root", request("access default allow", !dryRun), "200 []"},
		{"team", "GET /v1/export", "only the topics and links that it lets you see"},
		{"operator", "GET /v1/export", "the grants are left out"},
		{"root", "GET /v1/export", "access grant token:team"},
	} {
		if got := w.withToken(t, row[0], row[1]); !strings.Contains(got, row[2]) {
			t.Errorf("%q: got %s", row, got)
		}
	}
}

func TestChangeWaitsForTheReceiptOfItsUndoFile(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("p", "policy set a --durable"))
	req := apitest.Pruning(apitest.Files("p", "policy none"))
	offer := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", "ask")
	if offer.Code != http.StatusPreconditionRequired || !strings.HasPrefix(offer.Body.String(), "floe-undo") {
		t.Fatalf("got %d %s", offer.Code, offer.Body)
	}
	done := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", offer.Header().Get("Floe-Undo"))
	if len(w.group.View().Policies) > 0 {
		t.Errorf("the policy remains: %s", done.Body)
	}
}
