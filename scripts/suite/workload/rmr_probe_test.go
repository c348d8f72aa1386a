package workload

import (
	"testing"

	"floe/scripts/suite/check"
)

func TestProbeCountsOnlyIfItIsNewAndReachesItsOwner(t *testing.T) {
	for name, c := range map[string]struct {
		arrival check.Message
		want    bool
	}{
		"owner":           {check.Message{Node: "n1", MEID: "fixed-0", Side: "M", Sink: "n1", SentAt: 5}, true},
		"sent earlier":    {check.Message{Node: "n1", MEID: "fixed-0", Side: "M", Sink: "n1", SentAt: 4}, false},
		"wrong owner":     {check.Message{Node: "n1", MEID: "fixed-0", Side: "M", Sink: "n2", SentAt: 5}, false},
		"sink of a table": {check.Message{Node: "n1", MEID: "fixed-0", Side: "A", Sink: "n1", SentAt: 5}, false},
		"other node":      {check.Message{Node: "n2", MEID: "fixed-1", Side: "M", Sink: "n2", SentAt: 5}, false},
	} {
		a := Apps{Nodes: []Node{{Name: "n1"}, {Name: "n2"}}}
		a.noteProbe(c.arrival)
		if got := a.ProbeArrivedSince("n1", 5); got != c.want {
			t.Errorf("%s: arrived = %t, want %t", name, got, c.want)
		}
	}
}
