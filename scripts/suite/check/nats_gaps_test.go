package check_test

import (
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestGapOfAConnectedNATSSubscriberMustBeReported(t *testing.T) {
	const report = "the NATS and HTTP subscribers of node n2 may have missed events that were published on node "
	for name, c := range map[string]struct {
		got     []int
		problem string
		at      time.Duration
		faults  []check.Fault
		late    bool // the subscription was confirmed after the messages were sent
		want    check.Result
	}{
		"no gap":                        {got: []int{0, 1, 2}, want: check.Kept},
		"subscribed late":               {got: []int{2}, want: check.Kept},
		"sent before the subscription":  {got: []int{0, 2}, late: true, want: check.Kept},
		"unreported":                    {got: []int{0, 2}, want: check.Broken},
		"reported":                      {got: []int{0, 2}, problem: report + "n1 while", at: 40 * time.Second, want: check.Kept},
		"reported for another node":     {got: []int{0, 2}, problem: report + "n3 while", at: 40 * time.Second, want: check.Broken},
		"reported before":               {got: []int{0, 2}, problem: report + "n1 while", at: time.Second, want: check.Broken},
		"the reporting node was killed": {got: []int{0, 2}, faults: []check.Fault{faultAt("kill", "n2", 31_000, 32_000)}, want: check.Kept},
		"the other node was killed":     {got: []int{0, 2}, faults: []check.Fault{faultAt("kill", "n1", 31_000, 32_000)}, want: check.Broken},
	} {
		t.Run(name, func(t *testing.T) {
			run := check.NATSRun{Faults: c.faults}
			for seq := range uint64(3) {
				run.Records = append(run.Records, check.NATSRecord{Publisher: "p", Node: "n1", Seq: seq + 1,
					Subject: check.NATSPlain, Outcome: history.OK, Span: millis(30_000, 30_001)})
			}
			for _, i := range c.got {
				delivery := deliveredOn(run.Records[i], "n2")
				if c.late || i > 0 {
					delivery.Span = millis(30_100, 30_100)
				}
				run.Records = append(run.Records, delivery)
			}
			notes := []history.Event{{Func: check.StatusNote, Time: int64(c.at), Value: &history.Value{Problems: []string{c.problem}}}}
			if v := check.NATSGapsReported(run, notes); v.Result != c.want {
				t.Errorf("got %v, want %v: %+v", v.Result, c.want, v)
			}
		})
	}
}
