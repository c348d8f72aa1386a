package check_test

import (
	"slices"
	"testing"

	"floe/scripts/suite/check"
)

func verbAt(kind, verb string, from, to float64, nodes ...string) check.Fault {
	f := heldFault(kind, from, to, nodes...)
	f.Verb = verb
	return defined(f)
}

// In each case, n1 accepts event k at second k, for 100 s. arrivals gives the seconds at which events arrive that do
// not arrive promptly.
func TestFederationExcusesOnlyWhatAFaultExplains(t *testing.T) {
	type arrivals = map[int][]float64
	type faults = []check.Fault
	// held delays a range of events until its end, and loses some.
	held := func(first, last int, lost ...int) arrivals {
		a := arrivals{}
		for k := first; k <= last; k++ {
			if a[k] = nil; !slices.Contains(lost, k) {
				a[k] = []float64{float64(last)}
			}
		}
		return a
	}
	west := []string{"w1", "w2", "w3"}
	cut := heldFault("oneway", 10, 50, west...)
	cut.Between, cut.Severs = true, true
	kill := func(node string) check.Fault { return heldFault("kill", 20.5, 21, node) }
	stop, leave := verbAt("kill", "stop", 20.5, 21, "n1"), verbAt("churn", "leave", 20.5, 21, "n1")
	for name, c := range map[string]struct {
		arrivals arrivals
		faults   faults
		broken   check.ID
	}{
		"complete":                     {nil, nil, ""},
		"twice after a cut":            {arrivals{20: {20, 51}}, faults{cut}, check.LinksOnce},
		"twice after the sender died":  {arrivals{20: {20, 22}}, faults{kill("n1")}, check.LinksOnce},
		"twice after a receiver died":  {arrivals{20: {20, 22}}, faults{kill("w1")}, ""},
		"twice long after that":        {arrivals{30: {30, 32}}, faults{kill("w1")}, check.LinksOnce},
		"late after a restart":         {arrivals{20: {23}}, faults{stop}, check.LinksOrdered},
		"late after a leave":           {arrivals{20: {26}}, faults{leave}, check.LinksOrdered},
		"queued on another far node":   {arrivals{20: {25}}, faults{leave}, ""},
		"request that stayed behind":   {arrivals{11: {51}}, faults{cut, leave}, ""},
		"late after a cut and a leave": {arrivals{16: {51}}, faults{cut, leave}, check.LinksOrdered},
		"late with a dead taker":       {arrivals{20: {51}}, faults{leave, heldFault("kill", 22, 50, "n2")}, ""},
		"late after a receiver died":   {arrivals{20: {23}}, faults{kill("w1")}, ""},
		"lost in a cut":                {held(10, 50, 20), faults{cut}, check.LinksNoLoss},
		"lost in a clean stop":         {arrivals{20: nil}, faults{stop}, check.LinksNoLoss},
		"lost in a leave":              {arrivals{20: nil}, faults{leave}, check.LinksNoLoss},
		"lost after a hand-over":       {arrivals{20: nil}, faults{leave, heldFault("kill", 22, 23, "n2")}, ""},
		"lost with the sender":         {arrivals{20: nil}, faults{kill("n1")}, ""},
		"lost with a receiver":         {arrivals{20: nil}, faults{kill("w2")}, ""},
		"lost with a bystander":        {arrivals{20: nil}, faults{kill("n2")}, check.LinksNoLoss},
		"lost long before a crash":     {held(10, 22, 10), faults{kill("n1")}, check.LinksNoLoss},
		"lost while a node is down":    {arrivals{20: nil}, faults{heldFault("kill", 10, 30, "w1")}, check.LinksNoLoss},
		"last second of a backlog":     {held(10, 50, 20), faults{cut, kill("n1")}, ""},
		"synced part of a backlog":     {held(10, 50, 19), faults{cut, kill("n1")}, check.LinksNoLoss},
		"backlog for a dead cluster":   {held(10, 50, 19), faults{heldFault("kill", 10, 50, west...), kill("n1")}, check.LinksNoLoss},
		"backlog and a far crash":      {held(10, 50, 20), faults{cut, kill("w1")}, check.LinksNoLoss},
		"backlog and a lost disk":      {held(10, 50, 15), faults{cut, verbAt("churn", "wipe", 20, 21, "n1")}, ""},
		"back in time":                 {held(10, 74), faults{cut}, ""},
		"back too late":                {held(10, 76), faults{cut}, check.LinksResume},
		"down for one empty node":      {held(10, 50), faults{heldFault("empty", 10, 50, "w1")}, check.LinksResume},
	} {
		t.Run(name, func(t *testing.T) {
			for _, v := range checkLink(c.arrivals, c.faults, 3) {
				wantBroken(t, v, v.Check == c.broken)
			}
		})
	}
	wantBroken(t, checkLink(nil, nil, 9)[0], true)
}

// checkLink judges a run in which the last event has the given cost, over a link of cost 5.
func checkLink(arrivals map[int][]float64, faults []check.Fault, lastCost int32) []check.Verdict {
	run := check.FederationRun{Sites: map[string][]string{"east": {"n1", "n2"}, "west": {"w1", "w2", "w3"}},
		EventRun: check.EventRun{Links: map[string]int32{"east-A>west-A": 5}, Faults: faults, QuietFrom: at(90),
			Subscribers: []check.Subscriber{{Name: "s", Topic: "west-A"}}}}
	var deliveries []check.EventDelivery
	for k := 1; k <= 100; k++ {
		for _, node := range run.Sites["east"] {
			s := sent(uint64(k), "east-A", 3)
			if k == 100 {
				s.Cost = lastCost
			}
			s.Node, s.Publisher, s.Start, s.End = node, node, at(float64(k)), at(float64(k))
			run.Sent = append(run.Sent, s)
			times, unusual := arrivals[k]
			if !unusual || node != "n1" {
				times = []float64{float64(k)}
			}
			for _, second := range times {
				g := got("s", "west-A", s.Seq, s.Topic, s.Cost)
				g.Publisher, g.Time = node, at(second)
				deliveries = append(deliveries, g)
			}
		}
	}
	return check.Federation(run, func(deliver func(check.EventDelivery)) {
		for _, g := range deliveries {
			deliver(g)
		}
	}).Verdicts
}

func TestLinkThatFallsSilentForGoodIsReported(t *testing.T) {
	for last, violations := range map[int]int{91: 0, 89: 1, 70: 2} {
		lost := map[int][]float64{}
		for k := last + 1; k <= 100; k++ {
			lost[k] = nil
		}
		if v := checkLink(lost, nil, 3)[4]; v.Total != violations {
			t.Errorf("silent after %d s: %s", last, v)
		}
	}
}
