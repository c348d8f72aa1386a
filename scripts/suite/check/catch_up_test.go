package check_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestCaughtUpLimitsCatchUpTimeAfterHeal(t *testing.T) {
	const second = int64(time.Second)
	at := func(node string, seconds float64, index uint64) history.Op {
		end := int64(seconds * float64(second))
		return history.Op{Func: "digest", Node: node, Outcome: history.OK, Start: end - 1, End: end, In: &history.Value{}, Out: &history.Value{Index: index}}
	}
	moved := func(seconds float64, index uint64) history.Op {
		end := int64(seconds * float64(second))
		return history.Op{Func: "own", Node: "n1", Outcome: history.OK, Start: end - second/10, End: end, In: &history.Value{}, Out: &history.Value{Version: index}}
	}
	poll := func(seconds float64) history.Op { // a watcher's poll of a node outside the cluster
		start := int64(seconds * float64(second))
		return history.Op{Process: check.PollerPrefix + "n9", Func: "digest", Node: "n9", Outcome: history.Fail, Start: start, End: start + 1, Ended: start + 1, In: &history.Value{}, Out: &history.Value{}}
	}
	fault := func(kind string, from, to int64) check.Fault {
		return defined(check.Fault{Kind: kind, Nodes: []string{"n2"}, Start: from * second, End: to * second})
	}
	cut := fault("partition", 1, 5)
	faultFree := check.Span{Start: 20 * second, End: 30 * second}
	// n1 is at index 7 at the heal in second 5, and at index 9 at the final heal.
	complete := []history.Op{at("n1", 4, 7), at("n2", 4, 3), at("n1", 6, 8), at("n2", 6, 7), at("n1", 19, 9), at("n2", 19, 9), at("n1", 21, 9), at("n2", 21, 9)}
	without := func(i int) []history.Op { return slices.Concat(complete[:i], complete[i+1:]) }
	for name, c := range map[string]struct {
		ops       []history.Op
		faults    []check.Fault
		faultFree check.Span
		broken    bool
		heals     int
	}{
		"kept":                                       {ops: complete, faults: []check.Fault{cut}, faultFree: faultFree, heals: 2},
		"behind after a heal":                        {ops: without(3), faults: []check.Fault{cut}, faultFree: faultFree, broken: true, heals: 2},
		"behind during another fault":                {ops: append(without(3), at("n1", 10, 8), at("n2", 10, 8)), faults: []check.Fault{cut, fault("kill", 6, 9)}, faultFree: faultFree, heals: 2}, // the kill's heal and the final heal
		"behind, possibly not a member":              {ops: without(3), faults: []check.Fault{fault("churn", 0, 1), cut}, faultFree: faultFree, heals: 1},
		"a node that starts late":                    {ops: append(without(3), at("n2", 9, 5), at("n2", 10.5, 7)), faults: []check.Fault{fault("kill", 1, 5)}, faultFree: faultFree, heals: 2},
		"a node that starts late and is behind then": {ops: append(without(3), at("n2", 6, 5), at("n2", 8.5, 7)), faults: []check.Fault{fault("kill", 1, 5)}, faultFree: faultFree, broken: true, heals: 2},
		"behind after the last heal":                 {ops: append(without(7), at("n2", 20.2, 8), at("n2", 22.5, 9)), faults: []check.Fault{cut}, faultFree: faultFree, broken: true, heals: 2},
		"behind during a machine stall":              {ops: append(without(7), at("n2", 20.2, 8), at("n2", 22.5, 9), poll(20), poll(20.25), poll(21.5)), faults: []check.Fault{cut}, faultFree: faultFree, heals: 2},
		"behind after a machine stall":               {ops: append(without(7), at("n2", 20.2, 8), at("n2", 22.5, 9), poll(18), poll(20.2), poll(20.45), poll(20.7)), faults: []check.Fault{cut}, faultFree: faultFree, broken: true, heals: 2},
		"behind, with much to catch up":              {ops: append(without(7)[:5:5], at("n1", 19, 3003), at("n1", 21, 3003), at("n2", 20.1, 8), at("n2", 25, 3003)), faults: []check.Fault{cut}, faultFree: faultFree, heals: 2},
		"behind, as it was replaced":                 {ops: append(without(7)[:5:5], at("n1", 19, 3003), at("n2", 18, 3003), at("n2", 19, 3), at("n1", 21, 3003), at("n2", 20.1, 8), at("n2", 25, 3003)), faults: []check.Fault{cut}, faultFree: faultFree, heals: 2},
		"catches up too slowly":                      {ops: append(without(7)[:5:5], at("n1", 19, 3003), at("n1", 21, 3003), at("n2", 20.1, 8), at("n2", 25.2, 3003)), faults: []check.Fault{cut}, faultFree: faultFree, broken: true, heals: 2},
		"never catches up after the last heal":       {ops: without(7), faults: []check.Fault{cut}, faultFree: faultFree, broken: true, heals: 2},
		"behind after churn, at the last heal":       {ops: without(7), faults: []check.Fault{fault("churn", 1, 5)}, faultFree: faultFree, broken: true, heals: 1},
		"run ends before the last heal":              {ops: complete, faults: []check.Fault{cut}, broken: true, heals: 1},
		"index decreases after the last heal":        {ops: append(without(7), at("n2", 21, 8)), faults: nil, faultFree: faultFree, broken: true, heals: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := check.CaughtUp(c.ops, c.faults, c.faultFree, []string{"n1", "n2"}, check.CatchUpLimit)
			wantBroken(t, r.Verdict, c.broken)
			if r.Heal.Count != c.heals {
				t.Errorf("heals = %d, want %d", r.Heal.Count, c.heals)
			}
		})
	}

	// The replication delay covers only changes that reached every node without overlapping a fault.
	ops := append(slices.Clone(complete), moved(3, 7), moved(18, 9), moved(18.5, 9), moved(21.5, 10))
	r := check.CaughtUp(ops, []check.Fault{cut}, faultFree, []string{"n1", "n2"}, check.CatchUpLimit)
	wantBroken(t, r.Verdict, false)
	if r.Replication != (check.Latency{Count: 2, P50: time.Second / 2, P99: time.Second, Max: time.Second}) || r.P99 != time.Second {
		t.Errorf("spread = %+v, p99 = %s, want 2 changes of 0.5s and 1s", r.Replication, r.P99)
	}
	if !strings.Contains(r.Verdict.Checked, "2 ends of faults; the slowest catch-up took 1s") {
		t.Errorf("Checked = %q, want 2 heals within 1s", r.Verdict.Checked)
	}
}
