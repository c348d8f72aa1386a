package cluster_test

import (
	"errors"
	"testing"

	"floe/cluster/clustertest"
	"floe/fsm"
)

func TestProposalIsRefusedIfItExceedsTheScopeOfItsPlan(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		c.WaitReady()
		n := c.Leader()
		mustPropose(t, n, fsm.Batch{Ops: []fsm.Op{create("a"), create("b")}})

		destroy := fsm.DestroyTopic{Name: "a"}
		after, _, err := n.View().Simulate(destroy)
		if err != nil {
			t.Fatal(err)
		}
		planned := fsm.WithScope(t.Context(), fsm.ScopeOf(destroy, n.View(), after))

		mustPropose(t, n, fsm.Link{From: "a", To: "b"})
		if _, err := n.Propose(planned, destroy, "test"); !errors.Is(err, fsm.ErrChanged) {
			t.Errorf("error = %v, want %v", err, fsm.ErrChanged)
		}
	})
}
