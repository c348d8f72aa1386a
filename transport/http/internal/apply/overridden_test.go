package apply_test

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/apitest"
)

func TestApplyWarnsOnlyOfRecordsThatDerivedRoutesOverride(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.AddRoute, Route: &derive.Route{MType: 1000, SubID: -1, Groups: [][]string{{"d:1"}}}},
		{Kind: derive.AddRoute, Route: &derive.Route{MType: 1001, SubID: -1, Senders: []string{"s:1"}, Groups: [][]string{{"d:1"}}}},
	}})
	for record, want := range map[string]string{
		"mse|1000|-1|a:1":     "mse|1000|-1|d:1",
		"mse|1000,s:1|-1|a:1": "mse|1000|-1|d:1",
		"del|1000|-1":         "mse|1000|-1|d:1",
		"mse|1000|-1|d:1":     "",
		"mse|1000|7|a:1":      "",
		"mse|1001|-1|%meid":   "mse|1001,s:1|-1|d:1",
		"mse|1001,s:1|-1|a:1": "mse|1001,s:1|-1|d:1",
		"mse|1001,t:1|-1|a:1": "",
	} {
		applied := w.ApplyFiles(t, apitest.Files("routes.txt", "updatert|start\n"+record+"\nupdatert|end|1\n"))
		_, got, _ := strings.Cut(strings.Join(applied.Warnings, "\n"), "take precedence over loaded ones: ")
		if got != want {
			t.Errorf("%s: got the warnings %q, want one about %q", record, applied.Warnings, want)
		}
	}
}

func TestApplyWarnsOnlyOfRANsThatE2mgrAssignedElsewhere(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "e:1", RANs: []string{"g"}}}})
	for record, want := range map[string]string{"mme_ar|a:1|g": "RAN g at e:1", "mme_ar|e:1|g": "", "mme_ar|a:1|h": ""} {
		applied := w.ApplyFiles(t, apitest.Files("routes.txt", "meid_map|start\n"+record+"\nmeid_map|end|1\n"))
		_, got, _ := strings.Cut(strings.Join(applied.Warnings, "\n"), "removes it: ")
		if got != want {
			t.Errorf("%s: got the warnings %q, want one about %q", record, applied.Warnings, want)
		}
	}
}
