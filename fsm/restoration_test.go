package fsm_test

import (
	"errors"
	"slices"
	"testing"

	"floe/fsm"
)

func TestRestoreDatesTheStateThatItReplaces(t *testing.T) {
	backup, earlier := nodeAt(fsm.Version8).View(), fsm.Restoration{Kept: fsm.Recency{Narrowed: 3, Index: 4}}
	for name, c := range map[string]struct {
		old  fsm.View
		want fsm.Recency
	}{
		"same cluster": {fsm.View{ClusterID: backup.ClusterID, Access: fsm.AccessIndexes{Narrowed: 5}},
			fsm.Recency{Narrowed: 105, Index: 109, Related: true}},
		"another cluster": {fsm.View{ClusterID: "another"}, fsm.Recency{Index: 109}},
		"restored cluster": {fsm.View{ClusterID: "another", FromBackup: "b", Restoration: earlier},
			fsm.Recency{Narrowed: 3, Index: 109, Related: true}},
		"never started": {fsm.View{FromBackup: "b", Restoration: earlier}, earlier.Kept},
	} {
		c.old.Graph, c.old.Index, c.old.Shift = backup.Graph, 9, 100
		v, err := backup.Restored(&c.old, fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		if v.Restoration.Kept != c.want {
			t.Errorf("%s: %+v, want %+v", name, v.Restoration.Kept, c.want)
		}
	}
}

func TestAccessOfASuccessorIsNewerThanThatOfItsOriginal(t *testing.T) {
	backup := nodeAt(fsm.Version8).View()
	kept := func(old fsm.View, narrowed uint64) fsm.Recency {
		old.Index = narrowed
		old.Access.Narrowed = narrowed
		v, err := backup.Restored(&old, fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		return v.Restoration.Kept
	}
	for _, rehearsal := range []bool{false, true} {
		running := *backup
		running.ClusterID = "another"
		successor, err := fsm.CommitRestore{Copy: rehearsal}.Preview(&running, backup)
		if err != nil {
			t.Fatal(err)
		}
		if newer := kept(*successor, 20).After(kept(*backup, 5000)); newer == rehearsal {
			t.Errorf("rehearsal %t: the restored cluster's access is newer: %t", rehearsal, newer)
		}
	}
}

func TestRestoredClusterTakesNewerAccessUntilAClientChangesItsOwn(t *testing.T) {
	survivor := nodeAt(fsm.Version8)
	survivor.must(t, addToken("kept", fsm.RoleRead), mayOnlySubscribe("token:kept", "a"),
		fsm.RegisterApp{Name: "app:1", Control: []string{"app:2"}, Node: "n1"})
	later, narrower := fsm.Recency{Narrowed: 5, Index: 7}, fsm.Recency{Narrowed: 6, Index: 7}
	for name, c := range map[string]struct {
		before fsm.Op
		kept   fsm.Recency
		tokens int
		takes  bool
		err    error
	}{
		"older":                   {fsm.CreateTopic{Name: "a"}, fsm.Recency{Narrowed: 4, Index: 9}, 1, false, nil},
		"newer":                   {fsm.CreateTopic{Name: "a"}, narrower, 1, true, nil},
		"after a join token":      {addToken("join", ""), later, 2, true, nil},
		"after a new token":       {addToken("new", fsm.RoleRead), later, 2, false, nil},
		"narrower, after a grant": {mayOnlySubscribe("cert:c", "a"), narrower, 1, false, fsm.ErrChanged},
		"after a removed token":   {fsm.DropToken{Name: "own"}, narrower, 0, false, fsm.ErrChanged},
	} {
		n, op := nodeAt(fsm.Version8), *survivor.View().KeptAccess()
		n.must(t, addToken("own", fsm.RoleRead))
		n.View().Restoration = fsm.Restoration{Key: "k", Kept: fsm.Recency{Narrowed: 5, Index: 6}}
		n.must(t, c.before)
		op.Restoration.Kept = c.kept
		err := n.op(op).Err()
		v := restored(t, snapshotOf(t, n.State)).View()
		_, hasToken := v.Token("kept")
		taken := []bool{hasToken, v.Grants.Of("token:kept") != nil, len(v.Apps) == 1, v.Restoration.Kept == c.kept}
		if !errors.Is(err, c.err) || len(v.Tokens) != c.tokens || slices.Contains(taken, !c.takes) {
			t.Errorf("%s: %v, %d tokens, taken = %v", name, err, len(v.Tokens), taken)
		}
	}
}

func TestFactsAboutMembersOutlastASnapshotAndARestore(t *testing.T) {
	n := nodeAt(fsm.Version8)
	backup := *n.View()
	n.View().Restoration = fsm.Restoration{Key: "k", AwaitsPeers: true}
	n.must(t, fsm.SetMember{Member: fsm.Member{ID: "n3", Supports: fsm.Version8}})
	n.voters("n1", "n2")
	n.must(t, fsm.DropMember{ID: "n3", Unplanned: true})
	n.must(t, replaceWith(t, &backup, false)...)
	v := restored(t, snapshotOf(t, n.State)).View()
	if !slices.Equal(v.Departed, []string{"n3"}) || v.Restoration != (fsm.Restoration{Key: "k"}) {
		t.Errorf("departed %v, restoration %+v", v.Departed, v.Restoration)
	}
}
