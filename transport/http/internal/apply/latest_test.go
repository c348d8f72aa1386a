package apply_test

import (
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/transport/http/api"
)

// applyWithUndo applies files, and returns the request that takes them back.
func (w *fixture) applyWithUndo(t *testing.T, req api.ApplyFiles) api.ApplyFiles {
	t.Helper()
	offer := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", "ask")
	if !strings.HasPrefix(offer.Body.String(), "floe-undo") {
		t.Fatalf("got no undo file: %.300s", offer.Body)
	}

	w.ApplyFiles(t, req)
	return apitest.Files("undo", offer.Body.String())
}

func TestApplyClearsLatestValuesOnlyWithConsent(t *testing.T) {
	for name, req := range map[string]api.ApplyFiles{
		"pruned policy":   apitest.Pruning(apitest.Files("s", "create A; policy none")),
		"replaced policy": apitest.Files("s", "policy set A --max-age 1s"),
		"pruned topic":    apitest.Pruning(apitest.Files("s", "create B")),
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.ApplyFiles(t, apitest.Files("s", "create A; policy set A --latest"))
			before := w.export(t)

			refusal := w.Send(t, "POST", "/v1/apply/files", req).Body.String()
			if !strings.Contains(refusal, "clear the latest values of") || !strings.Contains(refusal, "--allow-loss") {
				t.Errorf("got %s, want a refusal", refusal)
			}
			w.wantExport(t, before)

			req.AllowLoss = true
			if got := w.ApplyFiles(t, req).Cleared; !slices.Equal(got, []string{"A"}) {
				t.Errorf("cleared %q, want A", got)
			}
		})
	}
}

func TestReviewedPlanDoesNotClearTheValuesOfALaterTopic(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("s", "create A; policy set * --latest"))
	req := apitest.Files("s", "policy set * --max-age 1s")
	req.AllowLoss = true
	req.IfPlan = w.ApplyFiles(t, apitest.Checking(req)).Plan

	w.group.Must(fsm.CreateTopic{Name: "B"})
	w.refuses(t, req, "review the diff again")
}

func TestApplyAndItsUndoKeepValuesWhileOnePatternReplacesAnother(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("s", "create a.x; policy set a.x --latest"))
	before, since := w.export(t), w.group.View().LatestSince("a.x")

	undo := w.applyWithUndo(t, apitest.Pruning(apitest.Files("graph", "create a.x", "policies", "policy set a.> --latest")))
	w.ApplyFiles(t, undo)

	w.wantExport(t, before)
	if got := w.group.View().LatestSince("a.x"); got != since {
		t.Errorf("the values are valid since %d, want %d", got, since)
	}
}

func TestUndoBringsBackOverlappingPoliciesOfTheOtherKind(t *testing.T) {
	const (
		latest  = "create a.x; policy set a.> --latest; policy set a.x --latest"
		durable = "create a.x; policy set a.> --durable; policy set a.x --durable"
		group   = durable + "; group add a.x g"
	)
	for name, c := range map[string]struct{ old, next string }{
		"latest":                   {old: latest, next: durable},
		"latest, removing a group": {old: latest, next: group},
		"durable":                  {old: durable, next: latest},
		"durable, with its group":  {old: group, next: latest + "; group none"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.ApplyFiles(t, apitest.Files("s", c.old))
			before := w.export(t)

			req := apitest.Pruning(apitest.Files("s", c.next))
			req.AllowLoss = true
			undo := w.applyWithUndo(t, req)
			first := w.ApplyFiles(t, undo)

			w.wantExport(t, before)
			if second := w.ApplyFiles(t, undo); second.Index != first.Index {
				t.Errorf("a second undo changed something: %+v", second)
			}
		})
	}
}

func TestUndoLeavesOutOnlyAPolicyThatOverlapsALaterOne(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("s", "policy set a.x --latest; policy set b --latest"))
	undo := w.applyWithUndo(t, apitest.Pruning(apitest.Files("s", "create c; policy none")))
	w.ApplyFiles(t, apitest.Files("s", "policy set a.> --durable"))

	warnings := strings.Join(w.ApplyFiles(t, undo).Warnings, "\n")
	if v := w.group.View(); v.PolicyOf("a.x").Latest || !v.PolicyOf("b").Latest || !strings.Contains(warnings, "not undone") {
		t.Errorf("got the policies %v and the warnings %q", v.Policies, warnings)
	}
}
