package http

import (
	"context"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/transport/standing"
)

// fixedView is a Group that can only be read.
type fixedView struct {
	Group
	view *fsm.View
}

func (g fixedView) Read(context.Context) (*fsm.View, error) { return g.view, nil }

func TestNoRevertIsOfferedOnceAnotherClientHasUndoneThePrune(t *testing.T) {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	commit := func(ops ...fsm.Op) *applyService {
		for _, op := range ops {
			if _, err := g.Commit(op); err != nil {
				t.Fatal(err)
			}
		}
		return &applyService{replica: &replica{standing: standing.Fixed{}, Group: fixedView{view: g.View()}}}
	}
	commit(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version6}, fsm.CreateTopic{Name: "a"})
	before, ctx := g.View().Index, anonymousContext(t)
	if !commit(fsm.DestroyTopic{Name: "a"}).canRevert(ctx, before) {
		t.Error("no revert is offered after the prune")
	}
	if commit(fsm.CreateTopic{Name: "a"}).canRevert(ctx, before) {
		t.Error("a revert without effect is offered")
	}
}
