package http_test

import (
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// A change has the same description before it is applied, after it is applied, and in the history.
func TestDescribeMatchesHistoryText(t *testing.T) {
	routes := func(kind routing.Kind, r fsm.RouteRecord) fsm.Op {
		return fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: kind, Records: []fsm.RouteRecord{r}}}}
	}
	w, id := newFixture(t), topics.Identity{Name: "s", Category: "c"}
	for _, c := range []struct {
		op   fsm.Op
		want string
	}{
		{fsm.CreateTopic{Name: "A"}, "create A"},
		{fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "B"}, fsm.Link{From: "A", To: "B", Cost: 3}}}, "create B, link A to B with cost 3"},
		{fsm.Link{From: "A", To: "B", Cost: 4, Replace: true}, "cost of A to B from 3 to 4"},
		{fsm.Unlink{From: "A", Target: topics.Identity{Name: "topic.B", Category: "IceStorm"}}, "unlink A from B, cost 4"},
		{fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: id}}, "subscribe c/s to A"},
		{fsm.Unsubscribe{Topic: "A", Identity: id}, "unsubscribe c/s from A"},
		{fsm.DestroyTopic{Name: "B"}, "destroy B"},
		{routes(routing.FullTable, fsm.RouteRecord{Verb: routing.Route, MType: 7, SubID: 3, Groups: [][]string{{"a:1"}}}), "1 route changed: 7/3"},
		{routes(routing.MapUpdate, fsm.RouteRecord{Verb: routing.Assign, Owner: "e:1", MEIDs: []string{"gnb"}}), "1 MEID changed: gnb now at e:1"},
		{routes(routing.MapUpdate, fsm.RouteRecord{Verb: routing.Release, MEIDs: []string{"gnb"}}), "1 MEID changed: gnb deleted"},
		{fsm.SetRelay{On: true}, "relay on"},
		{fsm.SetRelay{}, "relay off"},
		{fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "2"}}, `add cluster "east"`},
	} {
		requested := floehttp.Describe(w.group.View(), c.op, 0)
		w.group.Must(c.op)
		applied := floehttp.Describe(w.group.View(), c.op, w.group.View().Index)
		h := apitest.MustCall[api.History](t, w.Client, "GET", "/v1/history?limit=1", nil)
		if requested != c.want || applied != c.want || h.Changes[0].Text != c.want {
			t.Errorf("requested %q, applied %q, history %q; want %q", requested, applied, h.Changes[0].Text, c.want)
		}
	}
	idle := fsm.Unsubscribe{Topic: "A", Identity: id}
	w.group.Must(idle, fsm.CreateTopic{Name: "later"})
	for index, want := range map[uint64]string{
		w.group.View().Index - 1: "unsubscribe c/s from A (no effect)",
		w.group.View().Index + 1: "unsubscribe c/s from A", // the local replica is behind
	} {
		if got := floehttp.Describe(w.group.View(), idle, index); got != want {
			t.Errorf("at index %d: got %q, want %q", index, got, want)
		}
	}
}

func TestDestroyIsNamedDespiteManyLinks(t *testing.T) {
	g := apitest.NewGroup()
	for _, name := range []string{"A", "B", "C"} {
		g.Must(fsm.CreateTopic{Name: name}, fsm.Link{From: "A", To: name})
	}
	op := fsm.DestroyTopic{Name: "A"}
	g.Must(op)
	if got, want := floehttp.Describe(g.View(), op, g.View().Index), "destroy A, unlink A from A, cost 0, unlink A from B, cost 0, and 1 more"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
