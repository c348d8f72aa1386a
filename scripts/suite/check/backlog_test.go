package check_test

import (
	"slices"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func millis(start, end int) check.Span {
	return check.Span{Start: int64(start) * int64(time.Millisecond), End: int64(end) * int64(time.Millisecond)}
}

func faultAt(kind, node string, start, end int) check.Fault {
	span := millis(start, end)
	return defined(check.Fault{Kind: kind, Nodes: []string{node}, Start: span.Start, End: span.End, Held: span})
}

func received(first, last, start, end int) check.BacklogRecord {
	return check.BacklogRecord{Kind: check.Received, Node: "n1", Subscriber: "s", First: first, Last: last,
		Span: millis(start, end)}
}

func stopped(kind check.BacklogKind, start, end int) check.BacklogRecord {
	return check.BacklogRecord{Kind: kind, Node: "n1", Subscriber: "s", Span: millis(start, end)}
}

// crashRun returns a run in which n1 accepts event k at k ms, in batches of 100, until it is killed at 10 s.
func crashRun(records []check.BacklogRecord, faults []check.Fault) check.BacklogRun {
	run := check.BacklogRun{Subscribers: []string{"s"}, Records: records,
		Faults: append(faults, faultAt("kill", "n1", 10_000, 12_000))}
	for last := 100; last <= 10_000; last += 100 {
		run.Records = append(run.Records, check.BacklogRecord{Kind: check.Accepted, Node: "n1", First: last - 99,
			Last: last, Span: millis(last-99, last-1)})
	}
	return run
}

func wantResults(t *testing.T, verdicts []check.Verdict, want ...check.Result) {
	t.Helper()
	for i, v := range verdicts[:len(want)] {
		if v.Result != want[i] {
			t.Errorf("got %s\nwant %s", v, want[i])
		}
	}
}

func TestBacklogsAllowOnlyTheDocumentedLoss(t *testing.T) {
	const kept, broken, untested = check.Kept, check.Broken, check.NotTested
	type records = []check.BacklogRecord
	away, stalled := stopped(check.Unreachable, 0, 20_000), stopped(check.Stalled, 0, 20_000)
	late := func(first, last int) check.BacklogRecord { return received(first, last, 20_000, 21_000) }
	early, served := received(1, 800, 0, 6900), received(801, 1000, 9100, 9990)
	fast := received(801, 2300, 9100, 9990)
	for name, c := range map[string]struct {
		records                 records
		faults                  []check.Fault
		resting, draining, once check.Result
	}{
		"last second lost":       {records{away, late(1, 9000)}, nil, kept, untested, kept},
		"one more lost":          {records{away, late(1, 8999)}, nil, broken, untested, kept},
		"all lost":               {records{away}, nil, broken, untested, untested},
		"first lost at rest":     {records{away, late(2, 9000)}, nil, broken, untested, kept},
		"stalled":                {records{stalled, received(1, 1, 5, 5), late(2, 9000)}, nil, kept, untested, kept},
		"stalled loses the next": {records{stalled, received(1, 1, 5, 5), late(3, 9000)}, nil, broken, untested, kept},
		"stalled just now": {records{stalled, received(1, 1, 9500, 9500), late(8, 9000)}, nil,
			untested, untested, kept},
		"served loses its rate": {records{early, served, late(1206, 9000)}, nil, untested, kept, kept},
		"served loses one more": {records{early, served, late(1207, 9000)}, nil, untested, broken, kept},
		"fast loses its rate":   {records{early, fast, late(3806, 9000)}, nil, untested, kept, kept},
		"fast loses more":       {records{early, fast, late(3807, 9000)}, nil, untested, broken, kept},
		"served loses elsewhere": {records{early, served, late(1001, 5000), late(5002, 9000)}, nil,
			broken, kept, kept},
		"nearly all may be lost": {records{received(1, 4000, 9100, 9990)}, nil, untested, broken, kept},
		"too fast to test":       {records{received(1, 4000, 9100, 9990), late(4001, 9000)}, nil, untested, untested, kept},
		"small backlog":          {records{received(1, 8500, 0, 8900), late(8501, 9000)}, nil, untested, untested, kept},
		"repeated":               {records{early, served, late(1000, 9000)}, nil, untested, kept, broken},
		"overtaken":              {records{away, late(9500, 9500), late(1, 9000)}, nil, kept, untested, broken},
		"altered":                {records{away, late(1, 9000), late(0, 0)}, nil, kept, untested, broken},
		"slow disk": {records{away, late(1, 7000)}, []check.Fault{faultAt("diskslow", "n1", 7500, 9500)},
			kept, untested, kept},
		"slow disk, more lost": {records{away, late(1, 6900)}, []check.Fault{faultAt("diskslow", "n1", 7500, 9500)},
			broken, untested, kept},
		"slow disk long before": {records{away, late(1, 8900)}, []check.Fault{faultAt("diskslow", "n1", 5000, 8000)},
			broken, untested, kept},
		"slow disk elsewhere": {records{away, late(1, 7000)}, []check.Fault{faultAt("diskslow", "n2", 7500, 9500)},
			broken, untested, kept},
		"slow machine": {records{away, late(1, 8500), {Kind: check.SlowSync, Span: millis(9200, 9700)}}, nil,
			kept, untested, kept},
		"replaced before": {records{away, late(3001, 9000)}, []check.Fault{faultAt("churn", "n1", 2000, 3000)},
			kept, untested, kept},
		"replaced before, more lost": {records{away, late(3002, 9000)},
			[]check.Fault{faultAt("churn", "n1", 2000, 3000)},
			broken, untested, kept},
		"replaced afterwards": {records{away}, []check.Fault{faultAt("churn", "n1", 15_000, 16_000)},
			untested, untested, untested},
	} {
		t.Run(name, func(t *testing.T) {
			wantResults(t, check.Backlogs(crashRun(c.records, c.faults)), c.resting, c.draining, c.once)
		})
	}
}

func TestBacklogsWithoutCrashAreNotTestedAndLoseNothing(t *testing.T) {
	for last, want := range map[int]check.Result{10_000: check.NotTested, 9999: check.Broken} {
		run := crashRun([]check.BacklogRecord{received(1, last, 20_000, 21_000)}, nil)
		run.Faults = nil
		wantResults(t, check.Backlogs(run), want, check.NotTested, check.Kept)
	}
}

func TestBacklogsDiscountStallsOfTheMachine(t *testing.T) {
	away := stopped(check.Unreachable, 0, 20_000)
	run := crashRun([]check.BacklogRecord{away, received(1, 8300, 20_000, 21_000)}, nil)
	wantBroken(t, check.Backlogs(run)[0], true)
	for _, poll := range []check.Span{millis(8900, 8901), millis(9900, 9901)} { // the second is 750 ms late
		run.Ops = append(run.Ops,
			history.Op{Func: "digest", Process: check.PollerPrefix + "n1", Start: poll.Start, Ended: poll.End})
	}
	wantBroken(t, check.Backlogs(run)[0], false)
}

func TestBacklogsCountLossesBesideTheirLimit(t *testing.T) {
	away := stopped(check.Unreachable, 0, 20_000)
	for last, unexplained := range map[int]int{9500: 0, 8000: 1000} {
		losses := check.Backlogs(crashRun([]check.BacklogRecord{away, received(1, last, 20_000, 21_000)}, nil))[1].Losses
		crash, rest := losses[0], losses[2]
		if crash.Lost != 10_000-last-unexplained || *crash.Limit != 1000 || rest.Lost != unexplained {
			t.Errorf("received %d: the crash lost %d of %d allowed, and %d more were lost; want %d more",
				last, crash.Lost, *crash.Limit, rest.Lost, unexplained)
		}
	}
}

// n1 departs at 10 s with 10,000 events, and accepts one more after its return.
func TestBacklogMustSurviveTheDepartureOfItsNode(t *testing.T) {
	for name, c := range map[string]struct {
		verb          string
		firstReceived int
		other         check.Fault
		want          check.Result
	}{
		"complete":                 {"leave", 1, check.Fault{}, check.Kept},
		"in flight lost":           {"remove", 6, check.Fault{}, check.Kept},
		"more lost":                {"remove", 7, check.Fault{}, check.Broken},
		"taker crashed":            {"leave", 11, faultAt("kill", "n2", 14_000, 15_000), check.Kept},
		"taker crashed, more lost": {"leave", 12, faultAt("kill", "n2", 14_000, 15_000), check.Broken},
		"taker wiped":              {"leave", 9000, faultAt("damage", "n2", 14_000, 15_000), check.NotTested},
		"other node wiped before":  {"leave", 9000, faultAt("damage", "n2", 4000, 5000), check.Broken},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun([]check.BacklogRecord{
				{Kind: check.Accepted, Node: "n1", First: 10_001, Last: 10_001, Span: millis(19_000, 19_001)},
				received(c.firstReceived, 10_000, 20_000, 21_000), received(10_001, 10_001, 21_002, 21_002)}, nil)
			run.Faults = []check.Fault{verbAt("churn", c.verb, 10, 12, "n1"), c.other}
			wantResults(t, check.Backlogs(run), check.NotTested, check.NotTested, check.Kept, c.want)
		})
	}
}

func TestHandedOverBacklogMayBeOvertakenOnlyAfterALongOutageOrALostDisk(t *testing.T) {
	for _, c := range []struct {
		other  check.Fault
		broken bool
	}{
		{check.Fault{}, true}, {faultAt("kill", "n2", 13_000, 25_000), true}, {faultAt("kill", "n2", 13_000, 27_000), false},
		{faultAt("kill", "n1", 13_000, 27_000), true}, {faultAt("damage", "n1", 13_000, 14_000), false},
		{faultAt("pause", "n1", 13_000, 27_000), false}, {heldFault("kill", 13, 27, "n1", "n2"), false},
		{faultAt("kill", "n2", 20_000, 60_000), true}, {check.Fault{Between: true, Start: at(13), End: at(30)}, true},
		{faultAt("damage", "n2", 13_000, 14_000), true}, {faultAt("kill", "n2", 32_000, 60_000), true},
	} {
		run := crashRun([]check.BacklogRecord{received(5001, 10_000, 29_000, 30_000), received(1, 5000, 30_000, 31_000)}, nil)
		run.Faults = []check.Fault{verbAt("churn", "remove", 10, 12, "n1"), c.other}
		wantBroken(t, check.Backlogs(run)[2], c.broken)
	}
}

func TestHandedOverBacklogMayBeOvertakenIfItsTakerResumesAfterItWasReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		other  check.Fault
		broken bool
	}{
		"while the backlog waits": {faultAt("zombie", "n2", 26_000, 31_000), false},
		"before the hand-over":    {faultAt("zombie", "n2", 2000, 7000), true},
		"after the delivery":      {faultAt("zombie", "n2", 32_000, 37_000), true},
		"only paused":             {faultAt("pause", "n2", 26_000, 31_000), true},
		"started on old data":     {faultAt("rollback", "n2", 26_000, 31_000), true},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun([]check.BacklogRecord{received(5001, 10_000, 29_000, 30_000), received(1, 5000, 30_000, 31_000)}, nil)
			run.Faults = []check.Fault{verbAt("churn", "remove", 10, 12, "n1"), c.other}
			wantBroken(t, check.Backlogs(run)[2], c.broken)
		})
	}
}

func TestReplacedProcessExcusesNoReorderingIfItsStatusShowsThatItIsNotTheTaker(t *testing.T) {
	status := func(node string, second float64, topic string) history.Op {
		queues := &history.Queues{Subscribers: map[string]int{check.BacklogTopic + topic: 5000}}
		return history.Op{Node: node, Start: at(second), End: at(second), Out: &history.Value{Owner: "n3", Queues: queues}}
	}
	for name, c := range map[string]struct {
		polls  []history.Op
		broken bool
	}{
		"it holds the backlog":        {[]history.Op{status("n2", 25, "n1")}, false},
		"it holds only its own":       {[]history.Op{status("n2", 25, "n2"), status("n3", 25, "n1")}, true},
		"it has passed it on":         {[]history.Op{status("n2", 13, "n1"), status("n2", 25, "n2")}, true},
		"it reported too early":       {[]history.Op{status("n2", 11, "n2")}, false},
		"only its successor reported": {[]history.Op{status("n2", 28, "n2")}, false},
		"only another node reported":  {[]history.Op{status("n3", 25, "n3")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun([]check.BacklogRecord{received(5001, 10_000, 29_000, 30_000), received(1, 5000, 30_000, 31_000)}, nil)
			run.Faults = []check.Fault{verbAt("churn", "remove", 10, 12, "n1"), faultAt("zombie", "n2", 26_000, 31_000)}
			run.Ops = c.polls
			wantBroken(t, check.Backlogs(run)[2], c.broken)
		})
	}
}

func TestBacklogMayBeLostWithTheSpareNodeThatTookIt(t *testing.T) {
	for function, broken := range map[string]bool{"renew": false, "leave": true} {
		run := crashRun(nil, nil)
		run.Faults = []check.Fault{verbAt("churn", "leave", 10, 12, "n1")}
		run.Ops = []history.Op{opAt(function, "n4", 14, history.OK)}
		wantBroken(t, check.Backlogs(run)[3], broken)
		for _, o := range []history.Op{opAt(function, "n4", 14, history.Fail), opAt(function, "n4", 500, history.OK)} {
			run.Ops = []history.Op{o}
			wantBroken(t, check.Backlogs(run)[3], true)
		}
	}
}

func TestDepartureWithASmallBacklogTestsNoHandOver(t *testing.T) {
	run := crashRun([]check.BacklogRecord{received(1, 9500, 0, 9900), received(9501, 10_000, 20_000, 21_000)}, nil)
	run.Faults = []check.Fault{verbAt("churn", "leave", 10, 12, "n1")}
	wantResults(t, check.Backlogs(run)[3:], check.NotTested)
}

// n1 delivers 1,000 of its 10,000 events at 15 s, departs from 30 to 32 s, and accepts 100 more at 35 s.
func TestHandOverExcusesOnlyItsOwnEventsAndTheCrashesNearIt(t *testing.T) {
	type records = []check.BacklogRecord
	early := func(first, last int) check.BacklogRecord { return received(first, last, 15_000, 15_000) }
	late := func(first, last int) check.BacklogRecord { return received(first, last, 40_000, 41_000) }
	tenLost, none := records{early(1, 1000), late(1011, 10_100)}, check.Fault{}
	for name, c := range map[string]struct {
		records                  records
		other                    check.Fault
		lost, limit, unexplained int
		broken                   check.ID
	}{
		"complete":                  {records{early(1, 1000), late(1001, 10_100)}, none, 0, 5, 0, ""},
		"its last event lost":       {records{early(1, 1000), late(1001, 9999), late(10_001, 10_100)}, none, 1, 5, 0, ""},
		"earlier event lost":        {records{early(1, 998), early(1000, 1000), late(1001, 10_100)}, none, 0, 5, 1, check.BacklogAtRest},
		"later event lost":          {records{early(1, 1000), late(1001, 10_000), late(10_002, 10_100)}, none, 0, 5, 1, check.BacklogAtRest},
		"too many lost":             {tenLost, none, 5, 5, 5, check.BacklogHandedOver},
		"giver crashed before":      {tenLost, heldFault("kill", 20, 21, "n1"), 10, 15, 0, ""},
		"giver crashed long before": {tenLost, heldFault("kill", 12, 13, "n1"), 5, 10, 5, check.BacklogHandedOver},
		"other node crashed before": {tenLost, heldFault("kill", 20, 21, "n2"), 5, 5, 5, check.BacklogHandedOver},
		"departed again":            {tenLost, verbAt("churn", "leave", 33, 34, "n1"), 5, 5, 5, check.BacklogHandedOver},
		"later events reordered": {records{early(1, 1000), late(1001, 10_000), late(10_002, 10_100), late(10_001, 10_001)},
			heldFault("pause", 20, 39, "n2"), 0, 5, 0, check.BacklogOnce},
		"earlier events reordered": {records{early(2, 1000), late(1, 1), late(1001, 10_100)},
			heldFault("pause", 20, 39, "n2"), 0, 5, 0, check.BacklogOnce},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun(slices.Concat(c.records, records{
				{Kind: check.Accepted, Node: "n1", First: 10_001, Last: 10_100, Span: millis(35_000, 35_001)},
				{Kind: check.Unconfirmed, Node: "n1", First: 10_101, Last: 10_200, Span: millis(36_000, 36_001)}}), nil)
			run.Faults = []check.Fault{verbAt("churn", "leave", 30, 32, "n1"), c.other}
			verdicts := check.Backlogs(run)
			for _, v := range verdicts {
				wantBroken(t, v, v.Check == c.broken)
			}
			wantLoss(t, verdicts[1].Losses[0], c.lost, c.limit, 10_100)
			wantLoss(t, verdicts[1].Losses[2], c.unexplained, 0, 10_100)
			if got := verdicts[3].Checked; got != "1 backlogs of 9000 events at a departure" {
				t.Errorf("checked %s", got)
			}
		})
	}
}

func TestHandOverLosesItsOrderOnlyToADepartureThatTheGiverMayMiss(t *testing.T) {
	for name, c := range map[string]struct {
		other  check.Fault
		broken bool
	}{
		"while the giver is out":  {verbAt("churn", "leave", 11, 13, "n2"), false},
		"after its return":        {verbAt("churn", "leave", 17, 18, "n2"), true},
		"the taker returns empty": {verbAt("churn", "renew", 17, 18, "n2"), false},
		"after the delivery":      {verbAt("churn", "renew", 30, 31, "n2"), true},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun([]check.BacklogRecord{received(5001, 10_000, 19_000, 19_500), received(1, 5000, 20_000, 21_000)}, nil)
			run.Faults = []check.Fault{verbAt("churn", "remove", 10, 12, "n1"), c.other}
			wantBroken(t, check.Backlogs(run)[2], c.broken)
		})
	}
}
