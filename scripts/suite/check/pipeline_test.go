package check_test

import (
	"strconv"
	"strings"
	"testing"

	"floe/scripts/suite/check"
)

// Events 1 to 3 are acknowledged, and event 4 is not. In got, each word happens a second after the last, from 20 s on: "e2"
// means that the first step handles event 2, "r2" that the second step acknowledges its result, and "x2" that it refuses it.
func TestPipelineLosesNoResultAndGoesOnBesideARefusedOne(t *testing.T) {
	type faults = []check.Fault
	for name, c := range map[string]struct {
		got    string
		faults faults
		broken check.ID
	}{
		"complete, with repeats":         {"e1 e2 e3 r3 r1 r1 r2", nil, ""},
		"unacknowledged event is lost":   {"e1 e2 e3 e4 r1 r2 r3", nil, ""},
		"lost in a crash":                {"e1 e2 e3 r1 r3", faults{heldFault("kill", 21, 22, "n2")}, check.PipelineNoLoss},
		"lost with any disk":             {"e1 e2 e3 r1 r3", faults{heldFault("damage", 50, 51, "n2")}, ""},
		"lost after a disk":              {"e1 e2 e3 r1 r3", faults{heldFault("damage", 0.1, 0.2, "n2")}, check.PipelineNoLoss},
		"refused and never repeated":     {"e1 e2 e3 r1 x2 r3", nil, check.PipelineNoLoss},
		"others pass a refused result":   {"e1 x1 e2 x1 x1 r2 x1 e3 x1 x1 r3 x1 r1", nil, ""},
		"nothing waits behind a refusal": {"e1 e2 e3 r2 r3 x1 x1 x1 x1 x1 x1 r1", nil, ""},
		"others wait":                    {"e1 x1 e2 e3 x1 x1 x1 r1 r2 r3", nil, check.GroupGoesOn},
		"others wait during a fault":     {"e1 x1 e2 e3 x1 x1 x1 r1 r2 r3", faults{heldFault("pause", 22, 23, "n2")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			run := check.DurableRun{Subscribers: []check.DurableSubscriber{{Name: "g", Site: "east", Group: true, Pipeline: true}},
				Faults: c.faults, Sites: map[string][]string{"east": {"n1", "n2"}}}
			result := check.Durable(run, func(record func(check.DurableRecord)) {
				record(check.DurableRecord{Subscriber: "g", Declared: true, Span: millis(500, 500)})
				for k := 1; k <= 4; k++ {
					record(check.DurableRecord{Publisher: "p", Seq: k, Node: "n1", Acknowledged: k < 4, Span: millis(1000*k, 1000*k)})
				}
				for i, word := range strings.Fields(c.got) {
					seq, _ := strconv.Atoi(word[1:])
					at := 20_000 + 1000*i
					record(check.DurableRecord{Publisher: "p", Seq: seq, Subscriber: "g", ID: word[1:], Span: millis(at, at),
						Result: word[0] != 'e', Refused: word[0] == 'x'})
				}
			})
			judged := false
			for _, v := range result.Verdicts {
				wantBroken(t, v, v.Check == c.broken)
				judged = judged || v.Check == check.PipelineNoLoss
			}
			if !judged {
				t.Errorf("the results were not judged: %+v", result)
			}
		})
	}
}
