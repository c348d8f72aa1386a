package http_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// senders opens senders that deliver events immediately, except for the subscriber "slow", which receives none.
type senders struct{}

func (senders) Subscriber(r *delivery.Receiver, _ *topics.Topic, s *topics.Subscription) delivery.Sender {
	return &sender{r, s.Identity.Name == "slow"}
}

func (senders) HandoverNote(string) []byte { return nil }

func (senders) Link(r *delivery.Receiver, _ *topics.Topic, _ *topics.Link) delivery.Sender {
	return &sender{r, false}
}

type sender struct {
	r    *delivery.Receiver
	slow bool
}

func (t *sender) Ready(*delivery.Burst) {
	for !t.slow && !t.r.Rest() {
		t.r.Done(len(t.r.Take(nil, 10, 1<<20)))
	}
}
func (t *sender) Urge()  {}
func (t *sender) Close() {}

// tracing is a fixture with a delivery hub, and an HTTP server for streaming responses.
type tracing struct {
	*fixture
	hub    *delivery.Hub
	server *httptest.Server
}

func newTracing(t *testing.T, change ...func(*floehttp.Config)) *tracing {
	tr := &tracing{}
	tr.fixture = newFixture(t, append(change, func(c *floehttp.Config) {
		tr.hub = delivery.New(delivery.Config{Cluster: c.Cluster.(*apitest.Group), Opener: senders{}, Queue: delivery.Limits{Events: 2}})
		c.EventTraces = tr.hub
	})...)
	tr.server = memnet.ServeHTTP(t, tr.Handler)
	return tr
}

// stream reads a streaming response line by line.
type stream struct {
	*bufio.Scanner
	end   func()
	first api.TraceLine
}

// open starts a trace and checks its first line.
func (tr *tracing) open(t *testing.T, path string) *stream {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(ctx, "GET", tr.server.URL+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := memnet.HTTPClient(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	s := &stream{Scanner: bufio.NewScanner(resp.Body), end: func() { cancel(); _ = resp.Body.Close() }}
	t.Cleanup(s.end)
	if s.first = s.next(t); s.first.Tracing != "n1" {
		t.Fatalf("%s: first line = %s, want tracing n1", path, s.Bytes())
	}
	return s
}

// next returns the next line that is not a heartbeat.
func (s *stream) next(t *testing.T) api.TraceLine {
	t.Helper()
	for s.Scan() {
		var line api.TraceLine
		if err := json.Unmarshal(s.Bytes(), &line); err != nil {
			t.Fatal(err)
		}
		if s.Text() != "{}" {
			return line
		}
	}
	t.Fatalf("the stream ended: %v", s.Err())
	return api.TraceLine{}
}

func eventOf(cost string) *delivery.Event {
	ev, err := delivery.NewEvent(proto.AppendTail(nil, "tick", 0, proto.NewContext(map[string]string{"cost": cost}), proto.AppendEmptyEncapsulation(nil, proto.Encoding11)))
	if err != nil {
		panic(err)
	}
	return ev
}

var when = regexp.MustCompile(`^\d\d:\d\d:\d\d\.\d{3} `)

func TestLiveTraceReportsEventOutcomes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newTracing(t, func(c *floehttp.Config) { c.Natives = natives{} })
		sub := func(topic, name string) fsm.Op {
			return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: name}}}
		}
		w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.CreateTopic{Name: "C"},
			fsm.Link{From: "A", To: "B", Cost: 5}, fsm.Link{From: "A", To: "C", Cost: 3}, sub("A", "s"), sub("A", "slow"), sub("B", "t"))
		for range 2 {
			w.hub.Topic("A").Publish(eventOf("9"), nil)
		}
		s := w.open(t, "/v1/trace/topic/next?topic=A&count=2&for=1m")
		w.hub.Topic("A").Publish(eventOf("5"), nil)
		if err := w.hub.DeliverMessage("A", eventOf("4x")); err != nil {
			t.Fatal(err)
		}
		got := s.next(t).Event
		natively := func(topic string) []string {
			return []string{topic + " -> 2 subscriptions at node n1: subscribed over HTTP",
				topic + " -> clients at node n2: subscribed over HTTP"}
		}
		want := []string{
			`published on A at node n1: operation "tick", 20 bytes`,
			"event cost 5",
			"A -> subscriber s: delivered",
			"A -> subscriber slow: still queued after 2s; 2 queued ahead of it; 1 older dropped to make space: queue_full",
			natively("A")[0], natively("A")[1],
			"A -> B: forwarded, event cost 5 <= link cost 5",
			"  B -> subscriber t: delivered",
			"  " + natively("B")[0], "  " + natively("B")[1],
			"A -> C: filtered, event cost 5 > link cost 3",
		}
		if !when.MatchString(got.Why[0]) {
			t.Errorf("no time in %s", got.Why[0])
		}
		got.Why[0] = when.ReplaceAllString(got.Why[0], "")
		if diff := cmp.Diff(got.Why, want); diff != "" {
			t.Errorf("why (-got +want):\n%s", diff)
		}
		if got.Topic != "A" || got.Node != "n1" || got.Came != "published" || got.Operation != "tick" || got.Cost != 5 || len(got.Receivers) != 3 || len(got.Native) != 4 || time.Since(got.Time) > time.Minute {
			t.Errorf("got %+v", got)
		}
		if diff := cmp.Diff(got.Links, []api.TraceLink{{To: "B", Cost: 5, Passes: true}, {To: "C", Cost: 3}}); diff != "" {
			t.Errorf("links (-got +want):\n%s", diff)
		}
		if r := got.Receivers[1]; r.Topic != "A" || r.Identity != "slow" || r.Outcome.Outcome != "waiting" || r.QueuedBefore != 2 || r.MadeRoom != 1 || r.State != "active" {
			t.Errorf("slow subscriber = %+v, want waiting behind 2 events", r)
		}
		if got := s.next(t).Event; got.Came != "message" || len(got.Links) != 0 || !strings.Contains(got.Why[0], "arrived as an RMR message on A at node n1") || got.Why[1] != `event cost 4 (parsed from "4x")` {
			t.Errorf("second event = %+v, want an RMR message with cost 4", got)
		}
		if last := s.next(t); last.Ended != "count" || s.Scan() {
			t.Errorf("last line = %+v, want ended by count", last)
		}
	})
}

func TestLiveTraceEndsOnTimeoutDestroyOrShutdown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newTracing(t)
		w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"})
		if last := w.open(t, "/v1/trace/topic/next?topic=A&for=10ms").next(t); last.Ended != "time" {
			t.Errorf("last line = %+v, want ended by time", last)
		}
		s := w.open(t, "/v1/trace/topic/next?topic=B")
		w.group.Must(fsm.DestroyTopic{Name: "B"}, fsm.CreateTopic{Name: "B"}) // a different topic with the same name
		if last := s.next(t); last.Error == nil || last.Error.Kind != api.NoSuchTopic || last.Error.Message != `topic "B" was destroyed while it was traced` || s.Scan() {
			t.Errorf("last line after destroy = %+v, want no_such_topic", last)
		}
		s = w.open(t, "/v1/trace/topic/next?topic=A")
		if err := w.fixture.server.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if last := s.next(t); last.Error == nil || last.Error.Kind != api.NotReady || s.Scan() {
			t.Errorf("last line after shutdown = %+v, want not_ready", last)
		}
	})
}

func TestLiveTraceRejectsInvalidRequests(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newTracing(t)
		w.group.Must(fsm.CreateTopic{Name: "News"})
		if _, body, _ := w.Do(t, "GET", "/v1/trace/topic/next?topic=News&for=0s", nil); !strings.Contains(body, "a duration above zero") {
			t.Error(body)
		}
		for path, want := range map[string]api.Kind{
			"topic/next": api.BadRequest, "topic/next?topic=Newz": api.NoSuchTopic, "topic/next?topic=News&count=0": api.BadRequest, "topic/next?topic=News&count=1001": api.BadRequest,
			"topic/next?topic=News&for=2h": api.BadRequest, "topic/next?topic=News&for=x": api.BadRequest, "message/next?mtype=x": api.BadRequest, "message/next?subid=x": api.BadRequest,
		} {
			status, body, _ := w.Do(t, "GET", "/v1/trace/"+path, nil)
			if apitest.Kind(body) != want || want == api.NoSuchTopic && !strings.Contains(body, `did you mean \"News\"?`) {
				t.Errorf("%s: %d %s", path, status, body)
			}
		}
	})
}

// The number of concurrent traces is limited, and a canceled trace frees its slot.
func TestConcurrentLiveTracesAreLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newTracing(t)
		w.group.Must(fsm.CreateTopic{Name: "A"})
		var all []*stream
		for range 16 {
			all = append(all, w.open(t, "/v1/trace/topic/next?topic=A"))
		}
		if status, body, _ := w.Do(t, "GET", "/v1/trace/topic/next?topic=A", nil); apitest.Kind(body) != api.Limit || !strings.Contains(body, "node n1 runs 16 live traces") {
			t.Errorf("17th trace = %d %s, want limit_reached", status, body)
		}
		all[0].end()
		tick, late := time.NewTicker(time.Millisecond), time.After(20*time.Second)
		defer tick.Stop()
		for kind := api.Limit; kind == api.Limit; {
			select {
			case <-tick.C:
			case <-late:
				t.Fatal("canceling a trace did not free its slot")
			}
			_, body, _ := w.Do(t, "GET", "/v1/trace/topic/next?topic=A&for=1ms", nil)
			kind = kindOf(body)
		}
	})
}

// kindOf returns the error kind in the first line of a body, or "" for a successful stream.
func kindOf(body string) api.Kind {
	first, _, _ := strings.Cut(body, "\n")
	return apitest.Kind(first)
}

// fakeMessages is a message trace that returns the given messages and then blocks.
type fakeMessages struct {
	asked api.MessageFilter
	all   []api.MessageTrace
	ended bool
}

func (m *fakeMessages) Trace(f api.MessageFilter, _ int) floehttp.MessageTrace { m.asked = f; return m }
func (m *fakeMessages) Missed() uint64                                         { return 7 }
func (m *fakeMessages) End()                                                   { m.ended = true }
func (m *fakeMessages) Next(ctx context.Context) (func(context.Context) api.MessageTrace, error) {
	if len(m.all) == 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	first := m.all[0]
	m.all = m.all[1:]
	return func(context.Context) api.MessageTrace { return first }, nil
}

func TestLiveTraceExplainsMessageOutcomes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		to := func(name, outcome string) api.MessageCopy {
			return api.MessageCopy{To: name, Outcome: api.Outcome{Outcome: outcome}}
		}
		group := to("b:1", "delivered")
		group.Group, group.PassedOver = []string{"a:1", "b:1"}, []api.PassedOver{{Endpoint: "a:1", Why: "it can't be reached"}}
		dead := to("a:1", "dropped")
		dead.Group, dead.PassedOver = []string{"a:1"}, []api.PassedOver{{Endpoint: "a:1", Why: "it can't be reached"}}
		dead.Dropped, dead.LastError = map[string]uint64{"dead_endpoint": 3}, "connection refused"
		unsure := to("c:1", "delivered_or_dropped")
		unsure.Delivered, unsure.Dropped, unsure.QueuedBefore = 2, map[string]uint64{"dead_endpoint": 3}, 4
		none := api.MessageCopy{Group: []string{"s:1"}, PassedOver: []api.PassedOver{{Endpoint: "s:1", Why: "it is the sender itself"}}, Outcome: api.Outcome{Outcome: "nobody"}}
		lost, large := to("topic:none", "dropped"), to("topic:News", "dropped")
		lost.Dropped, large.Dropped = map[string]uint64{"no_topic": 1}, map[string]uint64{"too_large": 1}
		at := time.Now()
		all := []struct {
			m    api.MessageTrace
			want []string
		}{
			{api.MessageTrace{Came: "sent", MType: 1, SubID: -1, Source: "s:1", Peer: "10.0.0.1:9", Size: 40, Record: "mse|1|-1|a:1,b:1;topic:News;topic:since;topic:none", Copies: []api.MessageCopy{group, to("topic:News", "delivered"), to("topic:since", "delivered"), lost}},
				[]string{"message of type 1 from s:1 at 10.0.0.1:9 at node n1: 40 bytes", "matched route mse|1|-1|a:1,b:1;topic:News;topic:since;topic:none", "one copy for a:1 or b:1", "  -> a:1: skipped, it can't be reached", "  -> b:1: delivered",
					`  -> topic "News": published`, `topic "News" has 0 Ice subscribers; messages are not forwarded over its links`, `  -> topic "since": published`, `  -> topic "none": dropped, no such topic`}},
			{api.MessageTrace{Came: "sent", MType: 1, SubID: -1, Source: "s:1", Peer: "p:1", Record: "r", Reason: "no_topic", Copies: []api.MessageCopy{lost, large}},
				[]string{"message of type 1 from s:1 at p:1 at node n1: 0 bytes", "matched route r", `  -> topic "none": dropped, no such topic`,
					`  -> topic "News": dropped, too_large`, "not delivered: no_topic"}},
			{api.MessageTrace{Came: "sent", MType: 1, SubID: 7, MEID: "g", Source: "x:1", App: "s:1", Peer: "p:1", Size: 1, Record: "mse|1|7|%meid", Owner: "c:1", Copies: []api.MessageCopy{unsure}},
				[]string{`message of type 1, sub id 7, MEID "g" from s:1 (x:1) at p:1 at node n1: 1 byte`, "matched route mse|1|7|%meid", `MEID "g" belongs to c:1`,
					"  -> c:1: outcome unknown; of its batch, 2 delivered and 3 dropped: dead_endpoint; 4 queued ahead of it"}},
			{api.MessageTrace{Came: "sent", MType: 1, SubID: -1, Source: "s:1", Peer: "p:1", Record: "r", Copies: []api.MessageCopy{dead}},
				[]string{"message of type 1 from s:1 at p:1 at node n1: 0 bytes", "matched route r", "  -> a:1: chosen as the last resort, although it can't be reached", "  -> a:1: dropped, dead_endpoint; connection refused"}},
			{api.MessageTrace{Came: "event", MType: 2, SubID: -1, Reason: "no_entry"}, []string{"message of type 2, converted from a topic's event, at node n1: 0 bytes", "not delivered: no_entry"}},
			{api.MessageTrace{Came: "sent", MType: 3, SubID: -1, Source: "s:1", Peer: "p:1", Record: "r", Reason: "dead_endpoint", Copies: []api.MessageCopy{none}},
				[]string{"message of type 3 from s:1 at p:1 at node n1: 0 bytes", "matched route r", "  -> s:1: skipped, it is the sender itself", "  no endpoint was eligible", "not delivered: dead_endpoint"}},
			{api.MessageTrace{Came: "sent", MType: 110, SubID: -1, Source: "s:1", Peer: "p:1", Ours: true},
				[]string{"message of type 110 from s:1 at p:1 at node n1: 0 bytes", "no route matched; floe handled it as an alarm or a health check"}},
			{api.MessageTrace{Came: "answer", MType: 4, SubID: -1, Peer: "a:1", Copies: []api.MessageCopy{to("10.0.0.1:9", "delivered")}},
				[]string{"message of type 4, a reply from a:1 at node n1: 0 bytes", "replies go to the requester, regardless of routes", "  -> 10.0.0.1:9 (the requester): delivered"}},
		}
		given := &fakeMessages{}
		for _, one := range all {
			one.m.Time = at
			given.all = append(given.all, one.m)
		}
		w := newTracing(t, func(c *floehttp.Config) { c.MessageTraces = given })
		w.group.Must(fsm.CreateTopic{Name: "News"})
		s := w.open(t, fmt.Sprintf("/v1/trace/message/next?mtype=1&subid=-1&meid=g&sender=s:1&count=%d", len(all)))
		for _, one := range all {
			line := s.next(t)
			if got := line.Message; line.Missed != 7 || got == nil || got.Node != "n1" {
				t.Fatalf("got %+v", line)
			}
			line.Message.Why[0] = when.ReplaceAllString(line.Message.Why[0], "")
			if diff := cmp.Diff(line.Message.Why, one.want); diff != "" {
				t.Errorf("(-got +want):\n%s", diff)
			}
		}
		if last := s.next(t); last.Ended != "count" || s.Scan() || !given.ended {
			t.Errorf("the last line: %+v, ended %t", last, given.ended)
		}
		if f := given.asked; *f.MType != 1 || *f.SubID != -1 || f.MEID != "g" || f.Sender != "s:1" {
			t.Errorf("filter = %+v, want the query parameters", f)
		}
	})
}

// A stream that was opened without authentication ends when the first token is created, and does not reveal that
// change.
func TestStreamEndsWhenAccessIsRevoked(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, path := range []string{"/v1/watch", "/v1/trace/topic/next?topic=A"} {
			tr := newTracing(t)
			tr.group.Must(fsm.CreateTopic{Name: "A"})
			resp, err := memnet.HTTPClient(t).Get(tr.server.URL + path)
			if err != nil {
				t.Fatal(err)
			}
			tr.group.Must(fsm.SetToken{Token: fsm.Token{Name: "secret", Role: fsm.RoleCluster, Hash: fsm.HashToken("x")}})
			all, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if err != nil || resp.StatusCode != http.StatusOK || !strings.Contains(string(all), `"unauthorized"`) || strings.Contains(string(all), "secret") {
				t.Errorf("%s: got %d %s, %v", path, resp.StatusCode, all, err)
			}
		}
	})
}
