package plan_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/http/api"
)

func durable(pattern string) fsm.Op {
	return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Durable: true, Keep: time.Hour}}
}

func TestPlanOfAPolicyFindsWhatASearchOfAllTopicsFinds(t *testing.T) {
	names := []string{"", "*", "a", "a b.c", "a*.c", "a.", "a..c", "a.b", "a.b.c", "ab"}
	v := stateOf(t)
	for _, name := range names {
		v = after(t, v, fsm.CreateTopic{Name: name}, subscribe(name, "s"))
	}
	for i, name := range names[1:] {
		v = after(t, v, fsm.Link{From: names[i], To: name})
	}
	for _, pattern := range []string{">", "*", "%", "%2A", "a", "a.>", "a.*", "*.c", "a.*.c", "a%20b.*", "a%20b.c", "a*.>", "a%2E", "none"} {
		matches := func(name string) bool { return subject.Matches(pattern, subject.Append(nil, name)) }
		var matched, warnings, atRisk []string
		for i, name := range names {
			if matches(name) {
				matched = append(matched, name)
			}
			if i > 0 && matches(names[i-1]) && !matches(name) {
				warnings = append(warnings, api.Link{From: names[i-1], To: name}.DurabilityWarning())
			}
		}
		all := after(t, v, durable(">"))
		for _, before := range []*fsm.View{v, all} {
			if got := transition(before, after(t, v, durable(pattern))).Plan(t.Context()).Warnings; !slices.Equal(got, warnings) {
				t.Errorf("%s after %v: got %q, want %q", pattern, before.Policies, got, warnings)
			}
		}
		expiring := after(t, all, fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, MaxAge: time.Hour}})
		for _, d := range transition(all, expiring).Plan(t.Context()).AtRisk {
			atRisk = append(atRisk, d.Topic)
		}
		if !slices.Equal(atRisk, matched) {
			t.Errorf("%s: %q are at risk, want %q", pattern, atRisk, matched)
		}
	}
}

func TestPlanOfOneTopicsPolicyAllocatesTheSameInALargerGraph(t *testing.T) {
	allocations := func(size int) float64 {
		ops := []fsm.Op{fsm.CreateTopic{Name: "hub"}, durable("hub")}
		for i := range size {
			name := fmt.Sprint("t.", i)
			ops = append(ops, fsm.CreateTopic{Name: name}, fsm.Link{From: "hub", To: name})
		}
		before := stateOf(t, fsm.Batch{Ops: ops})
		change := transition(before, after(t, before, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "t.1", MaxAge: time.Hour}}))
		change.Pattern = "t.1"
		return testing.AllocsPerRun(10, func() { change.Plan(t.Context()) })
	}
	if small, large := allocations(100), allocations(1000); large > 1.5*small {
		t.Errorf("%v allocations, against %v at a tenth of the size", large, small)
	}
}

func TestBacklogThatOutlastsItsPolicyNeedsConsent(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, subscribe("a", "s"))
	for _, op := range []fsm.Op{fsm.DestroyTopic{Name: "a"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", MaxAge: time.Second}}} {
		for _, outlasts := range []bool{true, false} {
			change := transition(before, after(t, before, op))
			change.Outlasting = func() map[topics.ID]bool { return map[topics.ID]bool{before.Graph.ID("a"): outlasts} }
			if p := change.Plan(t.Context()); p.NeedsConsent() != outlasts {
				t.Errorf("%+v, with a durable backlog %t: %+v", op, outlasts, p)
			}
		}
	}
}
