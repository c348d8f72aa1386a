package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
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
	lossy := heldFault("loss", 10, 50, west...)
	lossy.Between = true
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
		"twice, answered long before":  {arrivals{5: {5, 22}}, faults{kill("w1")}, check.LinksOnce},
		"twice, unanswered in a cut":   {arrivals{10: {10, 51}}, faults{cut, kill("w1")}, ""},
		"twice long after that":        {arrivals{30: {30, 32}}, faults{kill("w1")}, check.LinksOnce},
		"late after a restart":         {arrivals{20: {23}}, faults{stop}, check.LinksOrdered},
		"late after a leave":           {arrivals{20: {26}}, faults{leave}, check.LinksOrdered},
		"queued on another far node":   {arrivals{20: {22}}, faults{leave}, check.LinksOrdered},
		"request that stayed behind":   {arrivals{11: {51}}, faults{cut, leave}, check.LinksOrdered},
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
		"twice beside a wrong clock":   {arrivals{20: {20, 22}}, faults{heldFault("clock", 10, 50, "w1")}, check.LinksOnce},
		"late when another node left":  {arrivals{20: {51}}, faults{verbAt("churn", "leave", 20.5, 50, "n2")}, check.LinksOrdered},
		"lost when another node left":  {arrivals{20: nil}, faults{verbAt("churn", "leave", 20.1, 20.4, "n2"), kill("n2")}, check.LinksNoLoss},
		"lost before a far crash":      {arrivals{18: nil}, faults{kill("w1")}, check.LinksNoLoss},
		"lost on a lossy path":         {held(10, 50, 14), faults{lossy, kill("n1")}, ""},
		"head of a backlog":            {held(10, 50, 13), faults{cut, kill("n1")}, ""},
		"behind the head of a backlog": {held(10, 50, 14), faults{cut, kill("n1")}, check.LinksNoLoss},
		"crash while a backlog drains": {held(10, 55, 20), faults{cut, heldFault("kill", 52, 53, "n1")}, ""},
		"first of two crashes":         {held(10, 50, 20), faults{cut, kill("n1"), heldFault("kill", 30, 31, "n1")}, ""},
		"backlog for a paused cluster": {held(10, 50, 19), faults{heldFault("pause", 10, 50, west...), kill("n1")}, ""},
		"lost while a disk is full":    {arrivals{20: nil}, faults{heldFault("diskfull", 10, 30, "n1")}, ""},
		"down with a paused sender":    {held(10, 50), faults{heldFault("pause", 10, 50, "n1")}, ""},
		"down with a paused receiver":  {held(10, 50), faults{heldFault("pause", 10, 50, "w1")}, ""},
		"down with a paused bystander": {held(10, 50), faults{heldFault("pause", 10, 50, "n2")}, check.LinksResume},
		"down for one node at a time":  {held(10, 50), faults{heldFault("kill", 2, 3, "w2"), heldFault("kill", 10, 50, "w1")}, check.LinksResume},
		"back at the limit":            {held(10, 75), faults{cut}, ""},
		"down with a cut path":         {held(10, 50), faults{{Between: true, Start: at(10), End: at(50)}}, ""},
		"back in time":                 {held(10, 74), faults{cut}, ""},
		"back too late":                {held(10, 76), faults{cut}, check.LinksResume},
		"down for one empty node":      {held(10, 50), faults{heldFault("empty", 10, 50, "w1")}, check.LinksResume},
	} {
		t.Run(name, func(t *testing.T) {
			for _, v := range checkLink(c.arrivals, c.faults, 3).Verdicts {
				wantBroken(t, v, v.Check == c.broken)
			}
		})
	}
	wantBroken(t, checkLink(nil, nil, 9).Verdicts[0], true)
}

// checkLink judges a run in which the last event has the given cost, over a link of cost 5.
func checkLink(arrivals map[int][]float64, faults []check.Fault, lastCost int32, polls ...history.Op) check.EventResult {
	run := check.FederationRun{Ops: polls, Sites: map[string][]string{"east": {"n1", "n2"}, "west": {"w1", "w2", "w3"}},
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
	})
}

func TestLinkThatFallsSilentForGoodIsReported(t *testing.T) {
	for last, violations := range map[int]int{91: 0, 90: 1, 75: 1, 74: 2} {
		lost := map[int][]float64{}
		for k := last + 1; k <= 100; k++ {
			lost[k] = nil
		}
		if v := checkLink(lost, nil, 3).Verdicts[4]; v.Total != violations {
			t.Errorf("silent after %d s: %s", last, v)
		}
	}
}

func summaries(verdicts []check.Verdict) (lines []string) {
	for _, v := range verdicts {
		lines = append(lines, string(v.Result)+": "+v.Checked)
	}
	return lines
}

func TestFederationCountsWhatItChecked(t *testing.T) {
	r := checkLink(map[int][]float64{17: nil, 18: {23}, 19: {19, 22}, 20: nil, 60: nil},
		[]check.Fault{heldFault("kill", 20.5, 21, "w1")}, 3)
	if d := cmp.Diff(summaries(r.Verdicts), []string{
		"kept: 198 deliveries from another cluster",
		"kept: 198 deliveries from another cluster; 1 repeated after a receiving node failed",
		"kept: 198 deliveries from another cluster; 1 overtaken after a node failed or left",
		"broken: 197 of 200 deliveries were exposed to no crash or lost disk",
		"kept: 2 periods in which a link had to carry events; the limit is 25s",
	}); d != "" {
		t.Errorf("(-got +want):\n%s", d)
	}
	wantLoss(t, r.Verdicts[3].Losses[0], 2, 3, 200)
	wantLoss(t, r.Verdicts[3].Losses[2], 1, 0, 200)
	if wait := r.Verdicts[4].Timing.P50; r.Accepted != 200 || r.LostAfterFaults != 1 || wait != time.Second {
		t.Errorf("%d accepted, %d lost, the first delivery after %s", r.Accepted, r.LostAfterFaults, wait)
	}
}

func TestNodeThatAcceptsNoEventFailsTheRun(t *testing.T) {
	refused := sent(1, "east-A", 3)
	refused.Outcome = history.Fail
	run := check.FederationRun{Sites: map[string][]string{"east": {"n1"}}, EventRun: check.EventRun{
		Links: map[string]int32{"east-A>west-A": 5}, Sent: []check.Publication{refused},
		Subscribers: []check.Subscriber{{Name: "s", Topic: "west-A"}}}}
	wantResults(t, check.Federation(run, func(func(check.EventDelivery)) {}).Verdicts[3:], check.NotTested, check.Broken)
	wantResults(t, check.Durable(check.DurableRun{}, func(record func(check.DurableRecord)) {
		record(check.DurableRecord{Publisher: "p", Seq: 1})
		record(check.DurableRecord{Publisher: "unknown", Seq: 1, Subscriber: "s"})
	}).Verdicts, check.Broken, check.Broken)
}

func TestFederationLimitsRepeatsByTheKindOfFault(t *testing.T) {
	stop := func(nodes ...string) check.Fault { return verbAt("kill", "stop", 20.5, 21, nodes...) }
	leave := func(node string) check.Fault { return verbAt("churn", "leave", 20.5, 21, node) }
	for name, c := range map[string]struct {
		fault   check.Fault
		allowed int
	}{
		"sender stops":       {stop("n1"), 0},
		"sender hands over":  {leave("n1"), 0},
		"receiver stops":     {stop("w1"), 1000},
		"receiver leaves":    {leave("w1"), 1000},
		"two receivers stop": {stop("w1", "w2"), 2000},
		"receiver crashes":   {heldFault("kill", 20.5, 21, "w1"), 64_000},
	} {
		times := append([]float64{20}, slices.Repeat([]float64{22}, c.allowed+1)...)
		if v := checkLink(map[int][]float64{20: times}, []check.Fault{c.fault}, 3).Verdicts[1]; v.Total != 1 {
			t.Errorf("%s: %d violations for %d repeats, want 1", name, v.Total, c.allowed+1)
		}
	}
}
