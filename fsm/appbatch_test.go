package fsm_test

import (
	"errors"
	"fmt"
	"testing"

	"floe/fsm"
)

func TestUpdateApps(t *testing.T) {
	n := nodeAt(fsm.Version4)
	first := n.op(fsm.UpdateApps{Register: []fsm.RegisterApp{{Name: "d", Node: "n1"}, {Name: "b", Node: "n1"}}}).Serial
	before := n.View()
	n.op(fsm.UpdateApps{Acks: []fsm.AppAck{{Name: "d", Serial: first, Version: 7}}})
	n.op(fsm.UpdateApps{
		Register: []fsm.RegisterApp{{Name: "c", Node: "n2"}, {Name: "b", Node: "n2"}, {Name: "a", Node: "n2"}, {Name: "c", Node: "n3"}},
		Assign:   []fsm.Assignment{{Name: "d", Serial: first, Node: "n4"}},
		Acks:     []fsm.AppAck{{Name: "b", Serial: first, Version: 7}},
	})
	if err := n.op(fsm.UpdateApps{Register: []fsm.RegisterApp{{Name: "e"}, {}}}).Err(); !errors.Is(err, fsm.ErrApp) {
		t.Errorf("registration without a name: error = %v, want ErrApp", err)
	}
	for v, want := range map[*fsm.View]string{before: "b n1 0 0; d n1 0 0; ", n.View(): "a n2 2 0; b n2 2 0; c n3 2 0; d n4 0 7; "} {
		got := ""
		for _, a := range v.Apps {
			got += fmt.Sprintf("%s %s %d %d; ", a.Name, a.Node, a.Serial-first, a.Acked)
		}
		if got != want {
			t.Errorf("at index %d: got %q, want %q", v.Index, got, want)
		}
	}
}
