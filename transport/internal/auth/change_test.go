package auth

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"floe/fsm"
)

// laggingGroup is at index 1 until it reads, which takes it to index 2.
type laggingGroup struct {
	reads uint64
	stuck error
}

func (g *laggingGroup) View() *fsm.View {
	return &fsm.View{Version: fsm.ProgramVersion, Index: 1 + min(g.reads, 1)}
}

func (g *laggingGroup) Read(context.Context) (*fsm.View, error) {
	if g.stuck == nil {
		g.reads++
	}
	return g.View(), g.stuck
}

func TestChangeIsDecidedAgainIfTheReplicaWasOutdated(t *testing.T) {
	denied, stuck := errors.New("denied"), errors.New("stuck")
	outdated, exists := &fsm.Refusal{Kind: fsm.ErrOutdated}, &fsm.Refusal{Kind: fsm.ErrTokenExists}
	unknown := fmt.Errorf("outcome unknown: %w", outdated)
	type byIndex = map[uint64]error
	for name, c := range map[string]struct {
		permit, submit byIndex
		stuck, want    error
		indexes        string // that were submitted
		submitted      bool
	}{
		"current":              {stuck: stuck, indexes: "[1]", submitted: true},
		"refused otherwise":    {submit: byIndex{1: exists}, want: exists, indexes: "[1]", submitted: true},
		"unknown outcome":      {submit: byIndex{1: unknown}, want: unknown, indexes: "[1]", submitted: true},
		"still permitted":      {submit: byIndex{1: outdated}, indexes: "[1 2]", submitted: true},
		"withdrawn":            {submit: byIndex{1: outdated}, permit: byIndex{2: denied}, want: denied, indexes: "[1]"},
		"outdated and stuck":   {submit: byIndex{1: outdated}, stuck: stuck, want: stuck, indexes: "[1]"},
		"newly permitted":      {permit: byIndex{1: denied}, indexes: "[2]", submitted: true},
		"denied, but is stuck": {permit: byIndex{1: denied}, stuck: stuck, want: stuck, indexes: "[]"},
	} {
		g := &laggingGroup{stuck: c.stuck}
		var indexes []uint64
		submitted, err := Change{
			Cluster:  g,
			Decision: func() *Decision { return &Decision{} },
			CatchUp:  func(ctx context.Context) error { _, err := g.Read(ctx); return err },
			Permit:   func(v *fsm.View) error { return c.permit[v.Index] },
			Submit: func(ctx context.Context) error {
				index := g.View().AuthorityIn(ctx)
				indexes = append(indexes, index)
				return c.submit[index]
			},
		}.Make(t.Context())
		if err != c.want || submitted != c.submitted || fmt.Sprint(indexes) != c.indexes {
			t.Errorf("%s: %v, submitted %v, at %v", name, err, submitted, indexes)
		}
	}
}
