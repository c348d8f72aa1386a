package check_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/check"
)

// checkDurable judges a run in which n1 is sent event k at second k, for k from 1 to 5, and acknowledges all but the
// last. The events in got arrive at 40 s, each with its number as its floe.id unless another follows a colon.
func checkDurable(sub check.DurableSubscriber, got string, faults ...check.Fault) check.EventResult {
	run := check.DurableRun{Subscribers: []check.DurableSubscriber{sub}, Faults: faults,
		Sites: map[string][]string{"east": {"n1", "n2"}, "west": {"w1"}}}
	return check.Durable(run, func(record func(check.DurableRecord)) {
		for word := range strings.FieldsSeq(got) {
			parts := strings.Split(word, ":")
			seq, _ := strconv.Atoi(parts[0])
			record(check.DurableRecord{Publisher: "p", Seq: seq, Subscriber: "s", ID: parts[len(parts)-1], Span: millis(40_000, 40_000)})
		}
		for k := 1; k <= 5; k++ {
			record(check.DurableRecord{Publisher: "p", Seq: k, Node: "n1", Acknowledged: k < 5, Span: millis(1000*k, 1000*k)})
		}
	})
}

func TestDurableEventsAreLostOnlyWithADisk(t *testing.T) {
	type faults = []check.Fault
	near, far := check.DurableSubscriber{Name: "s", Site: "east", Ordered: true}, check.DurableSubscriber{Name: "s", Site: "west", Ordered: true}
	crashing := check.DurableSubscriber{Name: "s", Site: "east", Crashes: true}
	on := func(kind, node string) check.Fault { return heldFault(kind, 10, 11, node) }
	leave := verbAt("churn", "leave", 8, 9, "n1")
	for name, c := range map[string]struct {
		sub    check.DurableSubscriber
		got    string
		faults faults
		broken check.ID
	}{
		"complete":                       {near, "1 2 3 4", nil, ""},
		"unacknowledged comes first":     {near, "5 1 2 3 4", nil, ""},
		"lost in a power cut":            {near, "1 2 3", faults{on("power", "n1")}, check.DurableNoLoss},
		"lost on a full disk":            {near, "2 3 4", faults{on("diskfull", "n1"), on("diskerror", "n1")}, check.DurableNoLoss},
		"lost in a leave":                {near, "1 3 4", faults{leave}, check.DurableNoLoss},
		"lost with the disk":             {near, "1 4", faults{on("damage", "n1")}, ""},
		"lost with outdated data":        {near, "1 4", faults{on("rollback", "n1")}, ""},
		"lost with another disk":         {near, "1 4", faults{on("damage", "n2")}, check.DurableNoLoss},
		"lost with the taker's disk":     {near, "1 4", faults{leave, on("damage", "n2")}, ""},
		"lost with a far disk":           {far, "1 4", faults{on("damage", "w1")}, ""},
		"lost beside a far disk":         {near, "1 4", faults{on("damage", "w1")}, check.DurableNoLoss},
		"lost before the disk":           {near, "1 4", faults{heldFault("damage", 50, 51, "n1")}, check.DurableNoLoss},
		"repeated after a crash":         {near, "1 2 3 2 3 4", faults{on("kill", "n1")}, ""},
		"repeated without a fault":       {near, "1 2 2 3 4", faults{heldFault("kill", 50, 51, "n1")}, check.DurableRepeats},
		"repeated to one that failed":    {crashing, "2 1 2 3 4", nil, ""},
		"repeated with a new id":         {crashing, "1 2 2:x 3 4", nil, check.DurableRepeats},
		"id of another event":            {near, "1 2:1 3 4", nil, check.DurableRepeats},
		"no id":                          {near, "1 2: 3 4", nil, check.DurableRepeats},
		"never sent":                     {near, "0 1 2 3 4 6", nil, check.DurableRepeats},
		"repeat out of order":            {near, "1 2 3 2 4", faults{on("kill", "n1")}, check.DurableOrdered},
		"repeat from the giver":          {near, "1 2 3 2 4", faults{leave}, ""},
		"late after a leave":             {near, "1 2 4 3", faults{leave}, check.DurableOrdered},
		"late after a new node came":     {near, "1 2 4 3", faults{verbAt("churn", "renew", 8, 9, "n1")}, ""},
		"late with a dead taker":         {near, "1 2 4 3", faults{leave, heldFault("kill", 10, 39, "n2")}, ""},
		"late after a lost disk":         {near, "1 2 4 3", faults{on("damage", "n1")}, ""},
		"repeat from an earlier giver":   {near, "1 2 3 2 4", faults{verbAt("churn", "leave", 2.2, 2.5, "n1")}, ""},
		"late long after a far crash":    {far, "1 2 4 3", faults{heldFault("kill", .2, .5, "w1")}, check.DurableOrdered},
		"lost behind later events":       {near, "1 4", faults{verbAt("churn", "leave", 39, 41, "n1"), heldFault("damage", 42, 43, "n2")}, ""},
		"late over a link after a leave": {far, "1 2 4 3", faults{leave}, check.DurableOrdered},
		"late over a link":               {far, "1 2 4 3", faults{on("kill", "n1")}, check.DurableOrdered},
		"late after a far crash":         {far, "1 2 4 3", faults{on("kill", "w1")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, v := range checkDurable(c.sub, c.got, c.faults...).Verdicts {
				wantBroken(t, v, v.Check == c.broken)
			}
		})
	}
	// Without reports on the queues, a lost disk has no numeric bound.
	r := checkDurable(near, "1 4", heldFault("damage", 2.2, 2.5, "n1"))
	if l := r.Verdicts[0].Losses; l[0].Lost != 1 || l[0].Limit != nil || l[1].Lost != 1 || l[1].Total != 4 || r.Sent != 5 || r.Accepted != 4 {
		t.Errorf("%+v", r)
	}
}

// Event k is published at second k, for k from 1 to 4. A mark after a delivery's number means that the worker refused it (-),
// that it had no reply subject (!), or that it had another id (x).
func TestGroupMustAcknowledgeEachEventSinceItsDeclaration(t *testing.T) {
	type faults = []check.Fault
	for name, c := range map[string]struct {
		declaredAt int // in milliseconds
		got        string
		faults     faults
		broken     check.ID
	}{
		"complete in any order":       {500, "2 1 4 3", nil, ""},
		"lost in a crash":             {500, "1 2 4", faults{heldFault("kill", 10, 11, "n1")}, check.GroupNoLoss},
		"lost with the disk":          {500, "1 2 4", faults{heldFault("damage", 50, 51, "n1")}, ""},
		"refused and repeated":        {500, "1 2- 3 4 2", nil, ""},
		"refused and never repeated":  {500, "1 2- 3 4", nil, check.GroupNoLoss},
		"refused under another id":    {500, "1 2-x 3 4 2", nil, check.GroupRepeats},
		"repeated after a crash":      {500, "1 2 3 2 4", faults{heldFault("kill", 10, 11, "n1")}, ""},
		"repeated without a fault":    {500, "1 2 3 2 4", nil, check.GroupRepeats},
		"repeated and then refused":   {500, "1 2 3 2- 4", nil, check.GroupRepeats},
		"plain copy":                  {500, "1 2! 3 4", nil, check.GroupRepeats},
		"older than the declaration":  {2500, "3 4", nil, ""},
		"lost after late declaration": {2500, "2 4", nil, check.GroupNoLoss},
		"never declared":              {0, "", nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			run := check.DurableRun{Subscribers: []check.DurableSubscriber{{Name: "g", Site: "east", Group: true}},
				Faults: c.faults, Sites: map[string][]string{"east": {"n1", "n2"}}}
			result := check.Durable(run, func(record func(check.DurableRecord)) {
				if c.declaredAt != 0 {
					record(check.DurableRecord{Subscriber: "g", Declared: true, Span: millis(c.declaredAt, c.declaredAt)})
				}
				for k := 1; k <= 4; k++ {
					record(check.DurableRecord{Publisher: "p", Seq: k, Node: "n1", Acknowledged: true, Span: millis(1000*k, 1000*k)})
				}
				for word := range strings.FieldsSeq(c.got) {
					record(check.DurableRecord{Publisher: "p", Seq: int(word[0] - '0'), Subscriber: "g", Span: millis(40_000, 40_000),
						ID: strings.TrimRight(word, "-!"), Refused: strings.Contains(word, "-"), Plain: strings.Contains(word, "!")})
				}
			})
			judged := false
			for _, v := range result.Verdicts {
				wantBroken(t, v, v.Check == c.broken)
				judged = judged || v.Check == check.GroupNoLoss
			}
			if judged != (c.declaredAt != 0) || c.declaredAt == 0 && result.Expected != 0 {
				t.Errorf("%+v", result)
			}
		})
	}
}

func TestDurableCountsWhatItChecked(t *testing.T) {
	r := checkDurable(check.DurableSubscriber{Name: "s", Site: "west", Ordered: true}, "2 1 3 4 4 5",
		heldFault("damage", 1.2, 1.5, "n1"), heldFault("kill", 39, 40, "w1"), heldFault("damage", 42, 43, "w1"))
	if d := cmp.Diff(summaries(r.Verdicts), []string{
		"kept: 4 acknowledged events; 3 of their 4 deliveries were exposed to no lost disk",
		"kept: 6 deliveries, of which 1 were repeats",
		"kept: 5 deliveries; 1 overtaken after a node failed or left",
	}); d != "" || !cmp.Equal(r.PerSecond[40:], []int{6}) {
		t.Errorf("deliveries per second: %v; verdicts (-got +want):\n%s", r.PerSecond, d)
	}
}

func TestEventWithNoRespondersMustNotArrive(t *testing.T) {
	for name, c := range map[string]struct {
		noResponders, arrives bool
		want                  check.Result
	}{
		"refused":              {noResponders: true, want: check.Kept},
		"refused, yet arrives": {noResponders: true, arrives: true, want: check.Broken},
		"unknown outcome":      {arrives: true, want: check.NotTested},
	} {
		run := check.DurableRun{Subscribers: []check.DurableSubscriber{{Name: "s", Site: "east"}}, Sites: map[string][]string{"east": {"n1"}}}
		result := check.Durable(run, func(record func(check.DurableRecord)) {
			record(check.DurableRecord{Publisher: "p", Seq: 1, Node: "n1", Receipt: true, NoResponders: c.noResponders, Span: millis(1000, 1000)})
			if c.arrives {
				record(check.DurableRecord{Publisher: "p", Seq: 1, Subscriber: "s", ID: "1", Span: millis(2000, 2000)})
			}
		})
		if v := result.Verdicts[len(result.Verdicts)-1]; v.Check != check.ReceiptRefusals || v.Result != c.want {
			t.Errorf("%s: got %+v, want %v", name, v, c.want)
		}
	}
}
