package plan_test

import (
	"reflect"
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
)

func TestRestoreTakesOverWhatTheTargetDoesNotDialYet(t *testing.T) {
	const app, subscriber, link = "RMR application app:4560", "subscriber billing of a", "link a to Far/b"
	clients := func(proxy byte) []fsm.Op {
		return []fsm.Op{
			fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}, fsm.Link{From: "a", To: "b"},
			fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, fsm.AddGroup{Topic: "a", Name: "workers"},
			fsm.RegisterApp{Name: "app:4560", Control: []string{"app:4561"}, Node: "n1"},
			fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "billing"}, Proxy: []byte{proxy}}},
			fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Category: "Far", Name: "topic.b"}, Proxy: []byte{proxy}}},
		}
	}
	another := func(ops ...fsm.Op) *fsm.View {
		v := *stateOf(t, ops...)
		v.ClusterID = "another"
		return &v
	}
	backup := stateOf(t, clients(1)...)
	inStandby, err := backup.Restored(nil, fsm.CommitRestore{Copy: true})
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		target  *fsm.View
		standby bool
		want    []string
	}{
		"new":                      {target: another(), want: []string{app, subscriber, link}},
		"rehearsal":                {target: another(), standby: true},
		"its own cluster":          {target: stateOf(t)},
		"successor":                {target: another(clients(1)...)},
		"namesakes":                {target: another(clients(2)...), want: []string{subscriber, link}},
		"former rehearsal":         {target: inStandby, want: []string{app, subscriber, link}},
		"beside its route manager": {target: another(fsm.SetStandby{On: true}), want: []string{subscriber, link}},
	} {
		after, err := backup.Restored(c.target, fsm.CommitRestore{Copy: c.standby})
		if err != nil {
			t.Fatal(err)
		}
		if got := (plan.Restore{Target: c.target, Backup: backup}).Takeover(after).Taken; !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRestoreCountsWhatItTakesFromTheBackup(t *testing.T) {
	root, app := addToken("root", fsm.RoleCluster), addToken("app", fsm.RoleRead)
	older, backup := stateOf(t, root), stateOf(t, root, app)
	backup.Index = older.Index + 1
	unrelated := *stateOf(t, root, addToken("own", fsm.RoleRead))
	unrelated.ClusterID = "another"
	for name, c := range map[string]struct {
		target *fsm.View
		takes  bool
		want   api.RestoredAccess
	}{
		"open copy": {stateOf(t), false, api.RestoredAccess{Skipped: []string{}, Open: true}},
		"kept":      {&unrelated, false, api.RestoredAccess{Skipped: []string{}}},
		"added":     {&unrelated, true, api.RestoredAccess{Taken: true, Tokens: 1, Skipped: []string{"token:root"}}},
		"replaced":  {older, true, api.RestoredAccess{Taken: true, Tokens: 2, Skipped: []string{}}},
	} {
		after, err := backup.Restored(c.target, fsm.CommitRestore{Access: c.takes})
		if err != nil {
			t.Fatal(err)
		}
		if got := (plan.Restore{Target: c.target, Backup: backup, TakesAccess: c.takes}).Access(after); !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, *got, c.want)
		}
	}
}
