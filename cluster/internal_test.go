package cluster

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// U01: the error says who can be reached, how many it takes, who led last, and what to try.
func TestNoQuorumText(t *testing.T) {
	for want, e := range map[string]NoQuorum{
		"no quorum: 1 of 3 voters reachable, 2 needed; start 1 more, or see floe recover if they are permanently lost":                    {Voters: 3, Reachable: 1},
		"no quorum: 2 of 5 voters reachable, 3 needed, last leader n1; start 1 more, or see floe recover if they are permanently lost; x": {Voters: 5, Reachable: 2, LastLeader: "n1", Reason: "x"},
		"no quorum: 2 of 3 voters reachable, 2 needed, last leader n1; an election is under way, try again":                               {Voters: 3, Reachable: 2, LastLeader: "n1"},
		"no quorum: 2 of 3 voters reachable, 2 needed; x":                                                                                 {Voters: 3, Reachable: 2, Reason: "x"},
		"no quorum: left": {Reason: "left"},
	} {
		if diff := cmp.Diff(e.Error(), want); diff != "" {
			t.Error(diff)
		}
	}
}

func TestTimingBounds(t *testing.T) {
	for _, timing := range []Timing{LAN, Fast, WAN} {
		bound := timing.noLeaderAfter() + timing.pollTimeout()
		if want := min(2*timing.Election+time.Second, 4750*time.Millisecond); bound != want {
			t.Errorf("%v: got %v, want %v", timing, bound, want)
		}
	}
	if _, err := ParseTiming("slow"); err == nil {
		t.Error("timing slow was read")
	}
}
