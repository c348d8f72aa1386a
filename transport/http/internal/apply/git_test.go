package apply_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	"floe/transport/federation"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// applyWith is like applyFiles for a request with headers.
func (w *fixture) applyWith(t *testing.T, req api.ApplyFiles, headers ...string) (out api.Applied) {
	t.Helper()
	response := w.Send(t, "POST", "/v1/apply/files", req, headers...)
	if err := json.Unmarshal(response.Body.Bytes(), &out); err != nil || response.Code != 200 {
		t.Fatalf("status %d: %s", response.Code, response.Body)
	}
	return out
}

func TestApplyListsWhatItsDiffListsAndCanUndoEachRemoval(t *testing.T) {
	for text, removes := range map[string]bool{
		"newrt|start\nnewrt|end\n": true,
		routeOut:                   true,
		"meid_map|start\nmme_del|m1\nmeid_map|end\n":      true,
		"updatert|start\nmse|2000|-1|h:2\nupdatert|end\n": false,
	} {
		w, req := configured(t), apitest.Files("g", "create N", "r", text)
		before, dry := w.export(t), w.ApplyFiles(t, apitest.Checking(req))
		done := w.applyWith(t, req, "Floe-Undo", "ask")
		if !slices.Equal(done.Removed, dry.Removed) || !slices.Equal(done.Added, dry.Added) || (done.Undo != "") != removes {
			t.Fatalf("%q: the diff is %+v, and the apply %+v", text, dry, done)
		}
		if removes {
			after := w.export(t)
			undone := w.applyWith(t, apitest.Files("u", done.Undo), "Floe-Undo", "ask")
			w.wantExport(t, before)
			w.ApplyFiles(t, apitest.Files("u", undone.Undo))
			w.wantExport(t, after)
		}
	}
}

func TestExportWithoutRoutesKeepsThoseLoadedLater(t *testing.T) {
	w := newFixture(t)
	export := api.ApplyFiles{Files: w.export(t)}
	w.ApplyFiles(t, apitest.Files("r", routeOut))
	want := w.export(t)
	w.ApplyFiles(t, export)
	if got := w.ApplyFiles(t, apitest.Pruning(export)).Warnings; !strings.Contains(fmt.Sprint(got), "no full table") {
		t.Errorf("warnings: %q", got)
	}
	w.wantExport(t, want)
}

func TestPruneWarnsOnlyIfItLeavesRoutesThatTheFilesOmit(t *testing.T) {
	w := newFixture(t)
	const first, second = "mse|1000|-1|h:1\n", "mse|1001|-1|h:1\n"
	for _, step := range []struct {
		records string
		warns   bool
	}{{first + second, false}, {first + second, false}, {first, true}, {first + "del|1001|-1\n", false}} {
		got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("r", "updatert|start\n"+step.records+"updatert|end\n"))).Warnings
		if strings.Contains(fmt.Sprint(got), "no full table") != step.warns {
			t.Errorf("%q: warnings %q", step.records, got)
		}
	}
}

// contactCounter counts the requests to other clusters.
type contactCounter struct {
	floehttp.Clusters
	n atomic.Int32
}

func (c *contactCounter) Discover(ctx context.Context, name string, addresses []string) (fsm.Peer, error) {
	c.n.Add(1)
	return c.Clusters.Discover(ctx, name, addresses)
}

func (c *contactCounter) Topic(ctx context.Context, cluster, topic string) (topics.Remote, error) {
	c.n.Add(1)
	return c.Clusters.Topic(ctx, cluster, topic)
}

func (c *contactCounter) TopicOf(_ context.Context, peer fsm.Peer, topic string) (topics.Remote, error) {
	c.n.Add(1)
	return topics.Remote{Identity: federation.Identity(peer.Name, topic), Cluster: peer.ID, Topic: 7}, nil
}

func (c *contactCounter) Ordinary(context.Context, topics.Remote) bool {
	c.n.Add(1)
	return false
}

func TestReaderDiffsWhatItMayExportAndNothingElse(t *testing.T) {
	contacts := &contactCounter{Clusters: apitest.RemoteCluster{}}
	w := configured(t, func(c *floehttp.Config) { c.Clusters = contacts })
	undo := w.applyWith(t, apitest.Files("r", routeOut), "Floe-Undo", "ask").Undo
	export := slices.DeleteFunc(w.export(t), func(f api.File) bool { return f.Name == "access.txt" })
	change := apitest.Pruning(apitest.Files("m", oneMEID, "g", `create A N; link A east/X 3; link N east/X; link A west/Y
		clusters add east h3; clusters add west h4; policy set A --durable`))
	want := w.ApplyFiles(t, apitest.Checking(change))
	w.group.Must(fsm.SetToken{Token: fsm.Token{Name: "reader", Role: fsm.RoleRead, Hash: fsm.HashToken("reader")}})
	reader, index := []string{"Authorization", "Bearer reader"}, w.group.View().Index
	contacts.n.Store(0)

	if got := w.applyWith(t, apitest.Checking(apitest.Pruning(api.ApplyFiles{Files: export})), reader...); got.Plan != "none" || got.Warnings != nil {
		t.Errorf("without drift: %+v", got)
	}
	if got := w.applyWith(t, apitest.Checking(change), reader...); got.Plan != want.Plan {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for _, c := range []struct {
		req  api.ApplyFiles
		role string
	}{
		{change, "operate"},
		{apitest.Checking(apitest.Files("u", undo)), "operate"},
		{apitest.Checking(apitest.Files("a", "access default allow")), "cluster"},
		{apitest.Checking(apitest.Pruning(apitest.Files("access.txt", ""))), "cluster"},
	} {
		if got := w.Send(t, "POST", "/v1/apply/files", c.req, reader...); got.Code != 403 || !strings.Contains(got.Body.String(), "the role "+c.role) {
			t.Errorf("%+v: %d %s", c.req, got.Code, got.Body)
		}
	}
	if n, now := contacts.n.Load(), w.group.View().Index; n != 0 || now != index {
		t.Errorf("the reader caused %d requests to other clusters and %d changes", n, now-index)
	}
}

func TestFlagOfCreateIsNoTopicUnlessQuoted(t *testing.T) {
	w := newFixture(t)
	w.refuses(t, apitest.Files("g", "create a --durable"), "create has no flags")
	w.ApplyFiles(t, apitest.Files("g", "create a '--durable'"))
	if got := w.ApplyFiles(t, apitest.Checking(api.ApplyFiles{Files: w.export(t)})); got.Plan != "none" || w.group.View().Graph.Len() != 2 {
		t.Errorf("got %+v", got)
	}
}
