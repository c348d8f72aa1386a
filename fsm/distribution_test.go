package fsm_test

import (
	"testing"

	"floe/fsm"
)

func TestRelayOpsLeadFromAnySettingToAnyOther(t *testing.T) {
	var settings []fsm.Relay
	for _, except := range [][]int32{nil, {1}, {2}, {1, 2}} {
		settings = append(settings, fsm.Relay{Except: except}, fsm.Relay{All: true, Except: except})
	}
	n := nodeAt(fsm.ProgramVersion)
	for _, from := range settings {
		for _, to := range settings {
			for _, want := range []fsm.Relay{from, to} {
				n.must(t, n.View().Distribution.Relay.OpsTo(want)...)
				if got := n.View().Distribution.Relay; !got.Equal(want) || len(got.OpsTo(want)) > 0 {
					t.Fatalf("from %+v to %+v: got %+v", from, to, got)
				}
			}
		}
	}
}
