package plan_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/transport/http/api"
)

var (
	withoutReceipts = fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}
	withReceipts    = fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Receipts: true}}
)

func TestPlanListsAPrefetchAndLosesNoBacklogByIt(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, withoutReceipts, fsm.SetGroup{Topic: "a", Name: "changed", Prefetch: 4},
		fsm.SetGroup{Topic: "a", Name: "kept", Prefetch: 4})
	next := after(t, before, fsm.SetGroup{Topic: "a", Name: "changed", Prefetch: 1}, fsm.SetGroup{Topic: "a", Name: "new", Prefetch: 2})
	want := api.Plan{Changes: []api.Change{
		{Op: "prefetch", From: "a", To: "group/changed", Group: "changed", Prefetch: 1, Was: 4},
		{Op: "subscribe", From: "a", To: "group/new", Group: "new", Prefetch: 2},
	}}
	if diff := cmp.Diff(want, transition(before, next).Plan(t.Context())); diff != "" {
		t.Errorf("the plan differs (-want +got):\n%s", diff)
	}
}

func TestPlanWarnsOnlyIfAPolicyEndsReceipts(t *testing.T) {
	for _, was := range []fsm.SetPolicy{withoutReceipts, withReceipts} {
		for _, is := range []fsm.SetPolicy{withoutReceipts, withReceipts} {
			before := stateOf(t, was)
			warnings := strings.Join(transition(before, after(t, before, is)).Plan(t.Context()).Warnings, "\n")
			if strings.Contains(warnings, "this ends --receipts for a") != (was == withReceipts && is == withoutReceipts) {
				t.Errorf("from %v to %v: %q", was.Policy, is.Policy, warnings)
			}
		}
	}
}
