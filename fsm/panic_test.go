package fsm

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

const kindPanics = KindBarrier

// panics changes the draft and panics then.
type panics struct{}

func (panics) Kind() Kind { return kindPanics }
func (panics) apply(d *draft) (Result, error) {
	d.Graph, d.ClusterID = nil, "gone"
	panic("a mistake in the program")
}

// withPanics has commands of that kind read.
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

// A panic in Apply, alone or in a batch, stops applying on this node: the halt
// names index and cause, what came before stays, and nothing after is applied.
func TestPanicStopsApplying(t *testing.T) {
	withPanics(t)
	for name, op := range map[string]Op{"alone": panics{}, "in a batch": Batch{Ops: []Op{CreateTopic{Name: "b"}, panics{}}}} {
		var told []*Halt
		s := New(Config{OnHalt: func(h *Halt) { told = append(told, h) }})
		answers := s.ApplyBatch([]*raft.Log{
			logged(t, 1, Init{ClusterID: "c", Instance: "i", Version: ProgramVersion}), logged(t, 2, CreateTopic{Name: "a"}),
			logged(t, 3, op), logged(t, 4, CreateTopic{Name: "later"}),
		})
		if r, ok := answers[1].(Result); !ok || r.Index != 2 {
			t.Errorf("%s: before it: %v", name, answers[1])
		}
		for i, answer := range append(answers[2:], s.Apply(logged(t, 5, CreateTopic{Name: "much later"}))) {
			h, ok := answer.(*Halt)
			if !ok || h.Index != 3 || !strings.Contains(h.Error(), "panic: a mistake in the program") || !strings.Contains(h.Error(), "floe recover --skip 3") {
				t.Errorf("%s: answer %d: %v", name, i, answer)
			}
		}
		v := s.View()
		if v.Index != 2 || v.ClusterID != "c" || v.Graph == nil || v.Graph.Len() != 1 || v.Graph.Topic("a") == nil {
			t.Errorf("%s: the view at %d is not that of before", name, v.Index)
		}
		if s.Halted() == nil || len(told) != 1 || told[0] != s.Halted() {
			t.Errorf("%s: halted %v, told %v", name, s.Halted(), told)
		}
	}
}

// Trying a command that panics is an error, and changes nothing.
func TestPanicIsTriedWithoutHarm(t *testing.T) {
	s := New(Config{})
	s.Apply(logged(t, 1, Init{ClusterID: "c", Instance: "i", Version: ProgramVersion}))
	v := s.View()
	if _, err := v.Try(panics{}); err == nil || !strings.Contains(err.Error(), "panic: a mistake in the program") {
		t.Errorf("got %v", err)
	}
	if v.ClusterID != "c" || v.Graph == nil || s.View() != v || s.Halted() != nil {
		t.Error("something changed")
	}
}
