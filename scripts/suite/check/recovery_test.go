package check_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// A change does not count if another node served it, if it lies outside the span, or if its outcome is not OK.
func TestMajorityServesRequiresAcknowledgedChangeWithinSpan(t *testing.T) {
	change := func(node string, start, end int64, outcome history.Type) history.Op {
		return history.Op{Func: "create", Node: node, Start: start, End: end, Ended: end, Outcome: outcome, In: &history.Value{}, Out: &history.Value{}}
	}
	ops := []history.Op{
		change("n1", 0, 12, history.OK),
		change("n3", 12, 13, history.OK),
		change("n1", 13, history.Never, history.Info),
		change("n2", 14, 15, history.Fail),
		change("n2", 19, 25, history.OK),
	}
	span := check.Span{Start: 10, End: 20}
	wantBroken(t, check.MajorityServes(ops, span, []string{"n1", "n2"}), true)
	if v := check.MajorityServes(ops, check.Span{}, nil); v.Result != check.NotTested {
		t.Errorf("without a lasting fault: verdict = %s, want not tested", v)
	}
	wantBroken(t, check.MajorityServes(append(ops, change("n2", 16, 17, history.OK)), span, []string{"n1", "n2"}), false)
}

func TestRecoveredMeasuresRecoveryAndRequiresEveryNode(t *testing.T) {
	second := int64(time.Second)
	change := func(node string, start, end int64, outcome history.Type) history.Op {
		return history.Op{Func: "create", Node: node, Start: start * second, End: end * second, Ended: end * second, Outcome: outcome, In: &history.Value{}, Out: &history.Value{}}
	}
	ops := []history.Op{
		change("n1", 0, 0, history.OK),
		change("n1", 1, 4, history.Fail),
		change("n2", 2, 6, history.OK), // requested before the fault ends
		change("n2", 7, 8, history.OK),
		change("n1", 8, 9, history.OK),
	}
	faults := []check.Fault{defined(check.Fault{Kind: "kill", Start: 1 * second, End: 5 * second})}
	faultFree := check.Span{Start: 7 * second, End: 20 * second}

	got := check.Recovered(ops, faults, faultFree, []string{"n1", "n2"}, 3*time.Second)
	wantBroken(t, got.Verdict, false)
	if d := cmp.Diff(got.Recovery["kill"], check.Latency{Count: 1, P50: 3 * time.Second, P99: 3 * time.Second, Max: 3 * time.Second}); d != "" {
		t.Errorf("recovery (-got +want):\n%s", d)
	}
	if d := cmp.Diff(got.Gap["kill"], check.Latency{Count: 1, P50: 5 * time.Second, P99: 5 * time.Second, Max: 5 * time.Second}); d != "" {
		t.Errorf("gap (-got +want):\n%s", d)
	}
	if got.Availability != 0.4 { // seconds 0, 1, 2, 7 and 8 have a request; 0 and 8 also have a success
		t.Errorf("availability = %v, want 0.4", got.Availability)
	}

	wantBroken(t, check.Recovered(ops, faults, faultFree, []string{"n1", "n2"}, time.Second).Verdict, true)
	wantBroken(t, check.Recovered(ops, faults, check.Span{}, []string{"n1", "n2"}, time.Minute).Verdict, true)
	wantBroken(t, check.Recovered(ops, faults, faultFree, []string{"n1", "n2", "n3"}, time.Minute).Verdict, true)
}

func TestServicesComputesAvailabilityAndLatencyByPhase(t *testing.T) {
	op := func(function string, start, took time.Duration, outcome history.Type) history.Op {
		return history.Op{Func: function, Start: int64(start), End: int64(start + took), Ended: int64(start + took), Outcome: outcome, In: &history.Value{}, Out: &history.Value{}}
	}
	const second, ms = time.Second, time.Millisecond
	ops := []history.Op{
		op("create", 0, 2*ms, history.OK),
		op("unlink", 1*second, 4*ms, history.OK), // the first fault has started
		op("create", 2*second, 5*ms, history.Fail),
		op("create", 2*second, 6*ms, history.OK),
		op("create", 3*second, 5*ms, history.Info), // the only request in its second
		op("link", 9*second, 8*ms, history.OK),
		op("stale", 9*second, ms, history.OK),
	}
	got := check.Services(ops, []check.Fault{defined(check.Fault{Kind: "kill", Start: int64(second), End: int64(2 * second)})}, check.Span{Start: int64(8 * second)})
	want := []check.Service{
		{Class: "changes of topics and links", Availability: 0.8, Before: check.Latency{Count: 1, P50: 2 * ms, P99: 2 * ms, Max: 2 * ms},
			During: check.Latency{Count: 2, P50: 4 * ms, P99: 6 * ms, Max: 6 * ms}, After: check.Latency{Count: 1, P50: 8 * ms, P99: 8 * ms, Max: 8 * ms}},
		{Class: "stale reads", Availability: 1, After: check.Latency{Count: 1, P50: ms, P99: ms, Max: ms}},
	}
	if d := cmp.Diff(got, want); d != "" {
		t.Errorf("services (-got +want):\n%s", d)
	}
}
