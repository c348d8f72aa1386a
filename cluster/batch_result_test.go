package cluster_test

import (
	"fmt"
	"slices"
	"testing"

	"floe/fsm"
)

func TestLargeBatchReturnsItsPartsThroughEveryNode(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, _ := faultyCluster(t, 3)
		for _, n := range c.Nodes {
			var batch fsm.Batch
			for i := range 100 {
				batch.Ops = append(batch.Ops, fsm.CreateTopic{Name: fmt.Sprint(n.Name, "-", i)})
			}
			result, err := n.Propose(t.Context(), batch, "test")
			must(t, err)
			if !slices.EqualFunc(result.Parts, batch.Ops, func(part fsm.Result, op fsm.Op) bool {
				return part.Topic == n.View().Graph.ID(op.(fsm.CreateTopic).Name)
			}) {
				t.Errorf("through %s: %+v", n.Name, result.Parts)
			}
		}
	})
}
