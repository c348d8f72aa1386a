package check_test

import (
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestLimitOnLostEventsCountsAllWorkloads(t *testing.T) {
	losses := []check.Loss{{Workload: "events", Lost: 2, Total: 50}, {Workload: "events", Lost: 1, Total: 50},
		{Workload: "nats", Lost: 4, Total: 10}}
	for limit, want := range map[int]check.Result{0: check.Broken, 6: check.Broken, 7: check.Kept, 59: check.Kept,
		60: check.NotTested} {
		if got := (check.Machine{}).Judge(check.Expectation{MaxLost: &limit}.JudgeLosses(losses)); got != want {
			t.Errorf("at most %d of 60 with 7 lost: %s, want %s", limit, got, want)
		}
	}
	for _, e := range []check.Expectation{{MaxLost: new(0)}, {Text: "unmet"}} {
		if got := (check.Machine{}).Judge(e.JudgeLosses(nil)); got != check.Broken {
			t.Errorf("%+v in a run without deliveries: %s", e, got)
		}
	}
}

func TestLossesDecideNoOtherExpectation(t *testing.T) {
	if e := (check.Expectation{Observed: "no response"}); e.JudgeLosses([]check.Loss{{Total: 1}}) != e {
		t.Error("the expectation changed")
	}
}

func TestLimitIsABoundOnlyBelowTheTotal(t *testing.T) {
	for limit, want := range map[*int]bool{nil: false, new(9): true, new(10): false} {
		if l := (check.Loss{Limit: limit, Total: 10}); l.Bounded() != want {
			t.Errorf("%+v: bounded = %t", l, !want)
		}
	}
}

// n1 accepts ten events a second, except while it is down from 10 to 12 s.
func TestCrashLimitCountsOnlyEventsThatWereRecentOrWaiting(t *testing.T) {
	for name, c := range map[string]struct {
		firstLost, lastLost uint64
		limit               int
		exceeded            bool
	}{
		"just before the crash":    {95, 99, 20, false},
		"waiting at the crash":     {75, 99, 25, false},
		"more than were in flight": {74, 99, 25, true},
		"after the restart":        {121, 150, 20, true},
	} {
		run := eventRun{EventRun: check.EventRun{Subscribers: []check.Subscriber{{Name: "a", Topic: "A", Node: "n1"}},
			Faults: []check.Fault{faultAt("kill", "n1", 10_000, 12_000)}}}
		for seq := uint64(1); seq < 200; seq++ {
			if seq >= 100 && seq <= 120 {
				continue
			}
			s, g := sent(seq, "A", 3), got("a", "A", seq, "A", 3)
			s.Start = int64(seq) * int64(100*time.Millisecond)
			s.End, g.Time = s.Start, s.Start
			if run.Sent = append(run.Sent, s); seq < c.firstLost || seq > c.lastLost {
				run.Got = append(run.Got, g)
			}
		}
		v := run.check().Verdicts[2]
		if l := v.Losses[0]; *l.Limit != c.limit || v.IsBroken() != c.exceeded || l.Total != len(run.Sent) {
			t.Errorf("%s: lost %d of %d with the limit %d, want %d: %s", name, l.Lost, l.Total, *l.Limit, c.limit, v)
		}
	}
}

// n2 is down from 10 to 12 s. Each node publishes once a second while it is up.
func TestNATSLossNearAFaultIsBounded(t *testing.T) {
	// n2's outage counts from 9 to 15 s. In it, n1 publishes 7 messages for n2, and n2 publishes 5 for both nodes.
	const limit = 17
	for deafUntil, lost := range map[int]int{14: 8, 18: 16, 19: 18, 26: 32} {
		run := check.NATSRun{Nodes: []string{"n1", "n2"}, Faults: []check.Fault{faultAt("kill", "n2", 10_000, 12_000)}}
		for second := range 30 {
			for _, node := range run.Nodes {
				if node == "n2" && second >= 10 && second < 12 {
					continue
				}
				r := check.NATSRecord{Publisher: node, Node: node, Seq: uint64(second), Subject: check.NATSPlain,
					Outcome: history.OK, Span: millis(1000*second, 1000*second)}
				run.Records = append(run.Records, r)
				for _, r.Node = range run.Nodes {
					if r.Subscriber = r.Node; r.Node == "n1" || second < 10 || second > deafUntil {
						run.Records = append(run.Records, r)
					}
				}
			}
		}
		v := check.NATS(run)[4]
		wantBroken(t, v, lost > limit)
		wantLoss(t, v.Losses[0], lost, limit, 116)
	}
}

// n1 accepts ten events a second for a subscriber beside n2, and has a fault from 10 to 12 s.
func TestOtherLimitsCountOnlyEventsThatWereOnTheirWay(t *testing.T) {
	for kind, row := range map[string]int{"damage": 1, "partition": 2} {
		for lastLost, exceeded := range map[uint64]bool{140: false, 141: true} {
			run := eventRun{EventRun: check.EventRun{Subscribers: []check.Subscriber{{Name: "a", Topic: "A", Node: "n2"}},
				Faults: []check.Fault{faultAt(kind, "n1", 10_000, 12_000), faultAt(kind, "n3", 1000, 2000)}}}
			for seq := uint64(1); seq < 200; seq++ {
				s, g := sent(seq, "A", 3), got("a", "A", seq, "A", 3)
				s.Start = int64(seq) * int64(100*time.Millisecond)
				s.End, g.Time = s.Start, s.Start
				if run.Sent = append(run.Sent, s); seq < 100 || seq > lastLost {
					run.Got = append(run.Got, g)
				}
			}
			if v := run.check().Verdicts[2]; *v.Losses[row].Limit != 41 || v.IsBroken() != exceeded {
				t.Errorf("%s: the limit is %d, want 41: %s", kind, *v.Losses[row].Limit, v)
			}
		}
	}
}

// Of a burst of 5,000 events, one arrives each millisecond from 10 s on, except for the last.
func TestBurstLimitCountsTheEventsThatHadNotArrived(t *testing.T) {
	b := &check.Burst{Span: millis(10_000, 0), Node: "n1", Events: 5000, Accepted: true, Counts: make([]check.BurstCounts, 1)}
	for i := range b.Events - 1 {
		b.Count(0, i, millis(0, 10_000+i).End)
	}
	for killed, limit := range map[int]int{6000: 0, 9000: 5000, 13_500: 2000} {
		v := check.Bursts([]*check.Burst{b, {Accepted: true}, {Events: 1, Counts: make([]check.BurstCounts, 1)}},
			[]check.Fault{faultAt("kill", "n1", killed, killed+100), faultAt("kill", "n2", 9000, 11_000)})
		if *v.Losses[0].Limit != limit || v.Losses[0].Total != 5000 || v.IsBroken() != (limit == 0) {
			t.Errorf("killed at %d ms: the limit is %d, want %d: %s", killed, *v.Losses[0].Limit, limit, v)
		}
	}
}

// n1 accepts ten events a second until it is killed at 10 s. Its subscriber is 4 s behind, and gets none of those that
// wait then. The limit is 20 recent events, 5 in flight, and the 5 that arrived in the last 2 s.
func TestCrashLimitGrowsWithTheSubscribersRate(t *testing.T) {
	for name, c := range map[string]struct {
		node, cut         string
		crash, connection int
	}{
		"no network fault":            {"n2", "n3", 55, 0},
		"subscriber cut off":          {"n2", "n2", 0, 55},
		"subscriber on the same node": {"n1", "n1", 55, 0},
	} {
		t.Run(name, func(t *testing.T) {
			run := eventRun{EventRun: check.EventRun{Subscribers: []check.Subscriber{{Name: "a", Topic: "A", Node: c.node}},
				Faults: []check.Fault{faultAt("partition", c.cut, 4000, 9000), faultAt("kill", "n1", 10_000, 12_000)}}}
			for seq := uint64(1); seq < 100; seq++ {
				s, g := sent(seq, "A", 3), got("a", "A", seq, "A", 3)
				s.Start = int64(seq) * int64(100*time.Millisecond)
				s.End, g.Time = s.Start, s.Start+at(4)
				unrelated, refused := s, s
				unrelated.Publisher, unrelated.Topic, refused.Publisher, refused.Outcome = "q", "B", "r", history.Fail
				if run.Sent = append(run.Sent, s, unrelated, refused); seq < 45 {
					run.Got = append(run.Got, g)
				}
			}
			v := run.check().Verdicts[2]
			wantLoss(t, v.Losses[0], c.crash, 30, 99)
			wantLoss(t, v.Losses[1], 0, 0, 99)
			if wantBroken(t, v, c.crash > 30); v.Losses[2].Lost != c.connection {
				t.Errorf("the connection lost %d, want %d", v.Losses[2].Lost, c.connection)
			}
		})
	}
}
