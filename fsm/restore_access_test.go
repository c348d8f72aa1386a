package fsm_test

import (
	"errors"
	"testing"

	"floe/fsm"
)

// changedAt applies changes of access at the times start+10, start+20 and so on.
func changedAt(n *node, start int64, ops ...fsm.Op) *node {
	for i, op := range ops {
		n.do(fsm.Command{Op: op, Time: start + int64(i+1)*10})
	}
	return n
}

func TestRestoreTakesTheBackupsAccessUnlessTheTargetContinuesIt(t *testing.T) {
	root, gone, own := addToken("root", fsm.RoleCluster), addToken("gone", fsm.RoleRead), addToken("own", fsm.RoleCluster)
	dropGone, dropRoot := fsm.DropToken{Name: "gone"}, fsm.DropToken{Name: "root"}
	original := func(ops ...fsm.Op) *fsm.View { return changedAt(nodeAt(fsm.Version12), 0, ops...).View() }
	foreign := func(ops ...fsm.Op) *fsm.View {
		v := *original(ops...)
		v.ClusterID = "another"
		return &v
	}
	backup, earlier := original(root, gone, dropGone), original(root, gone)
	restore := func(from, over *fsm.View, access bool) *fsm.View {
		v, err := from.Restored(over, fsm.CommitRestore{Access: access})
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	successor := func(v *fsm.View, ops ...fsm.Op) *fsm.View {
		return changedAt(bootstrappedFrom(t, v), 100, ops...).View()
	}

	const takes, keeps, refuses = "takes", "keeps", "refuses"
	for name, c := range map[string]struct {
		target  *fsm.View
		lineage fsm.Lineage
		want    string
	}{
		"new":                               {foreign(), fsm.Behind, takes},
		"older":                             {earlier, fsm.Behind, takes},
		"equal":                             {backup, fsm.Continues, keeps},
		"newer":                             {original(root, gone, dropGone, own), fsm.Continues, keeps},
		"opened since":                      {original(root, gone, dropGone, dropRoot), fsm.Continues, keeps},
		"another cluster":                   {foreign(own), fsm.Apart, refuses},
		"another cluster with more tokens":  {foreign(root, gone), fsm.Apart, refuses},
		"another cluster with the same":     {foreign(root), fsm.Apart, takes},
		"another cluster with a grant more": {foreign(root, mayOnlySubscribe("cert:app", "a")), fsm.Apart, refuses},
		"restored":                          {restore(backup, nil, true), fsm.Continues, keeps},
		"restored over a newer state":       {restore(backup, original(root, gone, dropGone, own), false), fsm.Continues, keeps},
		"restored without access":           {restore(backup, nil, false), fsm.Behind, takes},
		"restored from an older backup":     {restore(earlier, nil, true), fsm.Behind, takes},
		"successor":                         {successor(restore(backup, nil, true), own), fsm.Continues, keeps},
		"successor that was opened":         {successor(restore(backup, nil, true), dropRoot), fsm.Continues, keeps},
		"successor of an older backup":      {successor(restore(earlier, nil, true), own), fsm.Apart, refuses},
		"successor with a rescue only":      {successor(restore(backup, nil, false), own), fsm.Apart, refuses},
	} {
		wantEqual(t, name+": lineage", c.target.LineageTo(backup), c.lineage)
		q := fsm.AccessQuestion{Target: c.target, Backup: backup}
		taken, err := q.Decide()
		got := map[bool]string{true: takes, false: keeps}[taken]
		if errors.Is(err, fsm.ErrTwoAccesses) {
			got = refuses
		}
		wantEqual(t, name, got, c.want)

		for _, override := range []bool{false, true} {
			q.Override = &override
			if taken, err := q.Decide(); taken != override || err != nil {
				t.Errorf("%s, overridden with %t: got %t, %v", name, override, taken, err)
			}
		}
		q.Override, q.Incomplete = nil, true
		if taken, err := q.Decide(); taken || errors.Is(err, fsm.ErrBackup) != (c.want != keeps) {
			t.Errorf("%s, from a backup that lacks its access: got %t, %v", name, taken, err)
		}
	}

	if taken, err := (fsm.AccessQuestion{Target: foreign(own), Backup: original()}).Decide(); taken || err != nil {
		t.Errorf("the backup of an open cluster: got %t, %v", taken, err)
	}
}

// bootstrappedFrom returns the cluster that a restored state starts.
func bootstrappedFrom(t *testing.T, v *fsm.View) *node {
	var snapshot memorySink
	if err := v.Bootstrapped(fsm.Init{ClusterID: "successor"}, fsm.Member{ID: "n1"}).Persist(&snapshot); err != nil {
		t.Fatal(err)
	}
	return restored(t, snapshot.Bytes())
}

func TestOpenImageThatHasRunDoesNotContinueABackupWhoseAccessWasRestored(t *testing.T) {
	source := nodeAt(fsm.Version12)
	source.must(t, addToken("root", fsm.RoleCluster))
	closed, image := nodeAt(fsm.Version12), nodeAt(fsm.Version12)
	closed.must(t, fsm.StageRestore{Data: snapshotOf(t, source.State)}, fsm.CommitRestore{Parts: 1, Access: true})
	image.index += 5000
	image.must(t, fsm.CreateTopic{Name: "a"})
	wantEqual(t, "lineage", image.View().LineageTo(closed.View()), fsm.Behind)
}

func TestRunningClusterThatIsBehindLosesItsOwnAccessFromVersion12(t *testing.T) {
	root, gone := addToken("root", fsm.RoleCluster), addToken("gone", fsm.RoleRead)
	join := fsm.SetToken{Token: fsm.Token{Name: "join", Hash: fsm.HashToken("join"), Ends: 1 << 62}}
	for version, replaces := range map[uint32]bool{fsm.Version11: false, fsm.Version12: true} {
		between := changedAt(nodeAt(version), 0, root, gone, addToken("more", fsm.RoleRead))
		newer := changedAt(nodeAt(version), 0, root, gone, addToken("more", fsm.RoleRead), fsm.DropToken{Name: "gone"})
		n := changedAt(nodeAt(version), 0, root, gone)
		n.must(t, join, mayOnlySubscribe("cert:gone", "a"))
		takes, err := fsm.AccessQuestion{Target: n.View(), Backup: newer.View()}.Decide()
		wantEqual(t, "the backup's access is taken", takes && err == nil, true)

		n.must(t, fsm.StageRestore{Data: snapshotOf(t, newer.State), Replace: true}, fsm.CommitRestore{Parts: 1, Access: true, Replace: true})
		v := n.View()
		_, stays := v.Token("gone")
		wantEqual(t, "the removed token stays", stays, !replaces)
		wantEqual(t, "its grant stays", v.Grants.Len() > 0, !replaces)
		wantEqual(t, "tokens besides", len(v.Tokens), map[bool]int{true: 3, false: 4}[replaces])
		wantEqual(t, "continues an earlier backup", v.LineageTo(between.View()) == fsm.Continues, replaces)
	}
}

// restoreRunning restores a backup over a running cluster, with the access that the restore chooses by itself.
func restoreRunning(t *testing.T, n, backup *node) error {
	t.Helper()
	takes, err := fsm.AccessQuestion{Target: n.View(), Backup: backup.View()}.Decide()
	if err != nil {
		return err
	}

	n.must(t, fsm.StageRestore{Data: snapshotOf(t, backup.State), Replace: true}, fsm.CommitRestore{Parts: 1, Access: takes, Replace: true})
	return nil
}

func TestClusterThatWasRestoredWhileRunningKnowsTheLineageOfItsAccess(t *testing.T) {
	history := []fsm.Op{addToken("root", fsm.RoleCluster), addToken("first", fsm.RoleRead), addToken("second", fsm.RoleRead),
		fsm.DropToken{Name: "first"}, fsm.DropToken{Name: "second"}}
	backupAfter := func(changes int) *node { return changedAt(nodeAt(fsm.Version13), 0, history[:changes]...) }
	older, middle, newer := backupAfter(3), backupAfter(4), backupAfter(5)

	restoredAt := func(version uint32, backup *node) *node {
		n := emptyNode()
		n.must(t, fsm.Init{ClusterID: "another", Version: version, Instance: "IceStorm"})
		if err := restoreRunning(t, n, backup); err != nil {
			t.Fatal(err)
		}
		return n
	}
	wantAccessOf := func(t *testing.T, v *fsm.View, backup *node) {
		t.Helper()
		if !fsm.SameAccess(v, backup.View()) {
			t.Errorf("got the tokens %v, want %v", v.Tokens, backup.View().Tokens)
		}
	}

	t.Run("each newer backup replaces it, also after a restart", func(t *testing.T) {
		n := restoredAt(fsm.Version13, older)
		for _, backup := range []*node{middle, newer} {
			n = restored(t, snapshotOf(t, n.State))
			if err := restoreRunning(t, n, backup); err != nil {
				t.Fatal(err)
			}
			wantAccessOf(t, n.View(), backup)
		}
	})

	t.Run("an older backup brings no token back", func(t *testing.T) {
		n := restoredAt(fsm.Version13, middle)
		if err := restoreRunning(t, n, older); err != nil {
			t.Fatal(err)
		}
		wantAccessOf(t, n.View(), middle)

		stopped, err := older.View().Restored(n.View(), fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, "lineage after a restore into its directory", stopped.LineageTo(older.View()), fsm.Continues)
		wantEqual(t, "its lineage to a newer backup", stopped.LineageTo(newer.View()), fsm.Behind)
	})

	t.Run("its own change is not replaced", func(t *testing.T) {
		n := changedAt(restoredAt(fsm.Version13, middle), 100, addToken("own", fsm.RoleRead))
		if err := restoreRunning(t, n, newer); !errors.Is(err, fsm.ErrTwoAccesses) {
			t.Errorf("got %v, want %v", err, fsm.ErrTwoAccesses)
		}
		wantEqual(t, "lineage to an older backup", n.View().LineageTo(older.View()), fsm.Continues)

		stopped, err := older.View().Restored(n.View(), fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, "lineage after a restore into its directory", bootstrappedFrom(t, stopped).View().LineageTo(newer.View()), fsm.Apart)
	})

	t.Run("a join token is no change", func(t *testing.T) {
		join := fsm.SetToken{Token: fsm.Token{Name: "join", Hash: fsm.HashToken("join"), Ends: 1 << 62}}
		n := changedAt(restoredAt(fsm.Version13, middle), 100, join)
		wantEqual(t, "lineage", n.View().LineageTo(newer.View()), fsm.Behind)
	})

	t.Run("version 12 records nothing", func(t *testing.T) {
		n := restoredAt(fsm.Version12, changedAt(nodeAt(fsm.Version12), 0, history[:3]...))
		wantEqual(t, "lineage", n.View().LineageTo(newer.View()), fsm.Apart)
	})

	t.Run("a stopped restore records a branch only from version 13", func(t *testing.T) {
		for version, want := range map[uint32]fsm.Lineage{fsm.Version12: fsm.Continues, fsm.Version13: fsm.Apart} {
			backup := changedAt(nodeAt(version), 0, history[:3]...).View()
			first, _ := backup.Restored(nil, fsm.CommitRestore{Access: true})
			branched := changedAt(bootstrappedFrom(t, first), 100, addToken("own", fsm.RoleRead))
			again, _ := backup.Restored(branched.View(), fsm.CommitRestore{})
			wantEqual(t, "has a record", again.AccessSource != fsm.AccessSource{}, version == fsm.Version13)
			wantEqual(t, "lineage", again.LineageTo(newer.View()), want)
		}
	})
}
