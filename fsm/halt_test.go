package fsm

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

const kindPanics = KindBarrier

// panics is an op that corrupts the draft and then panics.
type panics struct{}

func (panics) Kind() Kind { return kindPanics }
func (panics) apply(d *draft) (Result, error) {
	d.Graph, d.ClusterID = nil, "gone"
	panic("a mistake in the program")
}

// withPanics makes commands of kind kindPanics decode as panics for the duration of the test.
func withPanics(t *testing.T) {
	before := commands[kindPanics]
	commands[kindPanics].decode = read[panics]
	t.Cleanup(func() { commands[kindPanics] = before })
}

func logged(t *testing.T, index uint64, op Op) *raft.Log {
	t.Helper()
	data, err := Command{Op: op}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: data}
}

// The Halt has the index and the cause. Earlier entries stay applied, and no later entry is applied.
func TestPanicInApplyHaltsState(t *testing.T) {
	withPanics(t)
	for name, op := range map[string]Op{"alone": panics{}, "in a batch": Batch{Ops: []Op{CreateTopic{Name: "b"}, panics{}}}} {
		var halts []*Halt
		s := New(Config{OnHalt: func(h *Halt) { halts = append(halts, h) }})
		answers := s.ApplyBatch([]*raft.Log{
			logged(t, 1, Init{ClusterID: "c", Instance: "i", Version: ProgramVersion}), logged(t, 2, CreateTopic{Name: "a"}),
			logged(t, 3, op), logged(t, 4, CreateTopic{Name: "later"}),
		})
		if r, ok := answers[1].(Result); !ok || r.Index != 2 {
			t.Errorf("%s: response before the panic = %v, want a result at index 2", name, answers[1])
		}
		for i, answer := range append(answers[2:], s.Apply(logged(t, 5, CreateTopic{Name: "much later"}))) {
			h, ok := answer.(*Halt)
			if !ok || h.Index != 3 || !strings.Contains(h.Error(), "panic: a mistake in the program") || !strings.Contains(h.Error(), "floe recover --skip 3") {
				t.Errorf("%s: answer %d: %v", name, i, answer)
			}
		}
		v := s.View()
		if v.Index != 2 || v.ClusterID != "c" || v.Graph == nil || v.Graph.Len() != 1 || v.Graph.Topic("a") == nil {
			t.Errorf("%s: the view at index %d differs from the view before the panic", name, v.Index)
		}
		if s.Halted() == nil || len(halts) != 1 || halts[0] != s.Halted() {
			t.Errorf("%s: Halted() = %v, OnHalt calls = %v, want one matching call", name, s.Halted(), halts)
		}
	}
}

func TestPanicInTryReturnsErrorAndChangesNothing(t *testing.T) {
	s := New(Config{})
	s.Apply(logged(t, 1, Init{ClusterID: "c", Instance: "i", Version: ProgramVersion}))
	v := s.View()
	if _, err := v.Try(panics{}); err == nil || !strings.Contains(err.Error(), "panic: a mistake in the program") {
		t.Errorf("unexpected error = %v", err)
	}
	if v.ClusterID != "c" || v.Graph == nil || s.View() != v || s.Halted() != nil {
		t.Error("Try changed the state")
	}
}

func TestPanicInTheBackgroundOfALoadReachesItsCommit(t *testing.T) {
	l := Routes{}.beginLoad(1, 0)
	l.edit.do(func() error { panic("in the background") })
	d := &draft{View: View{ClusterID: "c", Version: Version5, Routes: Routes{loads: []load{l}}}}
	if _, _, err := d.try(CommitRoutes{Load: 1}); err == nil || !strings.Contains(err.Error(), "in the background") {
		t.Errorf("error = %v, want the panic", err)
	}
}
