package replay

import (
	"testing"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
	"floe/routing"
)

func TestBaseMovesPastCommandsThatDependOnTheSnapshot(t *testing.T) {
	part := func(number int, meid string) fsm.Op {
		return fsm.StageRoutes{Load: 7, Part: number, Blocks: []fsm.RouteBlock{{Kind: routing.MapUpdate,
			Records: []fsm.RouteRecord{{Verb: routing.Assign, Owner: "app:1", MEIDs: []string{meid}}}}}}
	}
	create := fsm.CreateTopic{Name: "a"}
	var entries []Entry
	for i, c := range []fsm.Command{
		{Op: fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}},
		{Op: part(0, "x")},
		{Op: part(1, "y")},
		{Op: fsm.CommitRoutes{Load: 7, Parts: 2}},
		{Op: create, Request: fsm.RequestID{1}, Base: 4},
		{Op: fsm.DestroyTopic{Name: "a"}},
		{Op: create, Request: fsm.RequestID{1}, Base: 4, Repeat: true},
	} {
		data, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, Entry{Index: uint64(i + 1), Data: data})
	}

	for _, c := range []struct {
		snapshot, base uint64
		meids          int
	}{
		{snapshot: 1, base: 1},
		{snapshot: 2, base: 4, meids: 2},
		{snapshot: 3, base: 4, meids: 2},
		{snapshot: 6, base: 7, meids: 2},
	} {
		l := &Log{Entries: entries[c.snapshot:], Applied: 7}
		if err := l.loadBase(saveSnapshot(t, entries[:c.snapshot])); err != nil {
			t.Fatal(err)
		}
		if l.Base.Index != c.base || len(l.Base.Owners) != c.meids || len(l.Base.Topics) != 0 {
			t.Errorf("base = %+v, want %+v and no topic", l.Base, c)
		}
	}
}

// saveSnapshot returns a directory with a snapshot of the state after entries.
func saveSnapshot(t *testing.T, entries []Entry) string {
	t.Helper()
	state := fsm.New(fsm.Config{})
	for _, e := range entries {
		state.Apply(&raft.Log{Index: e.Index, Data: e.Data})
	}
	snapshot, err := state.Snapshot()
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	store, err := logstore.OpenSnapshots(dir, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	sink, err := store.Create(raft.SnapshotVersionMax, state.View().Index, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := snapshot.Persist(sink); err != nil {
		t.Fatal(err)
	}
	return dir
}
