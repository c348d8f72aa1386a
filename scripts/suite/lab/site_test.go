package lab

import (
	"maps"
	"testing"
	"time"
)

func TestRoundTripDelaysOnlyBetweenSitesAndAddsToAFault(t *testing.T) {
	const ms = time.Millisecond
	l := &Lab{RoundTrip: 80 * ms, Nodes: []*Node{{Name: "n1"}, {Name: "n2"}, {Name: "w1", Far: true}},
		Lines: map[string][]Line{"fault": {{"n2", "w1", Quality{Delay: 10 * ms, Loss: 5}}}}}
	for to, want := range map[string]map[string]Quality{
		"n1": {"w1": {Delay: 40 * ms}},
		"w1": {"n1": {Delay: 40 * ms}, "n2": {Delay: 50 * ms, Loss: 5}},
	} {
		if got := l.linesTo(to); !maps.Equal(got, want) {
			t.Errorf("lines to %s = %v, want %v", to, got, want)
		}
	}
}

func TestLocalRoundTripDelaysBetweenTheNodesOfOneCluster(t *testing.T) {
	l := &Lab{LocalRoundTrip: 4 * time.Millisecond, Nodes: []*Node{{Name: "n1"}, {Name: "n2"}, {Name: "w1", Far: true}}}
	want := map[string]Quality{"n2": {Delay: 2 * time.Millisecond}}
	if got := l.linesTo("n1"); !maps.Equal(got, want) {
		t.Errorf("lines to n1 = %v, want %v", got, want)
	}
}
