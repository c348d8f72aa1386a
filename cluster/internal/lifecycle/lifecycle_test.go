package lifecycle

import (
	"cmp"
	"errors"
	"testing"

	"floe/cluster/logstore"
)

// machineIn returns a machine that has reached a state through valid transitions.
func machineIn(t *testing.T, state State) *Machine {
	m := NewMachine(t.TempDir(), logstore.Identity{NodeID: "n1", Incarnation: "0", State: logstore.New}, true)
	for _, name := range map[State][]string{
		Bootstrapping: {"Bootstrap"}, Joining: {"Accept"}, Member: {"Accept", "Admit"},
		Leaving: {"Accept", "Admit", "BeginLeave"}, Left: {"Accept", "Detach"}, Removed: {"Accept", "Admit", "Remove"},
	}[state] {
		if err := transitions[name].do(m); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// transitions maps each transition's valid source states to its target states.
var transitions = map[string]struct {
	do func(*Machine) error
	to map[State]State
}{
	"Bootstrap":  {func(m *Machine) error { return m.Bootstrap("c") }, map[State]State{New: Bootstrapping}},
	"Accept":     {func(m *Machine) error { return m.Accept("c", 7) }, map[State]State{New: Joining, Left: Joining}},
	"Abandon":    {(*Machine).Abandon, map[State]State{Joining: Left}},
	"Admit":      {func(m *Machine) error { return m.Admit(3) }, map[State]State{Bootstrapping: Member, Joining: Member}},
	"BeginLeave": {func(m *Machine) error { _, err := m.BeginLeave(); return err }, map[State]State{Member: Leaving, Leaving: Leaving}},
	"Leave":      {(*Machine).Leave, map[State]State{Leaving: Left, Member: Left, Left: Left, Removed: Left}},
	"Remove":     {(*Machine).Remove, map[State]State{Member: Removed, Leaving: Removed}},
	"Detach": {(*Machine).Detach, map[State]State{
		New: New, Bootstrapping: Left, Joining: Left, Member: Left, Leaving: Left, Left: Left, Removed: Left,
	}},
}

func TestEveryTransitionFromEveryState(t *testing.T) {
	for name, transition := range transitions {
		for _, from := range []State{New, Bootstrapping, Joining, Member, Leaving, Left, Removed} {
			m := machineIn(t, from)
			to, valid := transition.to[from]
			err := transition.do(m)
			if want := cmp.Or(to, from); m.State() != want || valid && err != nil || !valid && !errors.Is(err, ErrTransition) {
				t.Errorf("%s from %s: state = %s, error = %v, want %s", name, from, m.State(), err, want)
			}
			if stored, _ := logstore.ReadIdentity(m.dir); m.State() != New && stored.State != m.Identity().State {
				t.Errorf("%s from %s: stored state = %s, want %s", name, from, stored.State, m.Identity().State)
			}
		}
	}
}

func TestFailedLeaveReturnsToMemberAndForbidsRejoin(t *testing.T) {
	m := NewMachine("", logstore.Identity{State: logstore.Member}, true)
	end, _ := m.BeginLeave()
	end()
	if m.State() != Member || m.MayRejoin() {
		t.Errorf("state = %s, MayRejoin = %v, want member, false", m.State(), m.MayRejoin())
	}
}

func TestIdentityIsReadableDuringAWrite(t *testing.T) {
	m := machineIn(t, New)
	err := m.update(func(id *logstore.Identity) error {
		id.State = logstore.Left
		if got := m.State(); got != New {
			t.Errorf("state during the write = %s, want %s", got, New)
		}
		return nil
	})
	if err != nil || m.State() != Left {
		t.Errorf("state = %s, error = %v, want %s", m.State(), err, Left)
	}
}

func TestIncarnationGrowsWithTheLogIndex(t *testing.T) {
	last := uint64(0)
	for index := range uint64(100) {
		now := NewIncarnation(index)
		if now <= last {
			t.Fatalf("incarnation = %d at index %d, want more than %d", now, index, last)
		}
		last = now
	}
}

func TestAcceptedNodeDoesNotRejoinAgain(t *testing.T) {
	if m := machineIn(t, Joining); m.MayRejoin() {
		t.Error("MayRejoin = true, want false")
	}
}
