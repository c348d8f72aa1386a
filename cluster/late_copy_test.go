package cluster_test

import (
	"context"
	"slices"
	"testing"

	"floe/cluster/clustertest"
	"floe/fsm"
)

func TestLateCopyIsRefusedAndLaggingProposerSucceeds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.WaitReady()
		leader, follower := c.Leader(), c.Follower()
		mustPropose(t, leader, create("x"))

		// The first copy is held back, and the retry succeeds.
		held, release, served := make(chan struct{}, 1), make(chan struct{}), make(chan error)
		leader.DelayProposals(func(serve func(context.Context) error) bool {
			select {
			case held <- struct{}{}:
				go func() { <-release; served <- serve(t.Context()) }()
				return true
			default:
				return false
			}
		})
		mustPropose(t, follower, fsm.DestroyTopic{Name: "x"})
		mustPropose(t, leader, create("x"))

		c.Network.Isolate(follower.Name, leader.Name)
		for ops := slices.Repeat([]fsm.Op{fsm.Unsubscribe{Topic: "x"}}, 8200); len(ops) > 0; {
			results, errs := leader.ProposeEach(t.Context(), ops, "test")
			must(t, errs[len(errs)-1])
			ops = ops[len(results):]
		}
		close(release)
		must(t, <-served)
		if leader.View().Graph.Topic("x") == nil {
			t.Error("the late copy destroyed the new topic")
		}

		mustPropose(t, follower, create("y"))
		_, errs := follower.ProposeEach(t.Context(), []fsm.Op{create("a"), create("b")}, "test")
		if !slices.Equal(errs, []error{nil, nil}) || leader.View().Graph.Len() != 4 {
			t.Errorf("changes through the lagging node: %v, %d topics", errs, leader.View().Graph.Len())
		}
	})
}
