package http_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/http/top"
)

func loadRoutes(t *testing.T, w *fixture, text string) {
	t.Helper()
	if status, body, _ := w.Do(t, "POST", "/v1/routes", text); status != 200 {
		t.Fatalf("got %d %s", status, body)
	}
}

func TestHistoryNamesRoutesAndMEIDs(t *testing.T) {
	w := newFixture(t)
	loadRoutes(t, w, "meid_map|start\nmme_ar|o:1|m1 m2\nmeid_map|end|1\n")
	loadRoutes(t, w, "meid_map|start\nmme_ar|o:2|m2\nmme_del|m1\nmeid_map|end|2\n")
	loadRoutes(t, w, "newrt|start\nmse|1|-1|x:1\nmse|2|7|x:1\nmse|3|-1|x:1\nmse|4|-1|x:1\nnewrt|end|4\n")
	got := []string{}
	for _, r := range apitest.MustCall[api.History](t, w.Client, "GET", "/v1/history", nil).Changes {
		got = append(got, r.Text)
	}
	want := []string{
		"2 MEIDs changed: m1 now at o:1, m2 now at o:1", "2 MEIDs changed: m1 deleted, m2 now at o:2",
		"4 routes changed: 1/-1, 2/7, 3/-1 and 1 more",
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("changes (-got +want):\n%s", diff)
	}
}

func TestHistoryListsAndFiltersChanges(t *testing.T) {
	w := newFixture(t)
	for _, name := range []string{"A", "B", "C D"} {
		w.Do(t, "POST", "/v1/topics", api.NewTopic{Name: name})
	}
	w.Do(t, "POST", "/v1/links", api.NewLink{From: "A", To: "B", Cost: 5})
	w.Do(t, "POST", "/v1/links", api.NewLink{From: "A", To: "B", Cost: 3, Replace: true})
	w.Do(t, "POST", "/v1/links", api.NewLink{From: "A", To: "7/1", Messages: true})
	loadRoutes(t, w, "newrt|start\nmse|100|-1|x:1\nnewrt|end|1\nmeid_map|start\nmme_ar|o:1|m1\nmeid_map|end|1\n")
	w.Do(t, "DELETE", "/v1/topics?name=A", nil)
	w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 1}})

	got := []string{}
	all := apitest.MustCall[api.History](t, w.Client, "GET", "/v1/history", nil)
	for _, r := range all.Changes {
		got = append(got, fmt.Sprintf("%d %s: %s", r.Index, r.Op, r.Text))
	}
	want := []string{
		"2 create: create A", "3 create: create B", `4 create: create "C D"`, "5 link: link A to B with cost 5", "6 link: cost of A to B from 5 to 3",
		"7 link: link A to rmr:7/1 with cost 0", "8 routes: 1 route changed: 100/-1, 1 MEID changed: m1 now at o:1",
		"9 destroy: destroy A, unlink A from B, cost 3, unlink A from rmr:7/1, cost 0",
	}
	if diff := cmp.Diff(got, want); diff != "" || all.Index != 10 {
		t.Errorf("index %d, changes (-got +want):\n%s", all.Index, diff)
	}
	routes := all.Changes[6]
	if diff := cmp.Diff(routes.Added, []string{"mse|100|-1|x:1", "mme_ar|o:1|m1"}); diff != "" || len(routes.Removed) != 0 {
		t.Errorf("removed %v, added (-got +want):\n%s", routes.Removed, diff)
	}
	for path, want := range map[string]int{"?topic=B": 4, "?topic=C+D": 1, "?limit=2": 2, "?all=true": 10, "?topic=none": 0, "?topic=B&limit=1&stale=1": 1} {
		if got := apitest.MustCall[api.History](t, w.Client, "GET", "/v1/history"+path, nil); len(got.Changes) != want {
			t.Errorf("%s: got %d changes, want %d", path, len(got.Changes), want)
		}
	}
	for _, bad := range []string{"?limit=0", "?limit=x", "?all=maybe"} {
		if status, body, _ := w.Do(t, "GET", "/v1/history"+bad, nil); status != 400 {
			t.Errorf("%s: got %d %s", bad, status, body)
		}
	}
}

func TestRevertRestoresGraphAndRoutes(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.Link{From: "A", To: "B", Cost: 5})
	loadRoutes(t, w, "newrt|start\nmse|100|-1|x:1\nnewrt|end|1\n")
	good := w.group.View().Index
	w.group.Must(fsm.DestroyTopic{Name: "B"}, fsm.CreateTopic{Name: "C"}, fsm.Link{From: "A", To: "C"})
	loadRoutes(t, w, "newrt|start\nmse|100|-1|y:1\nnewrt|end|1\n")

	diff := apitest.MustCall[api.Reverted](t, w.Client, "POST", "/v1/revert", api.Revert{To: good, Check: true})
	want := api.Reverted{To: good, Seen: w.group.View().Index, Index: w.group.View().Index, Graph: []api.Change{
		{Op: "unlink", From: "A", To: "C"}, {Op: "create", From: "B"}, {Op: "destroy", From: "C"}, {Op: "link", From: "A", To: "B", Cost: 5},
	}, Removed: []string{"mse|100|-1|y:1"}, Added: []string{"mse|100|-1|x:1"}}
	if d := cmp.Diff(diff, want); d != "" {
		t.Errorf("the difference (-got +want):\n%s", d)
	}
	if w.group.View().Graph.Topic("C") == nil {
		t.Error("the dry run destroyed topic C")
	}
	w.group.Must(fsm.CreateTopic{Name: "D"})
	if status, body, _ := w.Do(t, "POST", "/v1/revert", api.Revert{To: good, Seen: diff.Seen}); apitest.Kind(body) != api.Changed {
		t.Errorf("revert with outdated Seen = %d %s, want changed_meanwhile", status, body)
	}
	w.group.Interleave(fsm.CreateTopic{Name: "E"})
	if status, body, _ := w.Do(t, "POST", "/v1/revert", api.Revert{To: good}); apitest.Kind(body) != api.Changed {
		t.Errorf("revert during a concurrent change = %d %s, want changed_meanwhile", status, body)
	}
	done := apitest.MustCall[api.Reverted](t, w.Client, "POST", "/v1/revert", api.Revert{To: good})
	v := w.group.View()
	if !done.Applied || v.Graph.Len() != 2 || v.Graph.Topic("B") == nil || len(v.Graph.Topic("A").Links) != 1 {
		t.Errorf("got %+v and %d topics", done, v.Graph.Len())
	}
	if _, body, _ := w.Do(t, "GET", "/v1/routes", nil); !strings.Contains(body, "mse|100|-1|x:1") {
		t.Errorf("the routes are %s", body)
	}
	if status, body, _ := w.Do(t, "POST", "/v1/revert", api.Revert{To: 9999}); apitest.Kind(body) != api.BadRequest {
		t.Errorf("revert to a future index = %d %s, want bad_request", status, body)
	}
	if status, body, _ := w.Do(t, "POST", "/v1/revert", `{}`); apitest.Kind(body) != api.BadRequest {
		t.Errorf("revert without an index = %d %s, want bad_request", status, body)
	}
}

// serveTCP serves w on a real listener and returns its address.
func serveTCP(t *testing.T, w *fixture) (address string) {
	t.Helper()
	s := httptest.NewServer(w.Handler)
	t.Cleanup(func() {
		if err := w.server.Shutdown(context.Background()); err != nil { // closes the streams
			t.Error(err)
		}
		s.Close()
	})
	return s.Listener.Addr().String()
}

func longContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// indexes returns the indexes of the watch's next n changes.
func indexes(t *testing.T, watch *client.Watch, n int) []uint64 {
	t.Helper()
	var got []uint64
	for len(got) < n {
		ev, err := watch.Next()
		if err != nil {
			t.Fatalf("after %v: %v", got, err)
		}
		if ev.Gap != nil {
			t.Fatalf("after %v: a gap: %+v", got, ev.Gap)
		}
		if ev.Change != nil {
			got = append(got, ev.Index)
		}
	}
	return got
}

func TestWatchSendsPastAndLiveChanges(t *testing.T) {
	w := newFixture(t)
	c := client.New(client.Config{Addresses: []string{serveTCP(t, w)}, Timeout: time.Minute})
	t.Cleanup(c.Close)
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"})
	from := uint64(1)
	watch := c.Watch(longContext(t), &from)
	t.Cleanup(watch.Close)
	if got := indexes(t, watch, 2); !cmp.Equal(got, []uint64{2, 3}) {
		t.Errorf("indexes of past changes = %v, want [2 3]", got)
	}
	w.group.Must(fsm.Barrier{}, fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "C"}, fsm.Link{From: "A", To: "C"}}})
	ev, err := watch.Next()
	for err == nil && ev.Change == nil {
		ev, err = watch.Next()
	}
	if err != nil || ev.Index != 5 || len(ev.Change.Graph) != 2 {
		t.Errorf("live: got %+v, %v; want both parts of change 5", ev, err)
	}
}

// watchProgress opens a watch in virtual time, and returns a function that waits for its next progress event.
func watchProgress(t *testing.T, w *fixture) (next func() api.Progress) {
	t.Helper()
	resp, err := memnet.HTTPClient(t).Get(memnet.ServeHTTP(t, w.Handler).URL + "/v1/watch")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	lines := bufio.NewScanner(resp.Body)
	return func() (p api.Progress) {
		t.Helper()
		for progress := false; lines.Scan(); {
			if event, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
				progress = event == "progress"
			}
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok && progress {
				if err := json.Unmarshal([]byte(data), &p); err != nil {
					t.Fatal(err)
				}
				return p
			}
		}
		t.Fatalf("the watch ended: %v", lines.Err())
		return p
	}
}

func TestIdleWatchReportsItsIndex(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		next := watchProgress(t, w)
		virtual.Wait()
		w.group.Must(fsm.Barrier{})
		start := time.Now()
		p := next()
		for p.Index < w.group.View().Index {
			p = next()
		}
		if d := time.Since(start); p.Index != w.group.View().Index || p.Node != "n1" || d > 2*time.Second {
			t.Errorf("got %+v after %v, want index %d of n1 within 2s", p, d, w.group.View().Index)
		}
	})
}

// A watch must keep sending progress events while log entries arrive that are not reported as changes.
func TestWatchReportsProgressDuringNoOpEntries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		next := watchProgress(t, w)
		stop := make(chan struct{})
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				select {
				case <-stop:
					return
				case <-time.After(100 * time.Millisecond):
					w.group.Must(fsm.Barrier{})
				}
			}
		}()
		defer func() { close(stop); <-done }()
		last := next()
		for range 2 {
			start := time.Now()
			p := next()
			if d := time.Since(start); p.Index <= last.Index || d > 2*time.Second {
				t.Errorf("index %d came %v after index %d, want a higher one within 2s", p.Index, d, last.Index)
			}
			last = p
		}
	})
}

func TestWatchReportsGapWhenHistoryIsTrimmed(t *testing.T) {
	w := newFixture(t)
	c := client.New(client.Config{Addresses: []string{serveTCP(t, w)}, Timeout: time.Minute})
	t.Cleanup(c.Close)
	for i := range fsm.MaxChanges + 5 {
		w.group.Must(fsm.SetRelay{On: i%2 == 0})
	}
	from := uint64(1)
	watch := c.Watch(longContext(t), &from)
	t.Cleanup(watch.Close)
	for {
		ev, err := watch.Next()
		if err != nil || ev.Change != nil {
			t.Fatalf("got %+v, %v, want a gap", ev, err)
		}
		if ev.Gap != nil {
			if ev.Gap.From != 1 || ev.Gap.Index != w.group.View().Index || ev.Index != ev.Gap.Index {
				t.Errorf("got %+v", ev.Gap)
			}
			break
		}
	}
	w.group.Must(fsm.CreateTopic{Name: "A"})
	if got := indexes(t, watch, 1); got[0] != w.group.View().Index {
		t.Errorf("change after the gap = %v, want the latest index", got)
	}
}

func TestStaleWatchNeedsNoQuorum(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.group.Fail(&cluster.NoQuorum{Voters: 3, Reachable: 1})
		for path, want := range map[string]string{"/v1/watch": "no_quorum", "/v1/watch?stale=1": "event: progress"} {
			if body := w.stream(t, path, time.Second); !strings.Contains(body, want) {
				t.Errorf("%s: %s, want %s", path, body, want)
			}
		}
	})
}

// unreadyNodes is a node that is not ready while unready reports true for the time since began.
type unreadyNodes struct {
	nodes
	began   time.Time
	unready func(time.Duration) bool
}

func (n *unreadyNodes) Ready() error {
	if n.unready(time.Since(n.began)) {
		return errors.New("no leader")
	}
	return nil
}

func TestWatchEndsOnlyOnANodeThatStaysNotReady(t *testing.T) {
	const limit = time.Minute
	always := func(time.Duration) bool { return true }
	for _, tt := range []struct {
		name, path string
		unready    func(time.Duration) bool
		lasts      time.Duration
	}{
		{name: "never ready", path: "/v1/watch", unready: always, lasts: 8 * time.Second},
		{name: "cut off later", path: "/v1/watch", unready: func(d time.Duration) bool { return d > 19*time.Second }, lasts: 28 * time.Second},
		{name: "stale", path: "/v1/watch?stale=1", unready: always, lasts: limit},
		{name: "elections", path: "/v1/watch", unready: func(d time.Duration) bool { return d%(10*time.Second) < 7*time.Second }, lasts: limit},
	} {
		t.Run(tt.name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				node := &unreadyNodes{began: time.Now(), unready: tt.unready}
				w := newFixture(t, func(c *floehttp.Config) { c.Nodes = node })
				body := w.stream(t, tt.path, limit)
				if took := time.Since(node.began); took != tt.lasts {
					t.Errorf("the watch lasted %v, want %v", took, tt.lasts)
				}
				refused := strings.Contains(body, `"not_ready"`) && strings.Contains(body, "node n1 has not been ready for 8s: no leader")
				if want := tt.lasts < limit; refused != want {
					t.Errorf("ended with not_ready = %v, want %v: %s", refused, want, body)
				}
			})
		})
	}
}

func TestWatchRejectsInvalidStartIndex(t *testing.T) {
	w := newFixture(t)
	for _, path := range []string{"/v1/watch?from=x", "/v1/watch?from=", "/v1/watch?from=99"} {
		if status, body, _ := w.Do(t, "GET", path, nil); status != 400 || apitest.Kind(body) != api.BadRequest {
			t.Errorf("%s: got %d %s", path, status, body)
		}
	}
}

func TestWatchUsesServerSentEventFormat(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"})
		ctx, cancel := context.WithCancel(longContext(t))
		r := httptest.NewRequestWithContext(ctx, "GET", "/v1/watch?from=1", nil)
		r.Header.Set("Last-Event-ID", "2") // overrides the from parameter, as when a browser reconnects
		recorder := httptest.NewRecorder()
		time.AfterFunc(3*time.Second, cancel) // both events are written immediately
		w.Handler.ServeHTTP(recorder, r)
		lines := []string{}
		for s := bufio.NewScanner(recorder.Body); s.Scan(); {
			lines = append(lines, s.Text())
		}
		text := strings.Join(lines, "\n")
		if got := recorder.Header().Get("Content-Type"); got != "text/event-stream" || !strings.Contains(text, "event: change\nid: 3\ndata: {\"index\":3,") || strings.Contains(text, `"index":2,"op"`) {
			t.Errorf("got %s and\n%s", got, text)
		}
	})
}

type natives struct{}

func (natives) Interest(topics.ID) (int, []string) { return 2, []string{"n2"} }

func (natives) ByTopic(...topics.ID) map[topics.ID]delivery.Counts {
	return map[topics.ID]delivery.Counts{1: {Offered: 3, Delivered: 2, Queued: 1}, 2: {Offered: 4, Delivered: 4}}
}

// lossyFigures reports one subscriber that has dropped events.
type lossyFigures struct{ topic topics.ID }

func (f lossyFigures) TopicStats(id topics.ID) delivery.TopicStats {
	return fixedStats(f.Stats()).TopicStats(id)
}

func (f lossyFigures) Stats() delivery.Stats {
	counts := delivery.Counts{Offered: 5, Delivered: 1, Queued: 1}
	counts.Dropped[delivery.QueueFull] = 3
	return delivery.Stats{Topics: []delivery.TopicStats{{ID: f.topic, Name: "A", Receivers: []delivery.ReceiverStats{
		{Serial: 6, Counts: counts, State: "retrying", LastError: "connection refused"}}}}}
}

func TestTraceTopicExplainsLinksAndReceivers(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Natives, c.Figures = natives{}, lossyFigures{1} })
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.CreateTopic{Name: "C"},
		fsm.Link{From: "A", To: "B", Cost: 5}, fsm.Link{From: "A", To: "C", Cost: 3},
		fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}},
		fsm.Link{From: "B", To: "C"},
		fsm.Subscribe{Topic: "B", Subscription: topics.Subscription{Identity: topics.Identity{Name: "t"}}})
	got := apitest.MustCall[api.TopicTrace](t, w.Client, "GET", "/v1/trace/topic?topic=A&context=cost=5", nil)
	want := []string{
		"event cost 5",
		"A -> subscriber s: would be queued (retrying: connection refused); 1 queued ahead of it; 3 dropped so far: queue_full",
		"A -> 2 subscriptions at node n1: subscribed over HTTP",
		"A -> clients at node n2: subscribed over HTTP",
		"A -> B: forwarded, event cost 5 <= link cost 5",
		"  B -> subscriber t: would be delivered",
		"  B -> 2 subscriptions at node n1: subscribed over HTTP",
		"  B -> clients at node n2: subscribed over HTTP",
		"  B -> C: not forwarded, an event crosses at most one link",
		"A -> C: filtered, event cost 5 > link cost 3",
	}
	if diff := cmp.Diff(got.Why, want); diff != "" {
		t.Errorf("why (-got +want):\n%s", diff)
	}
	if diff := cmp.Diff(got.Links, []api.TraceLink{{To: "B", Cost: 5, Passes: true}, {To: "C", Cost: 3}}); diff != "" || len(got.Receivers) != 2 || len(got.Native) != 4 {
		t.Errorf("links (-got +want):\n%s%d receivers, %d native", diff, len(got.Receivers), len(got.Native))
	}
	if got := apitest.MustCall[api.TopicTrace](t, w.Client, "GET", "/v1/trace/topic?topic=A&context=cost=7x", nil); got.Cost != 7 || !strings.Contains(got.Why[0], `"7x"`) {
		t.Errorf("trace with cost \"7x\" = %+v, want cost 7 and a note", got.Why)
	}
	listen := []string{
		"event cost 0 (the context has no cost)",
		"C -> 2 subscriptions at node n1: subscribed over HTTP",
		"C -> clients at node n2: subscribed over HTTP",
		"2 incoming links to C, for an event that is published on the source:",
		"A -> C: forwarded, event cost 0 <= link cost 3",
		"B -> C: forwarded, link cost 0 carries every event",
	}
	if diff := cmp.Diff(apitest.MustCall[api.TopicTrace](t, w.Client, "GET", "/v1/trace/topic?topic=C", nil).Why, listen); diff != "" {
		t.Errorf("a topic without Ice subscribers (-got +want):\n%s", diff)
	}
	for path, want := range map[string]int{"topic=none": 404, "topic=A&cost=x": 400, "topic=A&context=x": 400, "": 400} {
		if status, body, _ := w.Do(t, "GET", "/v1/trace/topic?"+path, nil); status != want {
			t.Errorf("%s: got %d %s", path, status, body)
		}
	}
}

// trafficOf has fixed reports. n3 does not respond.
type trafficOf map[string]top.Report

func (trafficOf) IDs() []string { return []string{"n3", "n2", "n1"} }

func (t trafficOf) Reports(context.Context, map[string]top.Query) map[string]top.Report { return t }

func TestTopSumsCountersOfAllNodes(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) {
		c.Traffic = trafficOf{
			"n1": {Events: api.Counts{Offered: 2}, Published: 2,
				Topics:    []top.Topic{{TopicTraffic: api.TopicTraffic{Name: "A", Published: 2, Links: []api.LinkTraffic{{To: "B", Forwarded: 1}}}}},
				Endpoints: []api.EndpointTraffic{{Name: "x:1", Counts: api.Counts{Delivered: 4}}}, Routes: []api.RouteTraffic{{MType: 7, SubID: -1, Messages: 3}}},
			"n2": {Events: api.Counts{Offered: 3, Dropped: 1}, Published: 5, Topics: []top.Topic{
				{TopicTraffic: api.TopicTraffic{Name: "A", Published: 5, Links: []api.LinkTraffic{{To: "B", Forwarded: 2}, {To: "C", Forwarded: 9}}}},
				{TopicTraffic: api.TopicTraffic{Name: "0"}}},
				Endpoints: []api.EndpointTraffic{{Name: "x:1", Counts: api.Counts{Delivered: 1}, Dead: true}},
				Routes:    []api.RouteTraffic{{MType: 7, SubID: 2, Messages: 1}, {MType: 7, SubID: -1, Messages: 4}, {MType: 6, SubID: 5, Messages: 9}}},
		}
	})
	got := apitest.MustCall[api.Top](t, w.Client, "GET", "/v1/top", nil)
	want := api.Top{Published: 7, CountsLinked: true, Node: "n1", Nodes: []string{"n1", "n2"}, Missing: []string{"n3"}, Events: api.Counts{Offered: 5, Dropped: 1},
		Topics:    []api.TopicTraffic{{Name: "0"}, {Name: "A", Published: 7, Links: []api.LinkTraffic{{To: "B", Forwarded: 3}, {To: "C", Forwarded: 9}}}},
		Endpoints: []api.EndpointTraffic{{Name: "x:1", Counts: api.Counts{Delivered: 5}, Dead: true}},
		Routes:    []api.RouteTraffic{{MType: 6, SubID: 5, Messages: 9}, {MType: 7, SubID: -1, Messages: 7}, {MType: 7, SubID: 2, Messages: 1}}}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("(-got +want):\n%s", diff)
	}
}

func TestTraceTopicFollowsTheStrictCostRule(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.StrictCost = true })
	w.group.Must(fsm.CreateTopic{Name: "A"})
	for text, want := range map[string]int32{"7": 7, "%207": 7, "7x": 0, "4294967301": 0} {
		if got := apitest.MustCall[api.TopicTrace](t, w.Client, "GET", "/v1/trace/topic?topic=A&context=cost="+text, nil); got.Cost != want {
			t.Errorf("%s costs %d, want %d", text, got.Cost, want)
		}
	}
}

func TestHistoryPagesBackAndCountsTheOlderChanges(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.DestroyTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.CreateTopic{Name: "C"})
	last := w.group.View().Index
	for _, row := range []struct {
		query string
		texts []string
		older int
	}{
		{query: "limit=2", texts: []string{"create B", "create C"}, older: 2},
		{query: fmt.Sprint("limit=2&before=", last-1), texts: []string{"create A", "destroy A"}},
		{query: "limit=1&topic=A", texts: []string{"destroy A"}, older: 1},
		{query: "before=0"},
	} {
		got := apitest.MustCall[api.History](t, w.Client, "GET", "/v1/history?"+row.query, nil)
		var texts []string
		for _, c := range got.Changes {
			texts = append(texts, c.Text)
		}
		if diff := cmp.Diff(row.texts, texts); diff != "" || got.Older != row.older {
			t.Errorf("%s: %d older: %s", row.query, got.Older, diff)
		}
	}
}
