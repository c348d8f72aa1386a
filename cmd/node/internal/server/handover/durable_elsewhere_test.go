package handover

import (
	"context"
	"net"
	"slices"
	"testing"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
)

// surveyed is the node n1 of three. replies has the responses of the others that are up.
type surveyed struct {
	peercall.Peers
	replies map[string]string
}

func (surveyed) ID() string        { return "n1" }
func (surveyed) Alive(string) bool { return true }

func (surveyed) View() *fsm.View {
	return &fsm.View{Version: fsm.ProgramVersion, Members: []fsm.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}}
}

func (s surveyed) Call(_ context.Context, node, _ string, _ []byte) ([]byte, error) {
	reply, isUp := s.replies[node]
	if !isUp {
		return nil, net.ErrClosed
	}
	return []byte(reply), nil
}

func TestDurableElsewhereCombinesTheRepliesOfAllOtherMembers(t *testing.T) {
	for name, c := range map[string]struct {
		replies map[string]string
		want    []uint64
		partial bool
	}{
		"none is held":     {replies: map[string]string{"n2": "[]", "n3": "[]"}},
		"some are held":    {replies: map[string]string{"n2": "[2]", "n3": "[1,2]"}, want: []uint64{1, 2}},
		"a member is down": {replies: map[string]string{"n2": "[]"}, partial: true},
	} {
		got, complete := DurableElsewhere(t.Context(), surveyed{replies: c.replies}, []uint64{1, 2, 3})
		if !slices.Equal(got, c.want) || complete == c.partial {
			t.Errorf("%s: got %v, complete %t; want %v", name, got, complete, c.want)
		}
	}
}
