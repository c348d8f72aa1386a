package plan_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/internal/plan"
)

func setLatest(pattern string) fsm.Op {
	return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Latest: true}}
}

func TestPlanNamesExactlyTheTopicsThatLoseTheirValuesOrReceipts(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a.x"}, fsm.CreateTopic{Name: "a.y"}, fsm.CreateTopic{Name: "b"}, setLatest("a.*"), setLatest("c"))
	drop := fsm.DropPolicy{Pattern: "a.*"}
	set := func(p fsm.Policy) fsm.Op {
		p.Pattern = "a.*"
		return fsm.SetPolicy{Policy: p}
	}
	both := []string{"a.x", "a.y"}

	for name, c := range map[string]struct {
		ops          []fsm.Op
		cleared      []string
		endsReceipts bool
	}{
		"removed":               {ops: []fsm.Op{drop}, cleared: both, endsReceipts: true},
		"replaced":              {ops: []fsm.Op{set(fsm.Policy{MaxAge: time.Second})}, cleared: both, endsReceipts: true},
		"replaced by receipts":  {ops: []fsm.Op{set(fsm.Policy{Durable: true, Receipts: true})}, cleared: both},
		"narrowed":              {ops: []fsm.Op{drop, setLatest("a.x")}, cleared: []string{"a.y"}, endsReceipts: true},
		"widened":               {ops: []fsm.Op{drop, setLatest(">")}},
		"extended":              {ops: []fsm.Op{set(fsm.Policy{Latest: true, MaxAge: time.Second})}},
		"given a key":           {ops: []fsm.Op{set(fsm.Policy{Latest: true, Key: "id"})}, cleared: both},
		"removed without topic": {ops: []fsm.Op{fsm.DropPolicy{Pattern: "c"}}},
		"destroyed":             {ops: []fsm.Op{fsm.DestroyTopic{Name: "a.x"}, fsm.DestroyTopic{Name: "b"}}, cleared: []string{"a.x"}},
		"destroyed and removed": {ops: []fsm.Op{fsm.DestroyTopic{Name: "a.x"}, fsm.DestroyTopic{Name: "a.y"}, drop}, cleared: both},
	} {
		change := plan.Transition{Before: before, After: after(t, before, fsm.Batch{Ops: c.ops})}
		p := change.Plan(t.Context())
		warnings := strings.Join(p.Warnings, "\n")

		clears := len(c.cleared) > 0
		if !slices.Equal(p.Cleared, c.cleared) || p.NeedsConsent() != clears || strings.Contains(warnings, "this clears") != clears {
			t.Errorf("%s: got %+v, want the values of %q cleared", name, p, c.cleared)
		}
		if change.EndsReceipts() != c.endsReceipts || strings.Contains(warnings, "receipt") != c.endsReceipts {
			t.Errorf("%s: ends receipts: %t, want %t; warnings %q", name, change.EndsReceipts(), c.endsReceipts, warnings)
		}
	}
}

func TestReceiptsDoNotEndIfLatestReplacesThem(t *testing.T) {
	before := stateOf(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Receipts: true}})
	if (plan.Transition{Before: before, After: after(t, before, setLatest("a"))}).EndsReceipts() {
		t.Error("the receipts end")
	}
}

func TestPlanNamesNoClearedTopicThatAGrantHides(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "secret"}, setLatest("*"),
		fsm.SetGrant{Grant: access.Grant{Who: "cert:app", Subscribe: []string{"a"}}})
	change := plan.Transition{Before: before, After: after(t, before, fsm.DropPolicy{Pattern: "*"}), Viewer: before.Grants.For(clientOf["cert:app"])}
	if got := change.Cleared(); !slices.Equal(got, []string{"a"}) {
		t.Errorf("got %q, want only a", got)
	}
}

func TestPlanWarnsIfATopicWithReceiversGainsLatestWithoutAKey(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "held"}, fsm.CreateTopic{Name: "idle"}, setLatest("held"),
		subscribe("a", "s"), subscribe("held", "s"), fsm.Link{From: "idle", To: "held"})
	withKey := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Latest: true, Key: "id"}}

	for op, want := range map[fsm.Op]string{setLatest("*"): `with --latest and no --key, "a" will hold`, setLatest("idle"): "", withKey: ""} {
		got := strings.Join(plan.Transition{Before: before, After: after(t, before, op)}.Plan(t.Context()).Warnings, "\n")
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%v: the warnings are %q, want %q", op, got, want)
		}
	}
}
