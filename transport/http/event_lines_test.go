package http_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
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
		`"topic":"","data":"","args":{},"time":"2026-01-01T00:00:00Z","via":"B","missed":1,"gap":"g","undecoded":"u"`: "map[]",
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
		`{"topic":"A","args":{}}`: "cannot replace", `{"topic":"A","encapsulation":true,"as_string":true}`: "mutually exclusive",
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

func TestStreamAddsValuesOnRequest(t *testing.T) {
	fake := &scriptedEvents{lines: []api.Event{{}, {Received: &api.Received{Operation: "f"}}, {Received: &api.Received{}}}}
	describe := func(ev *api.Received) (string, error) {
		if ev.Operation == "" {
			return "", errors.New("why")
		}
		return "f" + strings.Repeat("ü", 10_000), nil
	}
	with := newFixture(t, func(c *floehttp.Config) { c.Events, c.Describe = fake, describe })
	without := newFixture(t, func(c *floehttp.Config) { c.Events = fake })
	if _, body, _ := with.Do(t, "GET", "/v1/events?topic=A&values=true", nil); !strings.Contains(body, `ü …"`) || !strings.Contains(body, `"undecoded":"why"`) {
		t.Errorf("got %s", body)
	}
	for w, query := range map[*fixture]string{with: "", without: "&values=true"} {
		if _, body, _ := w.Do(t, "GET", "/v1/events?topic=A"+query, nil); strings.Contains(body, "call") || !strings.Contains(body, "over") {
			t.Errorf("%q: got %.200s", query, body)
		}
	}
}
