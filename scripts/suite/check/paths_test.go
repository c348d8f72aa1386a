package check

import (
	"testing"
	"time"
)

func TestPathsExcusesOnlyARestartOrALostMajority(t *testing.T) {
	const s = int64(time.Second)
	for name, c := range map[string]struct {
		node   string
		sent   int64
		down   []string
		ifLost Result
	}{
		"RMR without any node":          {"", 10, []string{"n1", "n2", "n3"}, Broken},
		"held by the faulty node":       {"n3", 20, []string{"n3"}, Broken},
		"at the exit of its node":       {"n3", 9, []string{"n3"}, NotTested},
		"at the return of its node":     {"n3", 32, []string{"n3"}, NotTested},
		"at the exit of another node":   {"n1", 9, []string{"n3"}, Broken},
		"without a majority":            {"n3", 20, []string{"n2", "n3"}, NotTested},
		"after the majority's recovery": {"n3", 40, []string{"n2", "n3"}, Broken},
	} {
		run := PathRun{Nodes: []string{"n1", "n2", "n3"},
			Faults: []Fault{{Effect: Killed, Nodes: c.down, Start: 10 * s, Held: Span{11 * s, 30 * s}, End: 31 * s}},
			Records: []PathRecord{{Number: 1, Receiver: "a", Node: c.node, Span: Span{c.sent * s, c.sent * s}},
				{Arrived: true, Number: 1, Receiver: "b"}}}
		if v := Paths(run).Verdicts[0]; v.Result != c.ifLost {
			t.Errorf("%s, lost: %s", name, v)
		}
		run.Records[1].Receiver = "a"
		if v := Paths(run).Verdicts[0]; v.IsBroken() || v.IsKept() != (c.ifLost == Broken) {
			t.Errorf("%s, delivered: %s", name, v)
		}
	}
}
