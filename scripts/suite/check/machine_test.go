package check_test

import (
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

var (
	idle    = history.Load{Late: 20 * time.Millisecond, Running: time.Second / 4, Waiting: time.Second / 2}
	starved = history.Load{Running: time.Second / 10, Waiting: 3 * time.Second, Others: .7}
	ownLoad = history.Load{Late: 20 * time.Millisecond, Running: time.Second / 10, Waiting: 3 * time.Second}
	frozen  = history.Load{Late: 900 * time.Millisecond}
)

// machineWith measures a run of 60 s that had the load from one second to another, and was idle otherwise.
func machineWith(load history.Load, from, to float64) check.Machine {
	var notes []history.Event
	for second := 0.0; second < 60; second++ {
		l := idle
		if second >= from && second < to {
			l = load
		}
		l.Since = at(second)
		notes = append(notes, history.Event{Func: history.LoadNote, Time: at(second + 1), Value: &history.Value{Load: &l}})
	}
	return check.MeasureMachine(notes)
}

func TestMachineIsTooBusyIfOverloadedForLong(t *testing.T) {
	for name, c := range map[string]struct {
		machine    check.Machine
		overloaded time.Duration
		tooBusy    bool
	}{
		"idle":         {machineWith(idle, 0, 0), 0, false},
		"briefly":      {machineWith(starved, 10, 13), 3 * time.Second, false},
		"no processor": {machineWith(starved, 10, 40), 30 * time.Second, true},
		"own load":     {machineWith(ownLoad, 10, 40), 0, false},
		"late timers":  {machineWith(frozen, 10, 40), 30 * time.Second, true},
		"not measured": {check.MeasureMachine(nil), 0, false},
	} {
		if m := c.machine; m.Overloaded != c.overloaded || m.TooBusy != c.tooBusy {
			t.Errorf("%s: got %+v, want overloaded for %s and too busy = %v", name, m, c.overloaded, c.tooBusy)
		}
	}
}

func TestReviewExcusesOnlyTimeLimitsMissedDuringAnOverload(t *testing.T) {
	slow := opAt("create", "n1", 20, history.Fail)
	slow.Ended = at(25)
	acknowledged := opAt("create", "n1", 21, history.OK)
	for name, c := range map[string]struct {
		machine check.Machine
		ops     []history.Op
		want    check.Result
	}{
		"slow on an idle machine":     {machineWith(idle, 0, 0), []history.Op{slow}, check.Broken},
		"slow during the overload":    {machineWith(starved, 19, 24), []history.Op{slow}, check.TooBusy},
		"slow before the overload":    {machineWith(starved, 30, 60), []history.Op{slow}, check.Broken},
		"acknowledged without quorum": {machineWith(starved, 0, 60), []history.Op{acknowledged}, check.Broken},
		"both":                        {machineWith(starved, 0, 60), []history.Op{slow, acknowledged}, check.Broken},
		"in time during the overload": {machineWith(starved, 0, 60),
			[]history.Op{opAt("create", "n1", 20, history.Fail)}, check.Kept},
	} {
		faults := []check.Fault{heldFault("kill", 10, 50, "n2", "n3")}
		v := check.NoQuorum(c.ops, faults, []string{"n1", "n2", "n3"}, 5*time.Second).Verdict
		if got := c.machine.Review(v); got.Result != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestCatchUpThatNeededLongStallsIsNotKept(t *testing.T) {
	report := func(node string, seconds float64, index uint64) history.Op {
		o := opAt("digest", node, seconds, history.OK)
		o.Process, o.Out.Index = check.PollerPrefix+node, index
		return o
	}
	ops := []history.Op{report("n1", 9, 7), report("n1", 11, 7), report("n2", 11, 3), report("n2", 50, 7)}
	v := check.CaughtUp(ops, nil, check.Span{Start: at(10), End: at(60)}, []string{"n1", "n2"}, time.Second).Verdict
	if got := machineWith(frozen, 11, 50).Review(v); got.Result != check.TooBusy {
		t.Errorf("got %s, want %s", got, check.TooBusy)
	}
}

func TestOverloadExcusesOnlyASequenceThatTimedOutAndWasSafe(t *testing.T) {
	for _, c := range []struct {
		kind string
		took float64
		want check.Result
	}{{"turnover", 5, check.TooBusy}, {"turnover", 4, check.Broken}, {"late", 5, check.Broken}} {
		o := opAt(c.kind, "n1", 20, history.Fail)
		o.Ended = at(20 + c.took)
		if v := machineWith(starved, 0, 60).Review(check.Sequences([]history.Op{o}, c.kind)); v.Result != c.want {
			t.Errorf("%+v: %s", c, v)
		}
	}
}
