package replica

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

func TestSnapshotFailsIfTheLeadersSnapshotIsInstalledMeanwhile(t *testing.T) {
	r := New(fsm.New(fsm.Config{}), new(Marks), 0, 0)
	own, err := r.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	store := raft.NewInmemSnapshotStore()
	sink, _ := store.Create(1, 1, 1, raft.Configuration{}, 1, nil)
	if err := own.Persist(sink); err != nil {
		t.Fatal(err)
	}
	_, fromLeader, _ := store.Open(sink.ID())
	if err := r.Restore(fromLeader); err != nil {
		t.Fatal(err)
	}
	if err := own.Persist(&raft.DiscardSnapshotSink{}); !errors.Is(err, errOvertaken) {
		t.Errorf("got %v, want %v", err, errOvertaken)
	}
}

func TestHaltedStateRecordsNoLaterDigest(t *testing.T) {
	r := New(fsm.New(fsm.Config{}), new(Marks), 0, 0)
	r.ApplyBatch([]*raft.Log{entry(t, 1, fsm.Barrier{}), {Index: 2, Data: []byte("corrupt")}, entry(t, markEvery+1, fsm.Barrier{})})
	if got := r.marks.List(); len(got) != 1 || got[0].Index != 1 {
		t.Errorf("got %v, want the digest at index 1 alone", got)
	}
}

// entry returns a log entry with a command.
func entry(t *testing.T, index uint64, op fsm.Op) *raft.Log {
	t.Helper()
	data, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: data}
}

// Entries that were replayed at the start are skipped when Raft delivers them, and no snapshot is taken until then.
func TestReplayedEntriesAreNotAppliedTwice(t *testing.T) {
	state := fsm.New(fsm.Config{})
	old := []*raft.Log{entry(t, 1, fsm.CreateTopic{Name: "a"}), entry(t, 2, fsm.CreateTopic{Name: "b"})}
	state.ApplyBatch(old)
	r := New(state, new(Marks), 0, 0)
	if _, err := r.Snapshot(); err == nil {
		t.Error("Snapshot succeeded before Raft had delivered the replayed entries")
	}
	before := state.View()
	for _, l := range old {
		if got := r.Apply(l); got != nil {
			t.Errorf("entry %d again: got %v, want nothing", l.Index, got)
		}
	}
	if state.View() != before {
		t.Error("a replayed entry changed the view again")
	}
	if _, err := r.Snapshot(); err != nil {
		t.Error(err)
	}
	answers := r.ApplyBatch([]*raft.Log{old[1], entry(t, 3, fsm.CreateTopic{Name: "c"})})
	if got, ok := answers[1].(fsm.Result); answers[0] != nil || !ok || got.Index != 3 {
		t.Errorf("results for a replayed and a new entry = %v, want one for the new entry only", answers)
	}
}
