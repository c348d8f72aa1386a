package plan_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics/access"
	"floe/transport/http/internal/plan"
)

func notReverted(t *testing.T, v *fsm.View, viewer *access.Permissions, index uint64) []string {
	t.Helper()
	batch, err := v.VisibleTo(viewer).RevertTo(index)
	if err != nil {
		t.Fatal(err)
	}
	return plan.NotReverted(v, viewer, index, batch)
}

func TestNotRevertedNamesLaterSettingsAndSubscribers(t *testing.T) {
	g := apitest.NewGroup()
	g.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "earlier", Durable: true}},
		fsm.SetGrant{Grant: access.Grant{Who: "cert:a", Manage: []string{"A"}}})
	index := g.View().Index
	g.Must(fsm.SetRelay{On: true}, fsm.SetRelay{}, fsm.SetRelay{On: true}, fsm.SetStandby{On: true},
		fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "C"}, fsm.ChangeListeners{Add: []string{"h:1"}}, fsm.DropPolicy{Pattern: "earlier"}}},
		apitest.SubscribeOp("A", "s", ""), apitest.SubscribeOp("A", "t", ""), apitest.SubscribeOp("B", "s", ""))

	v := g.View()
	want := []string{
		fmt.Sprintf("not reverted: relay off (index %d)", index+2),
		fmt.Sprintf("not reverted: relay on (index %d)", index+3),
		fmt.Sprintf("not reverted: route manager standby on (index %d)", index+4),
		fmt.Sprintf("not reverted: RMR listeners: add h:1, remove policy earlier (index %d)", index+5),
		`not reverted: changes of the subscribers of "A", "B"`,
	}
	if diff := cmp.Diff(want, notReverted(t, v, nil, index)); diff != "" {
		t.Error(diff)
	}

	want = []string{`not reverted: changes of the subscribers of "A"`}
	if diff := cmp.Diff(want, notReverted(t, v, v.Grants.Of("cert:a"), index)); diff != "" {
		t.Errorf("with a grant: %s", diff)
	}
}

func TestNotRevertedIsEmptyIfTheRevertTakesBackAll(t *testing.T) {
	g := apitest.NewGroup()
	g.Must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Durable: true}}, fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "old"},
		apitest.SubscribeOp("old", "s", ""))
	index := g.View().Index
	g.Must(fsm.DestroyTopic{Name: "old"}, fsm.CreateTopic{Name: "new"}, apitest.SubscribeOp("new", "s", ""),
		fsm.Link{From: "A", To: "new"}, fsm.AddGroup{Topic: "A", Name: "g"}, fsm.SetMember{Member: fsm.Member{ID: "n2"}})

	if got := notReverted(t, g.View(), nil, index); got != nil {
		t.Errorf("got %q", got)
	}
}

func TestNotRevertedCountsTheSettingsBeyondItsLimit(t *testing.T) {
	g := apitest.NewGroup()
	index := g.View().Index
	for mtype := range int32(25) {
		g.Must(fsm.SetRelay{On: true, MType: &mtype})
	}

	got := notReverted(t, g.View(), nil, index)
	if len(got) != 21 || got[0] != "not reverted: 5 more before these, which floe history lists" {
		t.Errorf("got %q", got)
	}
}
