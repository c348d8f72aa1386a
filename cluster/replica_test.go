package cluster

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

func TestOvertakenSnapshotIsNotReportedToRaft(t *testing.T) {
	r := newReplica(fsm.New(fsm.Config{}), new(marks), 0)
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

func TestHaltedStateNotesNoLaterDigest(t *testing.T) {
	r := newReplica(fsm.New(fsm.Config{}), new(marks), 0)
	r.ApplyBatch([]*raft.Log{entry(t, 1, fsm.Barrier{}), {Index: 2, Data: []byte("corrupt")}, entry(t, markEvery+1, fsm.Barrier{})})
	if got := r.marks.list(); len(got) != 1 || got[0].Index != 1 {
		t.Errorf("got %v, want the digest at index 1 alone", got)
	}
}
