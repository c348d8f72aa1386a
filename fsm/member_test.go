package fsm_test

import (
	"testing"

	"floe/fsm"
)

func TestMarkOfAMemberThatIsAwayNeedsVersion7AndSurvivesASnapshot(t *testing.T) {
	own := fsm.Member{ID: "n3", Incarnation: 1}
	marked := own
	marked.Away = true
	wantEqual(t, "version without the mark", fsm.MinVersion(fsm.SetMember{Member: own}), 1)
	wantEqual(t, "version with the mark", fsm.MinVersion(fsm.SetMember{Member: marked}), fsm.Version7)
	n := nodeAt(fsm.Version7)
	n.mustAll(t, fsm.SetMember{Member: marked})
	stored, _ := restored(t, snapshotOf(t, n.State)).View().Member("n3")
	wantEqual(t, "equal to the marked record", stored.Equal(marked), true)
	wantEqual(t, "equal to the node's own record", stored.Equal(own), false)
}
