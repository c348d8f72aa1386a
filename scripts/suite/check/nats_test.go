package check_test

import (
	"slices"
	"strings"
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// natsRun returns a correct run on two nodes. Its records are:
//
//	0 to 3  messages 1 to 4: on a topic, on a plain subject, to a queue group, and a request
//	4 to 7  the deliveries of messages 1 and 2 on n1, and then on n2
//	8, 9    the deliveries of messages 3 and 4 on n1
func natsRun() check.NATSRun {
	run := check.NATSRun{Nodes: []string{"n1", "n2"}}
	for i, subject := range []string{check.NATSTopic, check.NATSPlain, check.NATSQueue, check.NATSRequest} {
		run.Records = append(run.Records, check.NATSRecord{Publisher: "p", Node: "n1", Seq: uint64(i + 1),
			Subject: subject, Outcome: history.OK, Span: millis(30_000, 30_001)})
	}
	run.Records[3].Reply = "p 4"
	for _, d := range []struct {
		message int
		node    string
	}{{0, "n1"}, {1, "n1"}, {0, "n2"}, {1, "n2"}, {2, "n1"}, {3, "n1"}} {
		run.Records = append(run.Records, deliveredOn(run.Records[d.message], d.node))
	}
	return run
}

func deliveredOn(r check.NATSRecord, node string) check.NATSRecord {
	r.Subscriber, r.Node, r.Outcome, r.Reply = "s-"+node, node, "", ""
	return r
}

func TestNATSReportsEachViolationUnderItsVerdict(t *testing.T) {
	const none, once, order, group, reply, loss = -1, 0, 1, 2, 3, 4
	type run = check.NATSRun
	deliver := func(message int, node string) func(*run) {
		return func(r *run) { r.Records = append(r.Records, deliveredOn(r.Records[message], node)) }
	}
	lose := func(i int) func(*run) { return func(r *run) { r.Records = slices.Delete(r.Records, i, i+1) } }
	for name, c := range map[string]struct {
		change func(*run)
		broken int
	}{
		"correct":            {func(*run) {}, none},
		"twice":              {deliver(1, "n2"), once},
		"never published":    {lose(0), once},
		"reordered":          {func(r *run) { r.Records[6], r.Records[7] = r.Records[7], r.Records[6] }, order},
		"late for the group": {func(r *run) { r.Records[8], r.Records[9] = r.Records[9], r.Records[8] }, none},
		"two members":        {deliver(2, "n2"), group},
		"two responders":     {deliver(3, "n2"), group},
		"wrong reply":        {func(r *run) { r.Records[3].Reply = "p 3" }, reply},
		"lost on a topic":    {lose(6), loss},
		"lost on a subject":  {lose(5), loss},
		"lost for the group": {lose(8), loss},
		"flush failed":       {func(r *run) { r.Records[0].Outcome = history.Info }, loss},
	} {
		t.Run(name, func(t *testing.T) {
			r := natsRun()
			c.change(&r)
			want := slices.Repeat([]check.Result{check.Kept}, 5)
			if c.broken != none {
				want[c.broken] = check.Broken
			}
			wantResults(t, check.NATS(r), want...)
		})
	}
}

func TestNATSExcusesLossOnlyNearFault(t *testing.T) {
	for name, c := range map[string]struct {
		faultEnd, quietFrom int
		want                check.Result
	}{
		"near":         {20_000, 29_000, check.NotTested},
		"long before":  {10_000, 0, check.Broken},
		"quiet period": {20_000, 22_000, check.Broken},
	} {
		run := natsRun()
		run.Records[3].Outcome = history.Info // no reply
		run.Faults, run.QuietFrom = []check.Fault{faultAt("kill", "n2", 5000, c.faultEnd)}, millis(0, c.quietFrom).End
		if v := check.NATS(run)[4]; v.Result != c.want {
			t.Errorf("%s: got %s, want %s", name, v, c.want)
		}
	}
}

func TestNATSLossNamesTheNodesThatMissedTheMessage(t *testing.T) {
	sent := check.NATSRecord{Publisher: "p", Node: "n1", Seq: 1, Subject: check.NATSPlain, Outcome: history.OK}
	got := check.NATSRecord{Publisher: "p", Subscriber: "s", Node: "n1", Seq: 1, Subject: check.NATSPlain}
	v := check.NATS(check.NATSRun{Records: []check.NATSRecord{sent, got}, Nodes: []string{"n1", "n2", "n3"}})[4]

	const want = "did not reach the subscriber on n2, n3"
	if text := strings.Join(v.Details(), "\n"); !strings.Contains(text, want) {
		t.Errorf("got %q, want %q", text, want)
	}
}
