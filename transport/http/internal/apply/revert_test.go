package apply

import (
	"context"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
)

// fixedView is a State that can only be read.
type fixedView struct {
	State
	view *fsm.View
}

func (g fixedView) Read(context.Context) (*fsm.View, Caller, error) { return g.view, Caller{}, nil }

func TestNoRevertIsOfferedOnceAnotherClientHasUndoneThePrune(t *testing.T) {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	commit := func(ops ...fsm.Op) Engine {
		for _, op := range ops {
			if _, err := g.Commit(op); err != nil {
				t.Fatal(err)
			}
		}
		return Engine{State: fixedView{view: g.View()}}
	}
	commit(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}, fsm.CreateTopic{Name: "a"})
	before, ctx := g.View().Index, t.Context()
	if !commit(fsm.DestroyTopic{Name: "a"}).canRevert(ctx, before) {
		t.Error("no revert is offered after the prune")
	}
	if commit(fsm.CreateTopic{Name: "a"}).canRevert(ctx, before) {
		t.Error("a revert without effect is offered")
	}
}
