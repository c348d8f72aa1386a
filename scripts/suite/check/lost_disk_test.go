package check_test

import (
	"slices"
	"strconv"
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// reports returns a status poll for each second of a period, in which a node has the same queues.
func reports(node string, from, to int, q history.Queues) (polls []history.Op) {
	for second := from; second <= to; second++ {
		o := opAt("digest", node, float64(second), history.OK)
		o.Out.Queues = &q
		polls = append(polls, o)
	}
	return polls
}

func forSubscribers(topic string, events int) history.Queues {
	return history.Queues{Subscribers: map[string]int{topic: events}}
}

func forLinks(topic string, events int) history.Queues {
	return history.Queues{Links: map[string]int{topic: events}}
}

// n1 acknowledges event k at second k. Both subscribers of west miss events 7 to 20. A fault at 20.5 s is judged by
// the reports from 17 s on, so 20 of the 28 lost deliveries must have been queued.
func TestLostDiskExcusesOnlyTheDurableEventsThatWereQueued(t *testing.T) {
	type faults = []check.Fault
	type polls = []history.Op
	const topic = check.DurableTopic
	wipe := func(node string) check.Fault { return heldFault("damage", 20.5, 20.9, node) }
	leave := func(node string, second float64) check.Fault {
		return verbAt("churn", "leave", second, second+.5, node)
	}
	always := func(node string, q history.Queues) polls { return reports(node, 1, 40, q) }
	once := func(second int) polls { return reports("n1", second, second, forLinks(topic, 10)) }
	leaderless := reports("n1", 6, 20, history.Queues{})
	for _, o := range leaderless {
		o.Out.Owner = ""
	}
	for name, c := range map[string]struct {
		faults faults
		polls  polls
		limit  int
	}{
		"dropped before the fault":     {faults{wipe("n1")}, nil, 8},
		"queued for the link":          {faults{wipe("n1")}, always("n1", forLinks(topic, 10)), 28},
		"one fewer queued":             {faults{wipe("n1")}, always("n1", forLinks(topic, 9)), 26},
		"more queued than exposed":     {faults{wipe("n1")}, always("n1", forLinks(topic, 99)), 28},
		"in flight":                    {faults{wipe("n1")}, always("n1", history.Queues{Other: 10}), 28},
		"queued for another topic":     {faults{wipe("n1")}, always("n1", forLinks("other", 10)), 8},
		"queued just before":           {faults{wipe("n1")}, once(17), 28},
		"queued long before":           {faults{wipe("n1")}, once(16), 8},
		"queued afterwards":            {faults{wipe("n1")}, once(21), 8},
		"no report with a leader":      {faults{wipe("n1")}, leaderless, 28},
		"queued on the far node":       {faults{wipe("w1")}, always("w1", forSubscribers(topic, 20)), 28},
		"on its way to the far node":   {faults{wipe("w1")}, always("n1", forLinks(topic, 10)), 28},
		"queued on a bystander":        {faults{wipe("w1"), heldFault("pause", 19, 20, "w2")}, always("w2", forSubscribers(topic, 20)), 8},
		"handed to the far node":       {faults{wipe("w1"), leave("w2", 20)}, always("w2", forSubscribers(topic, 20)), 28},
		"handed over long before":      {faults{wipe("w1"), leave("w2", 2), leave("n2", 20)}, always("w2", forSubscribers(topic, 20)), 8},
		"queued at the departure":      {faults{leave("n1", 20.2), wipe("n2")}, once(20), 28},
		"dropped before the departure": {faults{leave("n1", 20.2), wipe("n2")}, nil, 8},
		"two disks":                    {faults{wipe("n1"), heldFault("damage", 20.6, 20.9, "w1")}, always("w1", forSubscribers(topic, 19)), 27},
		"other fault lost nothing":     {faults{wipe("n1"), heldFault("damage", 22, 40, "n1")}, nil, 8},
	} {
		t.Run(name, func(t *testing.T) {
			run := check.DurableRun{Faults: c.faults, Sites: map[string][]string{"east": {"n1", "n2"}, "west": {"w1", "w2"}},
				Subscribers: []check.DurableSubscriber{{Name: "a", Site: "west"}, {Name: "b", Site: "west"}}}
			for _, node := range []string{"n1", "n2", "w1", "w2"} {
				for _, o := range always(node, history.Queues{}) {
					if i := slices.IndexFunc(c.polls, func(p history.Op) bool { return p.Node == node && p.Start == o.Start }); i >= 0 {
						o = c.polls[i]
					}
					run.Ops = append(run.Ops, o)
				}
			}
			v := check.Durable(run, func(record func(check.DurableRecord)) {
				for k := 1; k <= 40; k++ {
					r := check.DurableRecord{Publisher: "p", Seq: k, Node: "n1", Acknowledged: true, Span: millis(1000*k, 1000*k)}
					if record(r); k < 7 || k > 20 {
						r.ID = strconv.Itoa(k)
						for _, r.Subscriber = range []string{"a", "b"} {
							record(r)
						}
					}
				}
			}).Verdicts[0]
			wantBroken(t, v, c.limit < 28)
			wantLoss(t, v.Losses[0], 28, c.limit, 80)
		})
	}
}

func wantLoss(t *testing.T, l check.Loss, lost, limit, total int) {
	t.Helper()
	if l.Limit == nil {
		t.Errorf("%s: no limit, want %d", l.Cause, limit)
	} else if l.Lost != lost || *l.Limit != limit || l.Total != total {
		t.Errorf("%s: lost %d of %d with the limit %d, want %d of %d with %d", l.Cause, l.Lost, l.Total, *l.Limit, lost, total, limit)
	}
}

// The subscriber misses the last 9,000 of n1's 10,000 events, or none.
func TestLostDiskExcusesOnlyTheBacklogThatWasQueued(t *testing.T) {
	type faults = []check.Fault
	wipe, takerWiped := heldFault("damage", 20.5, 21, "n1"), heldFault("damage", 25, 26, "n2")
	leave := verbAt("churn", "leave", 22, 23, "n1")
	for name, c := range map[string]struct {
		faults              faults
		queued, lost, limit int
	}{
		"queued":                        {faults{wipe}, 9000, 9000, 9000},
		"one dropped before":            {faults{wipe}, 8999, 9000, 8999},
		"survived":                      {faults{wipe}, 9000, 0, 9000},
		"in flight at a crash before":   {faults{heldFault("kill", 12, 13, "n1"), wipe}, 8995, 9000, 9000},
		"more than a crash loses":       {faults{heldFault("kill", 12, 13, "n1"), wipe}, 8994, 9000, 8999},
		"survived beyond the reports":   {faults{wipe}, 10, 0, 10},
		"handed over, and no disk lost": {faults{leave}, 9000, 0, 0},
		"handed over":                   {faults{leave, takerWiped}, 8995, 9000, 9000},
		"dropped before the hand-over":  {faults{leave, takerWiped}, 8994, 9000, 8999},
		"handed over, and survived":     {faults{leave, takerWiped}, 9000, 0, 9000},
		"wiped before a departure":      {faults{wipe, leave}, 9000, 9000, 9000},
		"dropped before both":           {faults{wipe, leave}, 0, 9000, 5},
	} {
		t.Run(name, func(t *testing.T) {
			run := crashRun([]check.BacklogRecord{received(1, 1000, 0, 1000)}, nil)
			if c.lost == 0 {
				run.Records = append(run.Records, received(1001, 10_000, 30_000, 31_000))
			}
			run.Faults, run.Ops = c.faults, reports("n1", 1, 21, forSubscribers(check.BacklogTopic+"n1", c.queued))
			verdicts := check.Backlogs(run)
			wantBroken(t, verdicts[0], c.lost > c.limit)
			wantBroken(t, verdicts[3], false)
			wantLoss(t, verdicts[1].Losses[1], c.lost, c.limit, 10_000)
		})
	}
}

func TestCrashBeforeTheLastArrivalDoesNotRaiseTheLimitOfALostDisk(t *testing.T) {
	run := crashRun([]check.BacklogRecord{received(1, 1000, 16_000, 17_000)}, nil)
	run.Faults = []check.Fault{heldFault("kill", 12, 13, "n1"), heldFault("damage", 20.5, 21, "n1")}
	run.Ops = append(reports("n1", 1, 19, forSubscribers(check.BacklogTopic+"n1", 8999)), opAt("digest", "n1", 20, history.OK))
	wantLoss(t, check.Backlogs(run)[1].Losses[1], 9000, 8999, 10_000)
}

// Events 7 to 20 of n1 never cross the link, and those from 17 s on are too recent for a report.
func TestLostDiskExcusesOnlyWhatALinkHadQueued(t *testing.T) {
	lost := map[int][]float64{}
	for k := 7; k <= 20; k++ {
		lost[k] = nil
	}
	for _, queued := range []int{0, 9, 10} {
		polls := reports("n1", 1, 20, forLinks("east-A", queued))
		v := checkLink(lost, []check.Fault{heldFault("damage", 20.5, 20.9, "n1")}, 3, polls...).Verdicts[3]
		wantBroken(t, v, queued < 10)
		wantLoss(t, v.Losses[1], 14, queued+4, 200)
	}
}
