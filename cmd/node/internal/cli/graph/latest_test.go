package graph_test

import (
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
)

func TestTraceOfARealValueNamesTheReceiversThatTheLeaderServes(t *testing.T) {
	needs.Time(t)
	for step, want := range map[string]string{
		"ice A": "A -> subscriber billing: left to the leader",
		`script link A Old/X --at "tcp -h 127.0.0.1 -p 9"`: "Old/X: left to the leader",
		"create idle": "the event had no receivers",
	} {
		t.Run(want, func(t *testing.T) {
			s := newSite(t)
			s.run(latestA, step)
			nc := s.connect("root")
			go func() { // the trace does not show when it waits
				for t.Context().Err() == nil && nc.Publish("A", nil) == nil {
					time.Sleep(20 * time.Millisecond)
				}
			}()

			out := s.floe(0, "trace topic A --next")
			if !strings.Contains(out, want) || strings.Contains(out, "left to the leader") == strings.Contains(out, "no receivers") {
				t.Errorf("want only %q:\n%s", want, out)
			}
		})
	}
}
