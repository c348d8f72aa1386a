package plan_test

import (
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics"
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
