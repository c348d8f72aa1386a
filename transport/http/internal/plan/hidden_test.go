package plan_test

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
)

var team = access.Grant{Who: "token:team", Manage: []string{"team.>"}}.Permissions()

// withHiddenLinks has links from team.a to team.b, secret and another cluster, and one from secret to team.a.
func withHiddenLinks(t *testing.T) *apitest.Group {
	g := apitest.NewGroup()
	east, _ := apitest.RemoteCluster{}.Discover(t.Context(), "east", []string{"east:7400"})
	remote, _ := apitest.RemoteCluster{}.TopicOf(t.Context(), east, "secret")
	g.Must(fsm.CreateTopic{Name: "team.a"}, fsm.CreateTopic{Name: "team.b"}, fsm.CreateTopic{Name: "secret"}, fsm.SetCluster{Cluster: east},
		fsm.Link{From: "team.a", To: "team.b"}, fsm.Link{From: "team.a", To: "secret"}, fsm.Link{From: "secret", To: "team.a"},
		fsm.Link{From: "team.a", Remote: &remote}, fsm.Link{From: "secret", To: "secret"})
	return g
}

func TestHarmCountsHiddenLinksAndTheirBacklog(t *testing.T) {
	v := withHiddenLinks(t).View()
	harm := func(viewer *access.Permissions, topic string) api.Plan {
		after, _, err := v.Simulate(fsm.DestroyTopic{Name: topic})
		if err != nil {
			t.Fatal(err)
		}
		queued := func(*topics.Topic, uint64) *api.Discarded { return &api.Discarded{Events: 7} }
		return plan.Transition{Before: v, After: after, Viewer: viewer, Queued: queued}.Harm(t.Context())
	}

	got := harm(team, "team.a")
	if len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], "removes 3 links that your grant hides") {
		t.Errorf("warnings %q", got.Warnings)
	}
	if len(got.Losses) != 1 || got.Losses[0].Discarded.Events != 7 || got.Losses[0].Links != nil {
		t.Errorf("losses %+v", got.Losses)
	}
	if got := harm(team, "team.b").Warnings; got != nil {
		t.Errorf("with only visible links: %q", got)
	}
	if got := harm(nil, "team.a").Warnings; got != nil {
		t.Errorf("without a grant: %q", got)
	}
}

func TestNotRevertedCountsWhatWentWithATopic(t *testing.T) {
	destroy, create := fsm.DestroyTopic{Name: "team.a"}, fsm.CreateTopic{Name: "team.a"}
	subscribe := apitest.SubscribeOp("team.a", "s", "")
	for name, row := range map[string]struct {
		viewer        *access.Permissions
		before, after []fsm.Op
		want          string
	}{
		"hidden links":     {viewer: team, after: []fsm.Op{destroy}, want: "the removal of 3 links that your grant hides"},
		"no grant":         {after: []fsm.Op{destroy}},
		"visible link":     {viewer: team, after: []fsm.Op{fsm.DestroyTopic{Name: "team.b"}}},
		"hidden topic":     {viewer: team, after: []fsm.Op{fsm.DestroyTopic{Name: "secret"}}},
		"one linked again": {viewer: team, after: []fsm.Op{destroy, create, fsm.Link{From: "secret", To: "team.a"}}, want: "2 links"},
		"a later link":     {viewer: team, after: []fsm.Op{fsm.Link{From: "secret", To: "team.b"}, fsm.DestroyTopic{Name: "team.b"}}},

		"subscriber returns":    {before: []fsm.Op{subscribe}, after: []fsm.Op{destroy}},
		"topic created again":   {before: []fsm.Op{subscribe}, after: []fsm.Op{destroy, create}, want: `removal of subscribers with "team.a"`},
		"subscribed again":      {before: []fsm.Op{subscribe}, after: []fsm.Op{destroy, create, subscribe}, want: "changes of the subscribers"},
		"of a topic in between": {after: []fsm.Op{destroy, create, subscribe, destroy}, want: "changes of the subscribers"},
	} {
		g := withHiddenLinks(t)
		g.Must(row.before...)
		index := g.View().Index
		g.Must(row.after...)
		got := strings.Join(notReverted(t, g.View(), row.viewer, index), "\n")
		if !strings.Contains(got, row.want) || (got == "") != (row.want == "") || strings.Contains(got, "secret") || strings.Contains(got, "\n") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
