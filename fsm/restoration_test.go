package fsm_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics/access"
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
		if v.Shift != 109 {
			t.Errorf("%s: the versions continue at %d, want 109", name, v.Shift)
		}
	}
}

func TestLatestChangeOfAccessDecidesBetweenAnOriginalAndItsSuccessor(t *testing.T) {
	original := nodeAt(fsm.Version8)
	original.must(t, addToken("root", fsm.RoleCluster), addToken("gone", fsm.RoleRead))
	backup, saved := original.View(), snapshotOf(t, original.State)
	original.index += 5000
	original.do(fsm.Command{Op: fsm.DropToken{Name: "gone"}, Time: 20})
	original.do(fsm.Command{Op: addToken("slow-clock", fsm.RoleRead), Time: 1})
	kept := func(n *node) fsm.Recency {
		v, err := backup.Restored(n.View(), fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		return v.Restoration.Kept
	}
	add := addToken("late", fsm.RoleRead)
	for name, c := range map[string]struct {
		fsm.Command
		rehearsal, newer bool
	}{
		"changed later":   {Command: fsm.Command{Op: add, Time: 30}, newer: true},
		"abandoned":       {Command: fsm.Command{Op: add, Time: 10}},
		"only new topics": {Command: fsm.Command{Op: fsm.CreateTopic{Name: "a"}, Time: 30}},
		"rehearsal":       {Command: fsm.Command{Op: add, Time: 30}, rehearsal: true},
	} {
		successor := emptyNode()
		successor.must(t, fsm.Init{ClusterID: "another", Instance: "IceStorm", Version: fsm.Version8}, fsm.StageRestore{Data: saved})
		successor.do(fsm.Command{Op: fsm.CommitRestore{Parts: 1, Access: true, Copy: c.rehearsal}, Time: c.Time})
		if err := successor.do(c.Command).Err(); err != nil || kept(successor).After(kept(original)) != c.newer {
			t.Errorf("%s: %+v beside the original's %+v; error %v", name, kept(successor), kept(original), err)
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

func TestChangeOfAccessIsDatedFromVersion8On(t *testing.T) {
	for version, want := range map[uint32]int64{fsm.Version7: 0, fsm.Version8: 20} {
		n := nodeAt(version)
		n.do(fsm.Command{Op: addToken("root", fsm.RoleCluster), Time: 20})
		v, err := n.View().Restored(restored(t, snapshotOf(t, n.State)).View(), fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, "the time", v.Restoration.Kept.Changed, want)
		wantEqual(t, "the restoration of a cluster that had none", n.View().Restoration, fsm.Restoration{})
	}
}

func TestRestorationAdmitsOnlyItsKeyAndOnlyUntilItIsSettled(t *testing.T) {
	for name, c := range map[string]struct {
		restoration fsm.Restoration
		key         string
		want        bool
	}{
		"same key":     {fsm.Restoration{Key: "k"}, "k", true},
		"another key":  {fsm.Restoration{Key: "k"}, "x", false},
		"no key":       {fsm.Restoration{Key: "k"}, "", false},
		"settled":      {fsm.Restoration{Key: "k", Settled: true}, "k", false},
		"not restored": {fsm.Restoration{}, "", false},
	} {
		wantEqual(t, name, c.restoration.Admits(c.key), c.want)
	}
}

func TestRecencyOrdersByEachFieldInTurn(t *testing.T) {
	ascending := []fsm.Recency{
		{}, {Index: 9}, {Related: true}, {Narrowed: 1, Index: 9}, {Narrowed: 2}, {Changed: 1}, {Changed: 2}, {Related: true, Narrowed: 1},
	}
	for i, a := range ascending {
		for j, b := range ascending {
			wantEqual(t, fmt.Sprintf("%+v is after %+v", a, b), a.After(b), i > j)
		}
	}
}

func TestKeptDefaultOfDenyEndsSubscriptionsExceptThoseOfAdministrators(t *testing.T) {
	survivor, n := nodeAt(fsm.Version8), nodeAt(fsm.Version8)
	survivor.must(t, addToken("root", fsm.RoleCluster), addToken("join", ""), fsm.SetAccessDefault{Deny: true})
	n.must(t, fsm.CreateTopic{Name: "a"}, subscribeAs("token:root", "a"), subscribeAs("cert:c", "a"))
	kept := *survivor.View().KeptAccess()
	kept.Restoration.Kept = fsm.Recency{Narrowed: 1}

	invalid := kept
	invalid.Grants = []access.Grant{{Who: "cert:c", Publish: []string{"a..b"}}}
	wantRefusal(t, "an invalid grant", n.op(invalid).Err(), fsm.ErrBackup)

	n.must(t, kept)
	wantEqual(t, "owners", owners(n.View(), "a"), []string{"token:root"})
	wantEqual(t, "tokens, without the join token", len(n.View().Tokens), 1)
}

func TestKeptAccessReplacesOnlyAJoinTokenOfTheSameNameAndSettlesNothing(t *testing.T) {
	survivor, n := nodeAt(fsm.Version8), nodeAt(fsm.Version8)
	survivor.must(t, addToken("root", fsm.RoleCluster))
	survivor.View().Restoration.Kept = fsm.Recency{Narrowed: 1}
	n.must(t, addToken("join", ""), addToken("root", ""))
	n.View().Restoration.Key = "k"

	n.must(t, *survivor.View().KeptAccess())
	roles := map[string]fsm.Role{}
	for _, token := range n.View().Tokens {
		roles[token.Name] = token.Role
	}
	wantEqual(t, "roles", roles, map[string]fsm.Role{"join": "", "root": fsm.RoleCluster})
	wantEqual(t, "the next restored node may join", n.View().Restoration.Admits("k"), true)
}

func TestKeptGrantEndsSubscriptionsWhenAppsAreKeptToo(t *testing.T) {
	survivor, n := nodeAt(fsm.Version8), nodeAt(fsm.Version8)
	survivor.must(t, mayOnlySubscribe("cert:c", "b"), fsm.RegisterApp{Name: "app:1", Control: []string{"app:2"}, Node: "n1"})
	survivor.View().Restoration.Kept = fsm.Recency{Narrowed: 1}
	n.must(t, fsm.CreateTopic{Name: "a"}, subscribeAs("cert:c", "a"), subscribeAs("cert:d", "a"))

	result := n.mustAll(t, *survivor.View().KeptAccess())
	wantEqual(t, "removed", result.Count, 1)
	wantEqual(t, "owners", owners(n.View(), "a"), []string{"cert:d"})
}

func TestOnlyAStateFromBeforeTheBackupGivesUpItsAccess(t *testing.T) {
	// history returns a cluster that has made its changes of access at the given times, and then applied more entries.
	history := func(entries int, times ...int64) *fsm.View {
		n := nodeAt(fsm.Version8)
		for _, at := range times {
			n.do(fsm.Command{Op: addToken(fmt.Sprint("t", at), fsm.RoleCluster), Time: at})
		}
		for i := range entries {
			n.must(t, fsm.CreateTopic{Name: fmt.Sprint("a", i)})
		}
		return n.View()
	}
	backup := history(2, 20)
	foreign := *history(0, 10)
	foreign.ClusterID = "another"
	for name, c := range map[string]struct {
		old      *fsm.View
		predates bool
		tokens   int
	}{
		"older":                         {history(0, 10), true, 1},
		"lagging":                       {history(1, 20), true, 1},
		"equal":                         {history(2, 20), false, 1},
		"newer":                         {history(2, 20, 30), false, 2},
		"recovered from an older state": {history(9, 10), true, 1},
		"recovered, and changed since":  {history(0, 30), false, 2},
		"of another cluster":            {&foreign, false, 2},
	} {
		v, err := backup.Restored(c.old, fsm.CommitRestore{Access: true})
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, name+": predates", c.old.LineageTo(backup) == fsm.Behind, c.predates)
		wantEqual(t, name+": tokens", len(v.Tokens), c.tokens)
		if c.predates {
			wantEqual(t, name+": date", v.Restoration.Kept, fsm.Recency{Related: true, Changed: 20, Index: backup.Index})
		}
	}
}

func TestOlderDirectoryGivesUpItsGrantsOnlyWithAccess(t *testing.T) {
	n := nodeAt(fsm.Version9)
	n.mustAll(t, fsm.SetGrant{Grant: access.Grant{Who: "10.0.0.0/8", Publish: []string{">"}}})
	old := n.View()
	n.mustAll(t, fsm.SetGrant{Grant: access.Grant{Who: "10.0.0.0/8", Publish: []string{"orders"}}})
	for withAccess, want := range map[bool]string{true: "orders", false: ">"} {
		v, err := n.View().Restored(old, fsm.CommitRestore{Access: withAccess})
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, fmt.Sprint("with access ", withAccess), v.Grants.Grants()[0].Publish, []string{want})
	}
}
