package apply_test

import (
	"net/http"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
)

const withSettings = "create a; policy set a --durable --receipts; group add a g --prefetch 4"

func TestScriptsAndExportsCarryPrefetchAndReceipts(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("s", withSettings))
	exported := w.export(t)
	serial := w.group.View().Graph.Topic("a").Subscriptions[0].Serial

	w.ApplyFiles(t, apitest.Files("s", "policy set a --durable; group add a g"))
	v := w.group.View()
	if group := v.Graph.Topic("a").Subscriptions[0]; group.Prefetch != 0 || group.Serial != serial || v.PolicyOf("a").Receipts {
		t.Errorf("lines without the flags leave %+v and %v", group, v.PolicyOf("a"))
	}

	req := apitest.Files()
	req.Files = exported
	w.ApplyFiles(t, req)
	v = w.group.View()
	if v.Graph.Prefetch("a", "g") != 4 || !v.PolicyOf("a").Receipts {
		t.Errorf("the export gives the prefetch %d and %v", v.Graph.Prefetch("a", "g"), v.PolicyOf("a"))
	}
	if again := w.ApplyFiles(t, req); len(again.Changes) != 0 {
		t.Errorf("a second apply changes %v", again.Changes)
	}
}

func TestExportListsOnlyGroupsInOrderAndPruningRemovesTheOthers(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("s", withSettings+"; group add a b; group add a z"))
	w.group.Must(apitest.SubscribeOp("a", "ice", ""))
	const kept = "group add a b\ngroup add a g --prefetch 4\n"
	if got := w.export(t)[1].Text; got != kept+"group add a z\n" {
		t.Errorf("groups.txt is %q", got)
	}
	w.ApplyFiles(t, apitest.Pruning(apitest.Files("groups.txt", kept)))
	if got := w.export(t)[1].Text; got != kept {
		t.Errorf("after pruning, groups.txt is %q", got)
	}
}

func TestInvalidGroupLinesAreRefused(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("s", withSettings))
	for script, want := range map[string]string{
		"group add a g --prefetch 257":              "from 1 to 256",
		"group add a g --prefetch -1":               "from 1 to 256",
		"group add a g --prefetch":                  "needs an argument",
		"group add a g --prefetch 1,000":            "takes a decimal number",
		"group add a g 4":                           "unexpected word",
		"group add a g --prefetch 1; group add a g": "has another prefetch",
		"group add a.* g":                           "takes no pattern",
		"policy set a --receipts":                   "--receipts needs --durable",
	} {
		w.refuses(t, apitest.Files("s", script), want)
	}
}

func TestUndoFileRestoresAPrefetchUnlessItHasChangedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		change string
		later  []fsm.Op
		want   int
	}{
		"changed":       {change: "group add a g --prefetch 1", want: 4},
		"group removed": {change: "group none", want: 4},
		"changed again": {change: "group add a g --prefetch 1", later: []fsm.Op{fsm.SetGroup{Topic: "a", Name: "g", Prefetch: 9}}, want: 9},
		"removed later": {change: "group add a g --prefetch 1", later: []fsm.Op{fsm.DropGroup{Topic: "a", Name: "g"}}, want: 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.ApplyFiles(t, apitest.Files("s", withSettings))
			req := apitest.Pruning(apitest.Files("s", "policy set a --durable; "+c.change))
			offer := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", "ask")
			if offer.Code != http.StatusPreconditionRequired {
				t.Fatalf("got %d %s, want an undo file", offer.Code, offer.Body)
			}
			w.ApplyFiles(t, req)
			w.group.Must(c.later...)
			undone := w.ApplyFiles(t, apitest.Files("undo", offer.Body.String()))
			v := w.group.View()
			if got := v.Graph.Prefetch("a", "g"); got != c.want || !v.PolicyOf("a").Receipts {
				t.Errorf("got the prefetch %d and %v, want %d and receipts", got, v.PolicyOf("a"), c.want)
			}
			if spared := strings.Contains(strings.Join(undone.Warnings, "\n"), "not undone"); spared != (c.later != nil) {
				t.Errorf("warnings: %q", undone.Warnings)
			}
		})
	}
}

func TestPrefetchIsDecimalUnlessItNamesItsBase(t *testing.T) {
	for text, want := range map[string]int{"010": 10, "09": 9, "+7": 7, "1_0": 10, "0x10": 16, "0o10": 8, "0b10": 2} {
		t.Run(text, func(t *testing.T) {
			w := newFixture(t)
			w.ApplyFiles(t, apitest.Files("s", "create a; policy set a --durable; group add a g --prefetch "+text))
			got := w.group.View().Graph.Prefetch("a", "g")
			if got != want {
				t.Errorf("the prefetch is %d, want %d", got, want)
			}
		})
	}
}
