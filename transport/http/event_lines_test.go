package http_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics/access"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

func TestReceivedEventIsPublishedWithItsContext(t *testing.T) {
	fake := &events{}
	w := newFixture(t, func(c *floehttp.Config) { c.Events = fake })
	for fields, want := range map[string]string{
		`"topic":"A","cost":0`:                                     "map[cost:0]",
		`"topic":"A","cost":0,"mode":0`:                            "map[]",
		`"topic":"A","cost":0,"encapsulation":true`:                "map[]",
		`"topic":"A","cost":2,"mode":0`:                            "map[cost:2]",
		`"topic":"A","cost":2,"mode":0,"context":{"cost":"02x"}`:   "map[cost:02x]",
		`"topic":"A","context":{"k":"?"},"raw_context":"AQFrAf8="`: "map[k:\xff]",
		`"topic":"A","cost":0,"mode":0,"context":{"cost":"5x"}`:    "map[cost:5x]",
		`"topic":"%41","subject":"%41"`:                            "map[]",
		`"topic":"","data":"","args":null,"time":"2026-01-01T00:00:00Z","via":"B","missed":1,"gap":"g","undecoded":"u"`: "map[]",
	} {
		for _, path := range []string{"/v1/events", "/v1/events/lines"} {
			fake.published = nil
			if status, body, _ := w.Do(t, "POST", path, "{"+fields+"}"); status != 200 || fmt.Sprint(fake.published[0].Context) != want {
				t.Errorf("%s %s: %s, published %+v", path, fields, body, fake.published)
			}
		}
	}
}

func TestLinesArePublishedUpToTheFirstBadOne(t *testing.T) {
	fake := &events{}
	w := newFixture(t, func(c *floehttp.Config) { c.Events, c.EventSizeMax = fake, 100 })
	const good = "\ufeff{\"topic\":\"A\"}\r\n\r\n{\"subject\":\"b\"}\n"
	for bad, want := range map[string]string{
		`{"text":"x"}`: "is missing", `{"topic":"A","x":1}`: "unknown field", "{\"topic\":\"\xff\"}": "not UTF-8",
		`{"topic":"A","args":{}}`: "floe slice load", `{"topic":"A","encapsulation":true,"as_string":true}`: "mutually exclusive",
		`{"topic":"A","raw_context":"AQ=="}`: "not an encoded", `{"topic":"A","raw_context":"AAA="}`: "not an encoded",
	} {
		fake.published = nil
		status, body, _ := w.Do(t, "POST", "/v1/events/lines", good+bad+"\n"+`{"topic":"A"}`)
		if status != 400 || !strings.Contains(body, want) || !strings.Contains(body, `"line":4`) || len(fake.published) != 2 {
			t.Errorf("%s: %d %s after %d events", bad, status, body, len(fake.published))
		}
	}
	w.run(t, []step{
		{"POST", "/v1/events/lines", good, 200, `{"message":"published 2 events"}`},
		{"POST", "/v1/events/lines", strings.Repeat("\n", 2<<20), 413, string(api.TooLarge)},
	})
}

func TestLinesAdmitAnEventOfTheLargestSize(t *testing.T) {
	const size = 27 << 20
	fake := &events{}
	w := newFixture(t, func(c *floehttp.Config) { c.Events, c.EventSizeMax = fake, size })
	status, body, _ := w.Do(t, "POST", "/v1/events/lines", `{"topic":"A","data":"`+strings.Repeat("AAAA", size/3)+`"}`)
	if status != 200 || len(fake.published[0].Data) != size {
		t.Errorf("got %d %s", status, body)
	}
}

func TestUnknownKeyStopsNoStream(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Events = &events{} })
	w.run(t, []step{{"POST", "/v1/events/stop?stream=1", "", 404, string(api.NotFound)}})
}

// scriptedEvents streams the same lines to each subscriber.
type scriptedEvents struct {
	events
	lines []api.Event
}

func (e *scriptedEvents) Subscribe(context.Context, []string) (floehttp.Stream, error) {
	return &fakeStream{all: e.lines}, nil
}

func TestStreamMarksTheCopiesOfLinks(t *testing.T) {
	fake := &scriptedEvents{}
	w := newFixture(t, func(c *floehttp.Config) { c.Events = fake })
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.CreateTopic{Name: "C"},
		fsm.Link{From: "A", To: "B", Cost: 5}, fsm.Link{From: "B", To: "A"}, fsm.Link{From: "B", To: "C"})
	// An event is its topic, a letter for what is special about it, and the expected source after "<".
	for _, script := range []string{
		"A- B-<A C-", "B- A-<B C-<B", "A- A- B-<A B-<A B-", "Ad A- B-<A Bd<A", "A- Bd Bo Bk B-<A", "A$ B$",
		"A- idle B-", "A- Bm", "A- Bg", "A- X- B-<A",
	} {
		fake.lines = nil
		words := strings.Fields(script)
		for _, word := range words {
			ev := &api.Received{Topic: word[:1]}
			line := api.Event{Received: ev}
			switch word[1] {
			case 'd':
				ev.Data = []byte("d")
			case 'o':
				ev.Operation = "o"
			case 'k':
				ev.Context = map[string]string{"k": "v"}
			case '$':
				ev.Cost = 6
			case 'm':
				line.Missed = 1
			case 'g':
				line.Gap = "gap"
			}
			if word == "idle" {
				line = api.Event{}
			}
			fake.lines = append(fake.lines, line)
		}
		_, body, _ := w.Do(t, "GET", "/v1/events?topic=A&topic=B&topic=C", nil)
		for i, text := range strings.Split(body, "\n")[1 : 1+len(words)] {
			var line struct{ Event struct{ Via string } }
			if _, want, _ := strings.Cut(words[i], "<"); json.Unmarshal([]byte(text), &line) != nil || line.Event.Via != want {
				t.Errorf("%s: event %d is %s", script, i+1, text)
			}
		}
	}
}

// queuedStream has two lines queued, and then waits.
type queuedStream struct {
	events
	fakeStream
	response *httptest.ResponseRecorder
	written  []int // lines in the response at each call
}

func (s *queuedStream) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }

func (s *queuedStream) Poll() (api.Event, bool) {
	s.written = append(s.written, strings.Count(s.response.Body.String(), "\n"))
	return api.Event{Missed: 1}, len(s.written) <= 2
}

func (s *queuedStream) Next(ctx context.Context) (api.Event, error) {
	s.Poll()
	return s.fakeStream.Next(ctx)
}

func TestQueuedLinesAreWrittenTogetherBeforeTheStreamWaits(t *testing.T) {
	s := &queuedStream{response: httptest.NewRecorder()}
	w := newFixture(t, func(c *floehttp.Config) { c.Events = s })
	w.Handler.ServeHTTP(s.response, apitest.SlowRequest(t, "GET", "/v1/events?topic=A", nil))
	if got := fmt.Sprint(s.written); got != "[1 1 1 3]" {
		t.Errorf("lines written at each call: %s", got)
	}
}

// withSlice returns a fixture with definitions, whose streams have the given events.
func withSlice(t *testing.T, received ...*api.Received) (*fixture, *scriptedEvents) {
	fake := &scriptedEvents{lines: []api.Event{{Missed: 2}}}
	for _, ev := range received {
		fake.lines = append(fake.lines, api.Event{Received: ev})
	}
	w := newFixture(t, func(c *floehttp.Config) { c.Events, c.EventSizeMax = fake, 1<<20 })
	w.group.Must(fsm.SetSlice{Interfaces: []string{"I", "b.*=J"}, Files: []fsm.SliceFile{{Name: "m.ice", Text: `module M {
		struct S { byte b; } sequence<S> Ss; sequence<double> Ds;
		interface I { idempotent void say(string text); void many(Ss all); void wide(Ds all); }
		interface J { void say(string other); }
	}`}}})
	return w, fake
}

func TestStreamAddsValuesOnRequest(t *testing.T) {
	w, _ := withSlice(t, &api.Received{Operation: "say", Data: []byte(strings.Repeat("ü", 10_000))}, &api.Received{Operation: "f"})
	_, body, _ := w.Do(t, "GET", "/v1/events?topic=A&values=true", nil)
	if !strings.Contains(body, `"call":"say(text=\"üü`) || !strings.Contains(body, `…"}`) || !strings.Contains(body, `"undecoded":"the Slice`) {
		t.Errorf("got %.300s", body)
	}

	expectRaw := func(query string) {
		t.Helper()
		_, body, _ := w.Do(t, "GET", "/v1/events?topic=A"+query, nil)
		if strings.Contains(body, "call") || strings.Contains(body, "undecoded") || !strings.Contains(body, "over") {
			t.Errorf("%q: got %.200s", query, body)
		}
	}
	expectRaw("")
	w.group.Must(fsm.DropSlice{})
	expectRaw("&values=true")
}

func TestStreamHasArgsInPlaceOfDataUnlessTheyCannotBeConverted(t *testing.T) {
	w, _ := withSlice(t,
		&api.Received{Topic: "A", Operation: "say", Data: []byte("}}"), Via: new("}}")},
		&api.Received{Topic: "b.c", Subject: "b.c", Operation: "say", Data: []byte("\x08\x00\x00\x00\x01\x01\x01x"), Encapsulation: true},
		&api.Received{Topic: "b.d", Operation: "say", Data: []byte("y")},
		&api.Received{Topic: "A", Operation: "f", Data: []byte{}})
	_, body, _ := w.Do(t, "GET", "/v1/events?topic=A&args=true", nil)
	want := `{"subscribed":true}
{"missed":2}
{"event":{"topic":"A","operation":"say","cost":0,"context":null,"via":"}}","args":{"text":"}}"}}}
{"event":{"topic":"b.c","subject":"b.c","operation":"say","cost":0,"context":null,"args":{"other":"x"}}}
{"event":{"topic":"b.d","operation":"say","cost":0,"context":null,"args":{"other":"y"}}}
{"event":{"topic":"A","operation":"f","cost":0,"context":null,"data":""},"undecoded":"operation \"f\": the Slice definitions have no operation \"f\""}
{"error":{"kind":"internal","message":"over"}}`
	if body != want {
		t.Errorf("got\n%s\nwant\n%s", body, want)
	}
	if found := w.converter.Findings(); len(found) != 1 || found[0].Topic != "A" {
		t.Errorf("the status has %v", found)
	}

	w.run(t, []step{
		{"GET", "/v1/events?topic=A&args=true&values=true", nil, 400, string(api.BadRequest)},
		{"GET", "/v1/events?match=a&match=$FLOE.JSON.a", nil, 400, string(api.BadRequest)},
	})
}

func TestLargeEventFromAStreamWithArgsIsPublishedAgain(t *testing.T) {
	const structs = 1_000_000
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = proto.EndEncapsulation(append(proto.AppendSize(encaps, structs), make([]byte, structs)...), start)
	w, fake := withSlice(t, &api.Received{Topic: "A", Operation: "many", Data: encaps, Encapsulation: true})

	_, body, _ := w.Do(t, "GET", "/v1/events?topic=A&args=true", nil)
	var line struct{ Event json.RawMessage }
	if err := json.Unmarshal([]byte(strings.Split(body, "\n")[2]), &line); err != nil {
		t.Fatal(err)
	}
	status, body, _ := w.Do(t, "POST", "/v1/events", string(line.Event))
	if status != 200 || !bytes.Equal(fake.published[0].Data, encaps) {
		t.Errorf("got %d %s", status, body)
	}
}

func TestArgsAreEncodedOrRefused(t *testing.T) {
	w, fake := withSlice(t)
	for _, path := range []string{"/v1/events", "/v1/events/lines"} {
		for fields, want := range map[string]string{
			`"topic":"A","operation":"say","args":{"text":"x"},"mode":0`:      "0800000001010178 true 2 map[]",
			`"subject":"b.c","operation":"say","args":{"other":"x"},"cost":0`: "0800000001010178 true 0 map[cost:0]",
			`"topic":"A","operation":"say","args":null,"data":"","mode":1`:    " false 1 map[]",
		} {
			fake.published = nil
			if status, body, _ := w.Do(t, "POST", path, "{"+fields+"}"); status != 200 {
				t.Fatalf("%s: got %s", fields, body)
			}
			if p := fake.published[0]; fmt.Sprintf("%x %v %d %v", p.Data, p.Encapsulation, *p.Mode, p.Context) != want {
				t.Errorf("%s: published %+v, want %s", fields, p, want)
			}
		}

		fake.published = nil
		for fields, want := range map[string]struct {
			kind api.Kind
			text string
		}{
			`"topic":"A","args":{"text":"x"}`:                                                        {api.BadRequest, "needs"},
			`"topic":"A","operation":"say","args":{"text":1}`:                                        {api.BadRequest, "text: expected"},
			`"topic":"A","operation":"say","args":null`:                                              {api.BadRequest, "an object"},
			`"topic":"A","operation":"say","args":{"text":"x"},"as_string":true`:                     {api.BadRequest, "mutually exclusive"},
			`"topic":"A","operation":"say","args":{"text":"x"},"data":"b2xk"`:                        {api.BadRequest, "excludes"},
			`"topic":"A","operation":"say","args":{"text":"x"},"data":""`:                            {api.BadRequest, "excludes"},
			`"topic":"A","operation":"say","args":{"text":"x"},"text":"old"`:                         {api.BadRequest, "excludes"},
			`"subject":"$FLOE.JSON.A","text":"{}"`:                                                   {api.BadRequest, "for NATS clients"},
			`"topic":"A","operation":"wide","args":{"all":[0` + strings.Repeat(",0", 140_000) + "]}": {api.TooLarge, "wide"},
		} {
			if _, body, _ := w.Do(t, "POST", path, "{"+fields+"}"); apitest.Kind(body) != want.kind || !strings.Contains(body, want.text) {
				t.Errorf("%.80s: got %s, want %+v", fields, body, want)
			}
		}
		if len(fake.published) > 0 {
			t.Errorf("published %+v", fake.published)
		}
	}
}

// batchStream has two batches of two events, and calls taken when it begins one.
type batchStream struct {
	events
	apitest.IdleStream
	returned int
	taken    func()
}

func (s *batchStream) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }
func (s *batchStream) Buffered() bool                                               { return s.returned%2 == 1 }

func (s *batchStream) Poll() (api.Event, bool) {
	if s.returned == 4 {
		return api.Event{}, false
	}
	if !s.Buffered() {
		s.taken()
	}
	s.returned++
	return api.Event{Missed: uint64(s.returned % 2), Received: &api.Received{Topic: "A", Cost: int32(s.returned)}}, true
}

func TestStreamWritesAWholeBatchAndNoneThatFollowsAWithdrawal(t *testing.T) {
	stream := new(batchStream)
	w := newFixture(t, func(c *floehttp.Config) { c.Events = stream })
	w.group.Must(fsm.CreateTopic{Name: "A"})
	stream.taken = func() {
		if stream.returned > 0 {
			w.group.Must(fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous}})
		}
	}

	lines := strings.Split(w.stream(t, "/v1/events?topic=A", time.Minute), "\n")
	if len(lines) != 5 || !strings.HasPrefix(lines[1], `{"missed":1,"event":{"topic":"A","operation":"","cost":1,`) ||
		!strings.Contains(lines[2], `"cost":2,`) || !strings.HasPrefix(lines[3], `{"error":`) {
		t.Errorf("got %q", lines)
	}
}
