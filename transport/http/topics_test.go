package http_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/apitest"
	"floe/transport/http/api"
)

// A topic that a route leads to can be destroyed only with force, and not by a pruning apply.
func TestDestroyingRoutedTopicRequiresForce(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.FullTable,
		Records: []fsm.RouteRecord{{Verb: routing.Route, MType: 20, SubID: -1, Groups: [][]string{{"topic:A"}}}}}}})
	refused := func(what, body string) {
		t.Helper()
		if apitest.Kind(body) != api.InUse || !strings.Contains(body, "leads to it; change the route first, or "+what) || w.group.View().Graph.Len() != 2 {
			t.Errorf("%s: got %s", what, body)
		}
	}
	_, body, _ := w.Do(t, "DELETE", "/v1/topics?name=A", nil)
	refused("force it", body)
	_, _, body = w.Apply(t, api.Apply{Prune: true, AllowEmpty: true})
	refused("keep the topic", body)
	if status, body, _ := w.Do(t, "DELETE", "/v1/topics?name=A&force=x", nil); status != 400 {
		t.Errorf("force=x: got %d %s", status, body)
	}
	if status, body, _ := w.Do(t, "DELETE", "/v1/topics?name=A&force=true", nil); status != 200 || w.group.View().Graph.Len() != 1 {
		t.Errorf("by force: got %d %s", status, body)
	}
}

// A topic named "rmr:7" has the same display name as message type 7. Both must be usable as link targets.
func TestUnlinkPrefersTopicOverMessageTypeOfSameName(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "rmr:7"})
	links := func(want string) {
		t.Helper()
		if _, body, _ := w.Do(t, "GET", "/v1/links", nil); body != want {
			t.Errorf("got %s, want %s", body, want)
		}
	}
	for _, req := range []api.NewLink{{From: "A", To: "7", Messages: true}, {From: "A", To: "rmr:7"}} {
		if status, body, _ := w.Do(t, "POST", "/v1/links", req); status != 200 {
			t.Fatalf("%+v: %d %s", req, status, body)
		}
	}
	links(`[{"from":"A","to":"rmr:7","cost":0,"remote":"rmr"` + idleFigures + `},{"from":"A","to":"rmr:7","cost":0}]`)
	if status, body, _ := w.Do(t, "DELETE", "/v1/links?from=A&to=rmr:7", nil); status != 200 {
		t.Errorf("unlink: %d %s", status, body)
	}
	links(`[{"from":"A","to":"rmr:7","cost":0,"remote":"rmr"` + idleFigures + `}]`)
}

func TestBatchCreatesTopicsUntilOneFails(t *testing.T) {
	many := make([]string, 300) // more than one proposal holds
	for i := range many {
		many[i] = strconv.Itoa(i)
	}
	for _, c := range []struct {
		name             string
		names            any
		status           int
		outcomes, topics int
	}{
		{"many", many, 200, 300, 300},
		{"duplicate", []string{"A", "B", "A", "C"}, 200, 3, 2},
		{"null", []any{"A", nil}, 400, 0, 0},
		{"empty name", []string{"A", ""}, 400, 0, 0},
	} {
		w := newFixture(t)
		status, body, _ := w.Do(t, "POST", "/v1/topics/batch", map[string]any{"names": c.names})
		var outcomes []api.TopicOutcome
		_ = json.Unmarshal([]byte(body), &outcomes) // an error response has none
		if topics := w.group.View().Graph.Len(); status != c.status || len(outcomes) != c.outcomes || topics != c.topics {
			t.Errorf("%s: status %d, %d outcomes and %d topics: %.200s", c.name, status, len(outcomes), topics, body)
		}
	}
}

func TestBatchOfLinkChangesRunsUntilOneFails(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A B; link B A"))
	req := api.LinkChanges{Changes: []api.Change{{Op: "link", From: "A", To: "B"}, {Op: "cost", From: "A", To: "B", Cost: 2},
		{Op: "unlink", From: "B", To: "A"}, {Op: "link", From: "A", To: "B"}, {Op: "link", From: "A", To: "A"}}}
	got := apitest.MustCall[[]api.ChangeOutcome](t, w.Client, "POST", "/v1/links/batch", req)
	if graph := apitest.MustCall[api.Export](t, w.Client, "GET", "/v1/export", nil).Files[0].Text; len(got) != 4 || got[3].Error == nil || graph != "create A\ncreate B\nlink A B 2\n" {
		t.Errorf("outcomes %v, graph %q", got, graph)
	}
	if again := w.Send(t, "POST", "/v1/links/batch", req); again.Code == 200 {
		t.Errorf("the failure of the first change is not that of the request: %s", again.Body)
	}
}
