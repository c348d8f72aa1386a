package fsm_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
)

func assignMEID(meid string) fsm.Op {
	record := fsm.RouteRecord{Verb: routing.Assign, Owner: "e:1", MEIDs: []string{meid}}
	return fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.MapUpdate, Records: []fsm.RouteRecord{record}}}}
}

func TestAutomaticChangesPermitARestoreFromVersion7(t *testing.T) {
	for version, want := range map[uint32]bool{fsm.Version6: false, fsm.Version7: true} {
		n := nodeAt(version)
		n.do(fsm.Command{Op: assignMEID("m"), Automatic: true})
		err := restored(t, snapshotOf(t, n.State)).View().Restorable(n.View())
		if (err == nil) != want {
			t.Errorf("version %d: %v, want restorable = %v", version, err, want)
		}
		n.must(t, fsm.CreateTopic{Name: "a"})
		if n.View().Restorable(n.View()) == nil {
			t.Errorf("version %d: restorable after a client's change", version)
		}
	}
}

func TestRestoreOverAStateLowersNoCounter(t *testing.T) {
	n := nodeAt(fsm.Version7)
	n.must(t, fsm.CreateTopic{Name: "a"}, assignMEID("kept"))
	backup := n.View()
	n.must(t, fsm.CreateTopic{Name: "b"}, assignMEID("later"), fsm.SetRelay{On: true})
	old := n.View()
	n.must(t, fsm.StageRestore{Data: backupOf(t, backup), Replace: true}, fsm.CommitRestore{Parts: 1, Replace: true})
	offline, err := backup.Restored(old, fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	for name, v := range map[string]*fsm.View{"running": n.View(), "stopped": offline} {
		if v.Graph.Len() != 1 || v.Graph.ID("a") != 1 || v.Graph.Serial() < old.Graph.Serial() {
			t.Errorf("%s: %d topics, counter %d", name, v.Graph.Len(), v.Graph.Serial())
		}
		if v.TableVersion() <= old.TableVersion() || v.Routes.LoadedAt <= old.Routes.LoadedAt {
			t.Errorf("%s: route version %d after %d", name, v.TableVersion(), old.TableVersion())
		}
		if !v.Routes.Gone.Has("later") || v.Routes.Gone.Has("kept") {
			t.Errorf("%s: deleted MEIDs = %q, want later", name, v.Routes.Gone.Since(0))
		}
	}
	fresh, err := backup.Restored(nil, fsm.CommitRestore{})
	if err != nil || fresh.Graph.Serial() < old.Graph.Serial() {
		t.Errorf("a new cluster would assign the ids of later topics again (%v)", err)
	}
}

func TestOnlyACopyIsRestoredInStandby(t *testing.T) {
	restore := func(backup, replaced *fsm.View, isCopy bool) *fsm.View {
		t.Helper()
		v, err := backup.Restored(replaced, fsm.CommitRestore{Copy: isCopy})
		if err != nil {
			t.Fatal(err)
		}
		v.ClusterID = "restored"
		return v
	}
	production := nodeAt(fsm.Version7).View()
	rehearsal := restore(production, nil, true)
	for name, c := range map[string]struct {
		v      *fsm.View
		isCopy bool
	}{
		"original runs":         {rehearsal, true},
		"backup of a rehearsal": {restore(rehearsal, nil, false), true},
		"original is gone":      {restore(production, nil, false), false},
		"over a rehearsal":      {restore(production, rehearsal, false), false},
	} {
		if d := c.v.Distribution; d.Copy != c.isCopy || d.Standby != c.isCopy || c.v.FromBackup == "" {
			t.Errorf("%s: copy %v, standby %v, from %q", name, d.Copy, d.Standby, c.v.FromBackup)
		}
	}
}

func TestRestoreIntoAStoppedNodeKeepsItsTokensStandbyAndCounter(t *testing.T) {
	n := nodeAt(fsm.Version7)
	backup := n.View()
	n.must(t, fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: make([]byte, 32)}})
	old := *n.View()
	old.Graph = old.Graph.WithSerial(1 << 40)
	old.Distribution.Standby = true
	v, err := backup.Restored(&old, fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	if len(v.Tokens) != 1 || !v.Distribution.Standby || v.Distribution.Copy || v.Graph.Serial() != 1<<40 {
		t.Errorf("tokens %v, distribution %+v, counter %d", v.Tokens, v.Distribution, v.Graph.Serial())
	}
}

func replaceWith(t *testing.T, backup *fsm.View, isCopy bool) []fsm.Op {
	return []fsm.Op{fsm.StageRestore{Data: backupOf(t, backup), Replace: true}, fsm.CommitRestore{Parts: 1, Replace: true, Copy: isCopy}}
}

func TestRestoreKeepsARunningSubscriberFromVersion8(t *testing.T) {
	for version, keeps := range map[uint32]bool{fsm.Version7: false, fsm.Version8: true} {
		n := nodeAt(version)
		s := topics.Subscription{Identity: topics.Identity{Name: "billing"}, Proxy: []byte("old")}
		n.must(t, fsm.CreateTopic{Name: "a"}, fsm.Subscribe{Topic: "a", Subscription: s})
		backup := n.View()
		s.Proxy = []byte("new")
		s.QoS = []topics.Setting{{Key: "retryCount", Value: "1"}}
		n.must(t, fsm.Unsubscribe{Topic: "a", Identity: s.Identity}, fsm.Subscribe{Topic: "a", Subscription: s})
		running := n.View().Graph.Topic("a").Subscriptions
		n.must(t, replaceWith(t, backup, false)...)
		if got := n.View().Graph.Topic("a").Subscriptions; reflect.DeepEqual(got, running) != keeps {
			t.Errorf("version %d: subscriptions = %+v, before the restore %+v", version, got, running)
		}
	}
}

func TestRestoringTheSavedStateEndsTheStandbyOfACopy(t *testing.T) {
	n, original := nodeAt(fsm.Version8), nodeAt(fsm.Version8)
	n.must(t, fsm.RegisterApp{Name: "own:1", Control: []string{"own:2"}, Node: "n1"})
	original.must(t, fsm.RegisterApp{Name: "theirs:1", Control: []string{"theirs:2"}, Node: "n1"})
	saved, foreign := n.View(), *original.View()
	foreign.ClusterID = "another"
	n.must(t, replaceWith(t, &foreign, true)...)
	for _, backup := range []*fsm.View{n.View(), &foreign} {
		n.must(t, replaceWith(t, backup, false)...)
		if d := n.View().Distribution; !d.Standby || !d.Copy {
			t.Fatalf("the backup of %s ended the standby", backup.ClusterID)
		}
	}
	n.must(t, replaceWith(t, saved, false)...)
	if v := n.View(); v.Distribution.Standby || v.Distribution.Copy || !slices.Equal(v.AppNames(), []string{"own:1"}) {
		t.Errorf("distribution %+v, applications %v", v.Distribution, v.AppNames())
	}
}

func TestRecencyPutsLimitedAccessFirst(t *testing.T) {
	order := []fsm.Recency{
		{}, {Index: 99}, {Index: 5, Related: true}, {Narrowed: 50, Index: 99},
		{Narrowed: 3, Index: 98, Related: true}, {Narrowed: 4, Index: 5, Related: true}, {Narrowed: 4, Index: 6, Related: true},
	}
	for i, a := range order {
		for j, b := range order {
			if a.After(b) != (i > j) {
				t.Errorf("%+v after %+v = %v", a, b, a.After(b))
			}
		}
	}
}

func TestBackupOmitsTheKeyOfARestoration(t *testing.T) {
	v := *nodeAt(fsm.Version8).View()
	v.Restoration.Key = "secret"
	if got, err := fsm.ReadBackup(bytes.NewReader(backupOf(t, &v))); err != nil || got.Restoration.Key != "" {
		t.Errorf("the backup has the key, or is unreadable: %v", err)
	}
}

func TestRestoreIntoAStoppedNodeKeepsASubscriberThatIsNewerThanTheBackup(t *testing.T) {
	n := nodeAt(fsm.Version8)
	n.must(t, fsm.CreateTopic{Name: "a"})
	subscribedAt := func(proxy string) *fsm.View {
		s := topics.Subscription{Identity: topics.Identity{Name: "billing"}, Proxy: []byte(proxy)}
		n.must(t, fsm.Subscribe{Topic: "a", Subscription: s})
		v := n.View()
		n.must(t, fsm.Unsubscribe{Topic: "a", Identity: s.Identity})
		return v
	}
	older, backup, newer := subscribedAt("older"), subscribedAt("saved"), subscribedAt("newer")
	foreign := *newer
	foreign.ClusterID = "another"
	serial := backup.Graph.Topic("a").Subscriptions[0].Serial
	for name, c := range map[string]struct {
		state *fsm.View
		want  string
	}{"newer": {newer, "newer"}, "older": {older, "saved"}, "foreign": {&foreign, "saved"}, "empty": {nil, "saved"}} {
		for run := range 2 {
			v, err := backup.Restored(c.state, fsm.CommitRestore{})
			if err != nil {
				t.Fatal(err)
			}
			if got := v.Graph.Topic("a").Subscriptions[0]; string(got.Proxy) != c.want || got.Serial != serial {
				t.Errorf("%s, run %d: proxy %s, serial %d; want %s, %d", name, run, got.Proxy, got.Serial, c.want, serial)
			}
			c.state = v
		}
	}
}

func TestSecondRestoreKeepsASubscriberUnlessItsBackupIsNewerOrForeign(t *testing.T) {
	n := nodeAt(fsm.Version8)
	n.must(t, fsm.CreateTopic{Name: "a"})
	subscribedAt := func(proxy string) *fsm.View {
		s := topics.Subscription{Identity: topics.Identity{Name: "billing"}, Proxy: []byte(proxy)}
		n.must(t, fsm.Subscribe{Topic: "a", Subscription: s})
		v := n.View()
		n.must(t, fsm.Unsubscribe{Topic: "a", Identity: s.Identity})
		return v
	}
	monday, tuesday := subscribedAt("monday"), subscribedAt("tuesday")
	running, friday := subscribedAt("running"), subscribedAt("friday")
	foreign := *monday
	foreign.ClusterID = "another"
	first, err := tuesday.Restored(running, fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	for _, clusterID := range []string{"", "started"} {
		first.ClusterID = clusterID
		for backup, want := range map[*fsm.View]string{monday: "running", tuesday: "running", friday: "friday", &foreign: "monday"} {
			second, err := backup.Restored(first, fsm.CommitRestore{})
			if err != nil {
				t.Fatal(err)
			}
			if got := second.Graph.Topic("a").Subscriptions[0].Proxy; string(got) != want {
				t.Errorf("index %d of %s over cluster %q: proxy %s, want %s", backup.Index, backup.ClusterID, clusterID, got, want)
			}
		}
	}
}
