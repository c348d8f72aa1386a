package check_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// planned returns a leave of the node as a planned step. The times are in seconds.
func planned(node string, from, to float64) []check.Fault {
	return check.MarkPlanned([]check.Fault{verbAt("churn", "leave", from, to, node)})
}

// lossesByCause returns the counts of a verdict's losses that are not 0.
func lossesByCause(v check.Verdict) map[string]int {
	counts := map[string]int{}
	for _, l := range v.Losses {
		if l.Lost > 0 {
			counts[l.Cause] = l.Lost
		}
	}
	return counts
}

func wantLosses(t *testing.T, v check.Verdict, want map[string]int) {
	t.Helper()
	if want == nil {
		want = map[string]int{}
	}
	if d := cmp.Diff(lossesByCause(v), want); d != "" {
		t.Errorf("losses (-got +want):\n%s", d)
	}
}

func TestStepIsPlannedOnlyIfGracefulAndUndisturbed(t *testing.T) {
	stop := verbAt("kill", "stop", 30, 32, "n1")
	derived, ineffective := stop, stop
	derived.Derived = true
	ineffective.Effect |= check.Unresponsive

	for name, c := range map[string]struct {
		step   check.Fault
		others []check.Fault
		want   bool
	}{
		"stop":            {step: stop, want: true},
		"drain":           {step: verbAt("kill", "drain", 30, 32, "n1"), want: true},
		"leave":           {step: verbAt("churn", "leave", 30, 32, "n1"), want: true},
		"remove":          {step: verbAt("churn", "remove", 30, 32, "n1"), want: true},
		"kill":            {step: verbAt("kill", "kill", 30, 32, "n1")},
		"replace":         {step: verbAt("churn", "replace", 30, 32, "n1")},
		"two nodes":       {step: verbAt("kill", "stop", 30, 32, "n1", "n2")},
		"derived":         {step: derived},
		"without effect":  {step: ineffective},
		"after a step":    {step: stop, others: planned("n2", 25, 27), want: true},
		"right after one": {step: stop, others: planned("n2", 25, 29)},
		"during another":  {step: stop, others: planned("n2", 31, 40)},
		"after a kill":    {step: stop, others: []check.Fault{verbAt("kill", "kill", 15, 16, "n2")}},
		"long after one":  {step: stop, others: []check.Fault{verbAt("kill", "kill", 13, 14, "n2")}, want: true},
		"before a delay":  {step: stop, others: []check.Fault{verbAt("delay", "delay", 36, 40, "n2")}},
		"during a backup": {step: stop, others: []check.Fault{verbAt("backup", "backup", 30, 31, "n2")}, want: true},
	} {
		if got := check.MarkPlanned(append([]check.Fault{c.step}, c.others...))[0].Planned; got != c.want {
			t.Errorf("%s: planned = %v, want %v", name, got, c.want)
		}
	}
}

func TestPlannedStepExcusesNoIceEvent(t *testing.T) {
	leave := planned("n1", 29, 31)
	for name, c := range map[string]struct {
		outcome history.Type
		written bool
		faults  []check.Fault
		want    map[string]int
	}{
		"acknowledged":           {history.OK, false, leave, map[string]int{"planned step": 1}},
		"call in flight":         {history.Info, false, leave, nil},
		"oneway in transit":      {history.Info, true, leave, map[string]int{"planned step": 1}},
		"oneway at another node": {history.Info, true, planned("n2", 29, 31), nil},
		"oneway before the step": {history.Info, true, planned("n1", 33, 35), nil},
		"oneway in a crash":      {history.Info, true, []check.Fault{verbAt("kill", "kill", 29, 31, "n1")}, nil},
		"step of an older release": {history.OK, false, []check.Fault{verbAt("churn", "leave", 29, 31, "n1")},
			map[string]int{"removed node or faulty disk": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			event := sent(1, "C", 3)
			event.Outcome, event.Written = c.outcome, c.written
			event.Start, event.End = millis(30_000, 30_000).Start, millis(30_000, 30_001).End
			run := faultFreeRun()
			run.Sent, run.Got = []check.Publication{event}, nil
			run.Faults, run.QuietFrom = c.faults, 0

			verdicts := run.check().Verdicts
			v := verdicts[slices.IndexFunc(verdicts, func(v check.Verdict) bool { return v.Check == check.EventsDuringFaults })]
			wantBroken(t, v, c.want["planned step"] > 0)
			wantLosses(t, v, c.want)
		})
	}
}

// In natsRun, n1 has the publisher and the members that get the messages.
func TestPlannedStepExcusesOnlyItsOwnNATSSubscriberAndCallsInFlight(t *testing.T) {
	const toN2, toGroup, toResponder, none = 6, 8, 9, -1
	const topicMessage, request = 0, 3
	lost, missed := map[string]int{"planned step": 1}, map[string]int{"missed while disconnected": 1}

	for name, c := range map[string]struct {
		step            []check.Fault
		missing, failed int
		responderOnN2   bool
		broken          bool
		want            map[string]int
	}{
		"subscriber of the node":       {step: planned("n2", 29, 31), missing: toN2, failed: none, want: missed},
		"subscriber of another node":   {step: planned("n1", 29, 31), missing: toN2, failed: none, broken: true, want: lost},
		"subscriber before the step":   {step: planned("n2", 33, 35), missing: toN2, failed: none, broken: true, want: lost},
		"queue group":                  {step: planned("n2", 29, 31), missing: toGroup, failed: none, broken: true, want: lost},
		"flush at the node":            {step: planned("n1", 29, 31), missing: toN2, failed: topicMessage},
		"flush at another node":        {step: planned("n2", 29, 31), missing: none, failed: topicMessage, broken: true},
		"request at the node":          {step: planned("n1", 29, 31), missing: toResponder, failed: request},
		"request to its responder":     {step: planned("n2", 29, 31), missing: none, failed: request, responderOnN2: true},
		"request to another responder": {step: planned("n2", 29, 31), missing: none, failed: request, broken: true},
		"request to nobody":            {step: planned("n2", 29, 31), missing: toResponder, failed: request, broken: true, want: lost},
	} {
		t.Run(name, func(t *testing.T) {
			run := natsRun()
			run.Faults = c.step
			if c.responderOnN2 {
				run.Records[toResponder] = deliveredOn(run.Records[request], "n2")
			}
			if c.failed != none {
				run.Records[c.failed].Outcome = history.Info
			}
			if c.missing != none {
				run.Records = slices.Delete(run.Records, c.missing, c.missing+1)
			}

			v := check.NATS(run)[4]
			wantBroken(t, v, c.broken)
			wantLosses(t, v, c.want)
			if got, _ := check.SumLosses(v.Losses); got != c.want["planned step"] {
				t.Errorf("%d deliveries count as lost, want %d", got, c.want["planned step"])
			}
		})
	}
}

func TestPlannedStepLosesOnlyTheCallsToAStalledSubscriber(t *testing.T) {
	type records = []check.BacklogRecord
	stop := check.MarkPlanned([]check.Fault{verbAt("kill", "stop", 10, 12, "n1")})
	early, stalled := received(1, 1000, 0, 9990), stopped(check.Stalled, 9000, 20_000)
	rest := func(first, last int) check.BacklogRecord { return received(first, last, 20_000, 21_000) }

	for name, c := range map[string]struct {
		records records
		faults  []check.Fault
		lost    int
	}{
		"complete":               {records{early, rest(1001, 10_000)}, stop, 0},
		"last second of a stop":  {records{early, rest(1001, 9500)}, stop, 500},
		"in flight at a stop":    {records{early, rest(1002, 10_000)}, stop, 1},
		"in flight at a leave":   {records{early, rest(1002, 10_000)}, planned("n1", 10, 12), 1},
		"stalled":                {records{early, stalled, rest(1006, 10_000)}, planned("n1", 10, 12), 0},
		"stalled loses one more": {records{early, stalled, rest(1007, 10_000)}, planned("n1", 10, 12), 1},
		"leave that is a fault":  {records{early, rest(1006, 10_000)}, []check.Fault{verbAt("churn", "leave", 10, 12, "n1")}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun(c.records, nil)
			run.Faults = c.faults

			verdicts := check.Backlogs(run)
			wantBroken(t, verdicts[3], c.lost > 0)
			if got := lossesByCause(verdicts[1])["planned step"]; got != c.lost {
				t.Errorf("lost in the planned step: %d, want %d", got, c.lost)
			}
		})
	}
}

func TestPlannedStepExcusesNoEventOfAProcedureOrOfATopicThatChanges(t *testing.T) {
	stop := []check.Fault{verbAt("kill", "stop", 11, 12, "n1")}
	pair := check.PairState{Topics: [2]string{"a", "b"}, Subscribed: [2]bool{true, false}}
	steered := []check.SteeredEvent{{ID: "1", Node: "n1", Pair: &pair, Span: secondsSpan(10, 10)}}

	for isPlanned, faults := range map[bool][]check.Fault{false: stop, true: check.MarkPlanned(stop)} {
		wantBroken(t, check.Steering(steered, nil, faults), isPlanned)

		broken, _ := judgePrograms(programRecords{eventAccepted(10, 1, "n1", "a")}, faults...)
		if got := slices.Contains(broken, check.ProceduresNoLoss); got != isPlanned {
			t.Errorf("planned = %v: the loss in a procedure is a violation = %v", isPlanned, got)
		}
	}
}
