package discovery

import (
	"testing"

	"floe/cluster/logstore"
)

// TestWitnessOnlyGrows within one life of a node.
func TestWitnessOnlyGrows(t *testing.T) {
	w := &Witness{nodes: map[string]logstore.Sight{}}
	w.Acked("n", 5) // of a node that was never heard
	for _, step := range []struct{ Note, want logstore.Sight }{
		{logstore.Sight{Incarnation: 1, Index: 10, VoteTerm: 2}, logstore.Sight{Incarnation: 1, Index: 10, VoteTerm: 2}},
		{logstore.Sight{Incarnation: 1, Index: 8, VoteTerm: 3}, logstore.Sight{Incarnation: 1, Index: 10, VoteTerm: 3}},
		{logstore.Sight{Incarnation: 2}, logstore.Sight{Incarnation: 2}},
		{logstore.Sight{Incarnation: 1, Index: 99}, logstore.Sight{Incarnation: 2}},
	} {
		w.Note("n", step.Note)
		if got, _ := w.Of("n"); got != step.want {
			t.Errorf("after %+v: got %+v, want %+v", step.Note, got, step.want)
		}
	}
	w.Acked("n", 7)
	w.Acked("n", 6)
	if got, _ := w.Of("n"); got.Index != 7 {
		t.Errorf("acknowledged up to %d, want 7", got.Index)
	}
}
