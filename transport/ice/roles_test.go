package ice

import (
	"testing"

	"floe/fsm"
)

type fixedGroup struct {
	Group
	view *fsm.View
}

func (g fixedGroup) View() *fsm.View { return g.view }

// Members that run the previous release hand out every endpoint for every object.
func TestAdaptersAreSharedDuringARollingUpgrade(t *testing.T) {
	for _, tt := range []struct {
		version uint32
		nodes   int
		shared  bool
	}{{fsm.Version4 - 1, 3, true}, {fsm.Version4 - 1, 1, false}, {fsm.Version4, 3, false}} {
		f, err := New(Config{Group: fixedGroup{view: &fsm.View{Version: tt.version, Servers: make([]fsm.Server, tt.nodes)}}})
		if err != nil {
			t.Fatal(err)
		}
		if served := (roleObjects{f, RolePublish}).Locate(finderID) != nil; served != tt.shared {
			t.Errorf("%+v: the Publish adapter serves the finder: %v", tt, served)
		}
	}
}
