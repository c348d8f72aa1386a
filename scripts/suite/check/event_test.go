package check_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// faultFreeRun returns a fault-free run over the links A>B (cost 5) and B>C (cost 0), with three events delivered correctly.
func faultFreeRun() eventRun {
	return eventRun{EventRun: check.EventRun{
		Links: map[string]int32{"A>B": 5, "B>C": 0},
		Subscribers: []check.Subscriber{
			{Name: "a", Topic: "A", Node: "n1", Ordered: true},
			{Name: "b", Topic: "B", Node: "n2", Ordered: true},
			{Name: "c", Topic: "C", Node: "n3"},
		},
		Sent: []check.Publication{
			sent(1, "A", 3), sent(2, "A", 9), sent(3, "B", 9),
		},
		QuietFrom: 1,
	},
		Got: []check.EventDelivery{
			got("a", "A", 1, "A", 3), got("b", "B", 1, "A", 3),
			got("a", "A", 2, "A", 9),
			got("b", "B", 3, "B", 9), got("c", "C", 3, "B", 9),
		},
	}
}

func sent(seq uint64, topic string, cost int32) check.Publication {
	return check.Publication{Publisher: "p", Seq: seq, Topic: topic, Cost: cost, Node: "n1", Outcome: history.OK, Start: int64(seq), End: int64(seq)}
}

func got(subscriber, topic string, seq uint64, origin string, cost int32) check.EventDelivery {
	context := map[int32]string{3: "3", 9: "9"}[cost]
	return check.EventDelivery{Subscriber: subscriber, Topic: topic, Publisher: "p", Seq: seq, Origin: origin, Cost: cost, Context: context}
}

func TestEventsReportsEachViolationUnderItsGuarantee(t *testing.T) {
	near := []check.Fault{defined(check.Fault{Kind: "pause", Nodes: []string{"n1"}, End: 1})}
	for name, c := range map[string]struct {
		change func(*eventRun)
		broken string // codes of the guarantees that should be broken
	}{
		"no violation": {func(*eventRun) {}, ""},
		"duplicate": {func(r *eventRun) {
			r.Got = append(r.Got, r.Got[4])
		}, "events-once"},
		"two hops": {func(r *eventRun) {
			r.Got = append(r.Got, got("c", "C", 1, "A", 3))
		}, "events-one-link"},
		"over cost": {func(r *eventRun) {
			r.Got = append(r.Got, got("b", "B", 2, "A", 9))
		}, "events-link-cost"},
		"inversion": {func(r *eventRun) {
			r.Got[0], r.Got[2] = r.Got[2], r.Got[0]
		}, "events-ordered"},
		"gap is no inversion": {func(r *eventRun) {
			r.Got, r.Faults = r.Got[1:], near
			r.QuietFrom = 3
		}, ""},
		"lost in the fault-free period": {func(r *eventRun) {
			r.Got = r.Got[:4]
		}, "events-after-faults"},
		"wrongly filtered by a link": {func(r *eventRun) {
			r.Got = append(r.Got[:1:1], r.Got[2:]...)
		}, "events-after-faults"},
		"lost during faults is only counted": {func(r *eventRun) {
			r.QuietFrom = 2
			r.Got, r.Faults = r.Got[2:], near
		}, ""},
		"unknown outcome is not a loss": {func(r *eventRun) {
			r.Sent[0].Outcome = history.Info
			r.Got = r.Got[2:]
		}, ""},
		"never sent": {func(r *eventRun) {
			r.Got = append(r.Got, got("a", "A", 77, "A", 3))
		}, "events-unchanged"},
		"context changed": {func(r *eventRun) {
			r.Got[0].Context = ""
		}, "events-unchanged"},
		"payload changed": {func(r *eventRun) {
			r.Got[0] = got("a", "A", 1, "A", 9)
		}, "events-unchanged"},
		"no fault-free period": {func(r *eventRun) { r.QuietFrom = 0 }, "events-after-faults"},
	} {
		t.Run(name, func(t *testing.T) {
			run := faultFreeRun()
			c.change(&run)
			var broken []string
			for _, v := range run.check().Verdicts {
				if v.Result == check.Broken {
					broken = append(broken, string(v.Check))
				}
			}
			if got := strings.Join(broken, " "); got != c.broken {
				t.Errorf("broken guarantees = %q, want %q", got, c.broken)
			}
		})
	}
}

func TestEventsAttributesLossToNearbyFault(t *testing.T) {
	second := int64(1_000_000_000)
	run := faultFreeRun()
	run.QuietFrom = 100 * second
	run.Got = run.Got[:2] // a misses event 2; b and c miss event 3
	run.Sent[1].Start, run.Sent[1].End = 10*second, 10*second
	run.Sent[2].Start, run.Sent[2].End = 50*second, 50*second
	run.Faults = []check.Fault{
		defined(check.Fault{Kind: "kill", Nodes: []string{"n1"}, Start: 9 * second, End: 12 * second}),
		defined(check.Fault{Kind: "pause", Nodes: []string{"n3"}, Start: 49 * second, End: 50 * second}),
	}
	want := map[string]int{"kill": 1, "pause": 1, "none": 1}
	if d := cmp.Diff(run.check().Lost, want); d != "" {
		t.Errorf("lost (-got +want):\n%s", d)
	}
	var losses []string
	for _, v := range run.check().Verdicts {
		for _, l := range v.Losses {
			losses = append(losses, fmt.Sprintf("%s: %d %v", l.Cause, l.Lost, l.Exceeded()))
		}
	}
	wantLosses := []string{"crash or power cut: 1 false", "removed node or faulty disk: 0 false",
		"broken connection: 1 false", "planned step: 0 false",
		"no fault explains it: 1 true"}
	if d := cmp.Diff(losses, wantLosses); d != "" {
		t.Errorf("losses (-got +want):\n%s", d)
	}
	run.Faults = append(run.Faults, defined(check.Fault{Kind: "kill", Nodes: []string{"n1"}, Start: 80 * second, End: 90 * second}))
	want = map[string]int{"kill": 1, "pause": 1, "kill, later": 1}
	if d := cmp.Diff(run.check().Lost, want); d != "" {
		t.Errorf("lost (-got +want):\n%s", d)
	}
}

// Only a nearby fault excuses the loss of an accepted event. Within one node, a network fault does not.
func TestEventsExcusesLossOnlyNearFault(t *testing.T) {
	const second = int64(1_000_000_000)
	// complete returns a run in which n1 accepts events at 60 s, 70 s and 500 s. Each reaches a on n1 and b on n2.
	complete := func() eventRun {
		at := func(seq uint64, when int64) check.Publication {
			s := sent(seq, "A", 3)
			s.Start, s.End = when*second, when*second
			return s
		}
		arrival := func(subscriber string, seq uint64, when int64) check.EventDelivery {
			g := got(subscriber, "A", seq, "A", 3)
			g.Time = when * second
			return g
		}
		return eventRun{EventRun: check.EventRun{
			Subscribers: []check.Subscriber{{Name: "a", Topic: "A", Node: "n1"}, {Name: "b", Topic: "A", Node: "n2"}},
			Sent:        []check.Publication{at(1, 60), at(2, 70), at(3, 500)},
			QuietFrom:   500 * second,
		},
			Got: []check.EventDelivery{
				arrival("a", 1, 60), arrival("b", 1, 60), arrival("a", 2, 70), arrival("b", 2, 70), arrival("a", 3, 500), arrival("b", 3, 500),
			},
		}
	}
	fault := func(kind string, from, to int64, nodes ...string) check.Fault {
		return defined(check.Fault{Kind: kind, Nodes: nodes, Start: from * second, End: to * second})
	}
	atA, atB := 0, 1 // indexes in Got of the first event's deliveries
	const during, within = string(check.EventsDuringFaults), string(check.EventsWithinNode)
	for name, c := range map[string]struct {
		lost   int // index of the delivery to drop, or -1
		late   bool
		faults []check.Fault
		broken string
		// tested lists which of the two loss guarantees the run should exercise.
		tested string
	}{
		"nothing near, all arrive":             {lost: -1, tested: during},
		"nothing near, lost at another node":   {lost: atB, broken: during, tested: during},
		"nothing near, lost at the same node":  {lost: atA, broken: during, tested: during},
		"a fault long before":                  {lost: atB, broken: during, tested: during, faults: []check.Fault{fault("kill", 10, 20, "n2")}},
		"a fault just before":                  {lost: atB, tested: during, faults: []check.Fault{fault("kill", 40, 59, "n2")}},
		"a fault just after":                   {lost: atB, tested: during, faults: []check.Fault{fault("pause", 64, 66, "n2")}},
		"a fault of a third node":              {lost: atB, broken: during, tested: during, faults: []check.Fault{fault("kill", 55, 65, "n3")}},
		"a fault that never ended":             {lost: atB, faults: []check.Fault{defined(check.Fault{Kind: "pause", Nodes: []string{"n1"}, Start: 5, End: history.Never})}},
		"a bridge that names neither":          {lost: atB, tested: within, faults: []check.Fault{fault("bridge", 55, 65, "n3")}},
		"cut off, lost elsewhere":              {lost: atB, tested: within, faults: []check.Fault{fault("partition", 55, 75, "n1")}},
		"cut off, lost at the same node":       {lost: atA, broken: within, tested: within, faults: []check.Fault{fault("partition", 55, 75, "n1")}},
		"cut off with slow disk, lost locally": {lost: atA, faults: []check.Fault{fault("partition", 55, 75, "n1"), fault("diskslow", 58, 75, "n1")}},
		"clock jump, lost at the same node":    {lost: atA, broken: within, tested: within, faults: []check.Fault{fault("clock", 55, 75, "n1")}},
		"clock drift, lost at the same node":   {lost: atA, broken: within, tested: within, faults: []check.Fault{fault("drift", 55, 75, "n1")}},
		"possibly queued when the node exits":  {lost: atB, late: true, tested: during, faults: []check.Fault{fault("kill", 200, 210, "n1")}},
		"later event arrives before the exit":  {lost: atB, broken: during, tested: during, faults: []check.Fault{fault("kill", 200, 210, "n1")}},
	} {
		t.Run(name, func(t *testing.T) {
			run := complete()
			run.Faults = c.faults
			if c.late { // b receives nothing before the node exits
				run.Got[3].Time = 400 * second
			}
			if c.lost >= 0 {
				run.Got = append(run.Got[:c.lost:c.lost], run.Got[c.lost+1:]...)
			}
			var broken, tested []string
			for _, v := range run.check().Verdicts {
				guarantee := string(v.Check)
				if v.Result == check.Broken {
					broken = append(broken, guarantee)
				}
				if v.Result != check.NotTested && (guarantee == within || guarantee == during) {
					tested = append(tested, guarantee)
				}
			}
			if got := strings.Join(broken, " "); got != c.broken {
				t.Errorf("broken = %q, want %q", got, c.broken)
			}
			if got := strings.Join(tested, " "); got != c.tested {
				t.Errorf("tested = %q, want %q", got, c.tested)
			}
		})
	}
}

// eventRun is a run with its deliveries.
type eventRun struct {
	check.EventRun
	Got []check.EventDelivery
}

func (r eventRun) check() check.EventResult {
	return check.Events(r.EventRun, func(deliver func(check.EventDelivery)) {
		for _, g := range r.Got {
			deliver(g)
		}
	})
}

func TestBurstsExcusesLossOnlyAfterNodeExit(t *testing.T) {
	burst := func(node string, arrivals ...int) *check.Burst {
		b := &check.Burst{Node: node, Events: 3, Accepted: true, Counts: []check.BurstCounts{{Ordered: true}}}
		for _, event := range arrivals {
			b.Count(0, event, 10)
		}
		return b
	}
	for name, c := range map[string]struct {
		arrivals []int
		fault    string
		broken   bool
	}{
		"complete":            {[]int{0, 1, 2}, "", false},
		"lost":                {[]int{1, 2}, "", true},
		"lost in a partition": {[]int{1, 2}, "partition", true},
		"lost in a pause":     {[]int{1, 2}, "pause", true},
		"lost in a kill":      {[]int{0}, "kill", false},
		"twice after a kill":  {[]int{0, 1, 1, 2}, "kill", true},
		"reordered":           {[]int{0, 2, 1}, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			faults := []check.Fault{defined(check.Fault{Kind: c.fault, Nodes: []string{"n1"}, Start: 5, End: 20})}
			wantBroken(t, check.Bursts([]*check.Burst{burst("n1", c.arrivals...), burst("n2", 0, 1, 2)}, faults), c.broken)
		})
	}
	wantBroken(t, check.Bursts(nil, nil), true)
}
