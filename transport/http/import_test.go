package http_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/needs"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

func proxyBytes(t *testing.T, text string) []byte {
	t.Helper()
	p, err := proto.ParseProxy(text)
	if err != nil {
		t.Fatal(err)
	}
	return proto.AppendProxy(nil, &p, proto.Encoding11)
}

func (w *fixture) importIceStorm(t *testing.T, req api.ImportIceStorm) (api.Imported, api.Kind, string) {
	t.Helper()
	status, body, _ := w.Do(t, "POST", "/v1/import/icestorm", req)
	var out api.Imported
	if status != 200 {
		return out, apitest.Kind(body), body
	}
	if err := json.Unmarshal([]byte(body), &out); err != nil {
		t.Fatal(err)
	}
	return out, "", body
}

// fullImport returns an import with every type of link and subscriber.
func fullImport(t *testing.T) api.ImportIceStorm {
	return api.ImportIceStorm{
		Instance: "IceStorm",
		Topics:   []string{"", "a/b", "new\nline", strings.Repeat("x", 255)},
		Receivers: []api.ImportReceiver{
			{Topic: "", Link: true, Cost: -5, Proxy: proxyBytes(t, `"IceStorm/topic.a\/b":tcp -h 10.0.0.1 -p 10000`)},
			{Topic: "", Link: true, Cost: 3, Proxy: proxyBytes(t, "Other/topic.X:tcp -h 10.0.0.2 -p 10000")},
			{Topic: "", Proxy: proxyBytes(t, "cat/s -o:tcp -h 10.0.0.3 -p 1"), QoS: map[string]string{"retryCount": "3", "a": "b"}},
			{Topic: "new\nline", Proxy: proxyBytes(t, "cat/s -D:udp -h 10.0.0.3 -p 1")},
		},
	}
}

func TestImportIceStorm(t *testing.T) {
	w := newFixture(t)
	req := fullImport(t)
	req.Check = true
	checked, _, body := w.importIceStorm(t, req)
	if checked.Applied || len(checked.Changes) != 8 || w.group.View().Graph.Len() != 0 {
		t.Fatalf("check: %s", body)
	}
	var links []string
	for _, c := range checked.Changes {
		if c.Op == "link" {
			links = append(links, c.To)
		}
	}
	if want := []string{"a/b", "Other/X"}; !slices.Equal(links, want) { // named as in floe links
		t.Errorf("links to %q, want %q", links, want)
	}
	req.Check = false
	done, _, body := w.importIceStorm(t, req)
	if !done.Applied || len(done.Changes) != 8 || done.Parts != 1 || len(done.Kept) != 0 || done.Index == 0 {
		t.Fatalf("import: %s", body)
	}
	g := w.group.View().Graph
	topic := g.Topic("")
	if len(topic.Links) != 2 || topic.Links[0].To != g.Topic("a/b").ID || topic.Links[0].Cost != -5 || topic.Links[1].Remote.Identity != (topics.Identity{Name: "topic.X", Category: "Other"}) {
		t.Errorf("links: %+v", topic.Links)
	}
	want := topics.Subscription{
		Identity: topics.Identity{Name: "s", Category: "cat"}, Proxy: req.Receivers[2].Proxy,
		QoS: []topics.Setting{{Key: "a", Value: "b"}, {Key: "retryCount", Value: "3"}}, Serial: topic.Subscriptions[0].Serial,
	}
	if diff := cmp.Diff(topic.Subscriptions, []topics.Subscription{want}); diff != "" {
		t.Errorf("subscriptions (-got +want):\n%s", diff)
	}
	again, _, body := w.importIceStorm(t, req)
	if !again.Applied || len(again.Changes)+len(again.Kept) != 0 || w.group.View().Graph.Digest() != g.Digest() {
		t.Errorf("repeated import = %s, want no changes", body)
	}
}

// An existing link or subscriber that differs from the imported one is left unchanged, and reported.
func TestImportKeepsExistingReceivers(t *testing.T) {
	w := newFixture(t)
	req := fullImport(t)
	w.importIceStorm(t, req)
	before := w.group.View().Graph.Digest()
	req.Receivers[0].Cost = 1
	req.Receivers[2].QoS = nil
	req.Receivers[3].Proxy = proxyBytes(t, "cat/s:tcp -h 10.0.0.4 -p 1")
	done, _, body := w.importIceStorm(t, req)
	want := []string{`to "a/b" has cost -5 here and 1`, "different QoS", "10.0.0.4"}
	for i, k := range done.Kept {
		if i >= len(want) || !strings.Contains(k, want[i]) {
			t.Errorf("kept: %q", done.Kept)
		}
	}
	if len(done.Kept) != 3 || len(done.Changes) != 0 || w.group.View().Graph.Digest() != before {
		t.Errorf("got %s", body)
	}
}

func TestRejectedImportChangesNothing(t *testing.T) {
	for name, corrupt := range map[string]func(*api.ImportIceStorm){
		"another instance": func(a *api.ImportIceStorm) { a.Instance = "Other" },
		"a long name":      func(a *api.ImportIceStorm) { a.Topics = append(a.Topics, strings.Repeat("x", 256)) },
		"no such topic":    func(a *api.ImportIceStorm) { a.Receivers[3].Topic = "missing" },
		"no such target":   func(a *api.ImportIceStorm) { a.Receivers[0].Proxy = proxyBytes(t, "IceStorm/topic.missing") },
		"no proxy":         func(a *api.ImportIceStorm) { a.Receivers[3].Proxy = nil },
		"half a proxy":     func(a *api.ImportIceStorm) { a.Receivers[3].Proxy = a.Receivers[3].Proxy[:9] },
		"twice":            func(a *api.ImportIceStorm) { a.Receivers = append(a.Receivers, a.Receivers[0]) },
	} {
		w := newFixture(t)
		req := fullImport(t)
		corrupt(&req)
		if _, kind, body := w.importIceStorm(t, req); kind == "" || w.group.View().Graph.Len() != 0 {
			t.Errorf("%s: %s", name, body)
		}
		if name == "another instance" {
			if _, _, body := w.importIceStorm(t, req); !strings.Contains(body, "--ice-instance Other") {
				t.Errorf("error = %s, want a mention of --ice-instance", body)
			}
		}
	}
}

func TestImportReplansAfterConcurrentChange(t *testing.T) {
	w := newFixture(t)
	w.group.Interleave(fsm.CreateTopic{Name: "a/b"})
	if done, _, body := w.importIceStorm(t, fullImport(t)); len(done.Changes) != 7 || w.group.View().Graph.Len() != 4 {
		t.Errorf("got %s", body)
	}
}

// largeImport returns an import that needs two log entries.
func largeImport(t *testing.T) api.ImportIceStorm {
	req := api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"A"}}
	for i := range 5 {
		proxy := proxyBytes(t, fmt.Sprintf("s%d:tcp -h 10.0.0.1 -p 1", i))
		qos := map[string]string{"long": strings.Repeat("x", 1<<20)}
		req.Receivers = append(req.Receivers, api.ImportReceiver{Topic: "A", Proxy: proxy, QoS: qos})
	}
	return req
}

// An import that is too large for one log entry is split, but only on request.
func TestLargeImportIsSplitOnRequest(t *testing.T) {
	needs.Time(t)
	w := newFixture(t)
	req := largeImport(t)
	if _, kind, body := w.importIceStorm(t, req); kind != api.TooLarge || !strings.Contains(body, "--parts") || w.group.View().Graph.Len() != 0 {
		t.Errorf("import without Parts = %.200s, want too_large", body)
	}
	req.Parts = true
	if done, _, body := w.importIceStorm(t, req); done.Parts != 2 || len(w.group.View().Graph.Topic("A").Subscriptions) != 5 {
		t.Errorf("import with Parts = %.200s, want 2 parts", body)
	}
}

func TestImportRouteManager(t *testing.T) {
	old := func(now *derive.Facts, texts []string) (floehttp.OldManager, error) {
		if texts[0] == "bad" {
			return floehttp.OldManager{}, errors.New("no such file")
		}
		return floehttp.OldManager{Facts: texts, Changes: []derive.Change{
			{Kind: derive.SetE2Ts, E2Ts: []derive.E2T{{Address: "e2t:38000", RANs: []string{"gnb1"}}}, Base: now.Mark(derive.SetE2Ts)},
			{Kind: derive.AddRoute, Route: &derive.Route{MType: 30000, SubID: -1, Groups: [][]string{{"app:4560"}}}},
		}}, nil
	}
	w := newFixture(t, func(c *floehttp.Config) { c.OldManager = old })
	req := api.ImportRouteManager{Texts: []string{"good"}, Check: true}
	do := func() api.RoutesImported {
		return apitest.MustCall[api.RoutesImported](t, w.Client, "POST", "/v1/import/rtmgr", req)
	}
	checked := do()
	want := []string{"mse|30000|-1|app:4560", "mme_ar|e2t:38000|gnb1"}
	if !slices.Equal(checked.Added, want) || !checked.Changed || checked.Applied || !w.group.View().Routes.Facts.Empty() {
		t.Errorf("check: %+v", checked)
	}
	req.Check = false
	if done := do(); !done.Changed || !done.Applied || done.Version == 0 || w.group.View().Routes.Facts.Empty() {
		t.Errorf("import: %+v", done)
	}
	if again := do(); again.Changed || len(again.Added)+len(again.Removed) != 0 {
		t.Errorf("again: %+v", again)
	}
	req.Texts = []string{"bad"}
	if status, body, _ := w.Do(t, "POST", "/v1/import/rtmgr", req); status != 400 || !strings.Contains(body, "no such file") {
		t.Errorf("bad: %d %s", status, body)
	}
	if status, _, _ := newFixture(t).Do(t, "POST", "/v1/import/rtmgr", req); status != 400 {
		t.Errorf("status without Config.OldManager = %d, want 400", status)
	}
}

func TestInterruptedImportReportsFailedPart(t *testing.T) {
	w := newFixture(t)
	req := largeImport(t)
	req.Parts = true
	w.group.FailAfterNext(errors.New("the disk is full"))
	if _, kind, body := w.importIceStorm(t, req); kind == "" || !strings.Contains(body, "part 2 of 2") || len(w.group.View().Graph.Topic("A").Subscriptions) != 3 {
		t.Errorf("got %.300s", body)
	}
}

// The owner decides which later change of a grant removes a subscription.
func TestImportedSubscriptionsBelongToTheImporter(t *testing.T) {
	for token, byAdmin := range map[string]bool{"root": true, "operator": false} {
		w := newFixture(t)
		w.group.Must(tokenNamed("root", fsm.RoleCluster), tokenNamed("operator", fsm.RoleOperate))
		if got := w.Send(t, "POST", "/v1/import/icestorm", fullImport(t), "Authorization", "Bearer "+token); got.Code != 200 {
			t.Fatal(got.Body)
		}
		if got := w.group.View().Graph.Topic("").Subscriptions; len(got) != 1 || got[0].Owner != "token:"+token || got[0].ByAdmin != byAdmin {
			t.Errorf("%s: %+v", token, got)
		}
	}
}
