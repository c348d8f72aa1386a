package http_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// blanks is an endless reader of spaces.
type blanks struct{}

func (blanks) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = ' '
	}
	return len(b), nil
}

func TestOversizedBodyIsRejectedCountedAndLogged(t *testing.T) {
	needs.Time(t)
	var out bytes.Buffer
	w := newFixture(t, func(c *floehttp.Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &out}) })
	for i, c := range []struct {
		path  string
		limit int64 // MiB
	}{{"/v1/topics", 1}, {"/v1/apply", 32}, {"/v1/routes", 128}} {
		recorder := httptest.NewRecorder()
		w.Handler.ServeHTTP(recorder, apitest.SlowRequest(t, "POST", c.path, io.LimitReader(blanks{}, c.limit<<20+1)))
		if text := recorder.Body.String(); recorder.Code != 413 || !strings.Contains(text, fmt.Sprintf("the limit of %d bytes", c.limit<<20)) {
			t.Errorf("%s: %d %s", c.path, recorder.Code, text)
		}
		if got := w.server.Stats().Errors[api.TooLarge]; got != uint64(i+1) {
			t.Errorf("%s: %d calls counted, want %d", c.path, got, i+1)
		}
	}
	if !strings.Contains(out.String(), "request rejected: limit exceeded") {
		t.Errorf("log = %s, want a line about the limit", out.String())
	}
}

func TestByteOrderMarkBeforeBodyIsIgnored(t *testing.T) {
	newFixture(t).run(t, []step{
		{"POST", "/v1/topics", "\ufeff{\"name\":\"A\"}\r\n", 200, `{"name":"A","id":1}`},
		{"POST", "/v1/topics", "\ufeff", 400, "bad_request"},
	})
}

func TestMissingFieldIsRejectedAndNamed(t *testing.T) {
	w := newFixture(t)
	for _, c := range []struct{ call, body, want string }{
		{"POST /v1/routes/relay", `{}`, `the field \"on\" is missing`},
		{"POST /v1/routes/relay", `{"mtype":1000}`, `the field \"on\" is missing`},
		{"POST /v1/remove", `{}`, `the field \"id\" is missing`},
		{"POST /v1/remove", `{"id":""}`, `the field \"id\" is empty`},
		{"POST /v1/join", `{}`, `the field \"addresses\" is missing`},
		{"POST /v1/clusters", `{"addresses":["h:1"]}`, `the field \"name\" is missing`},
		{"POST /v1/clusters", `{"name":"east"}`, `the field \"addresses\" is missing`},
		{"POST /v1/settings", `{"value":"debug"}`, `the field \"name\" is missing`},
		{"POST /v1/settings", `{"name":"log-level"}`, `the field \"value\" is missing`},
		{"POST /v1/keys", `{"key":"YSBzZWNyZXQ="}`, `the field \"do\" is missing`},
		{"POST /v1/keys", `{"do":"add"}`, `do is \"add\" with a key`},
		{"POST /v1/tokens", `{"role":"read"}`, `the field \"name\" is missing`},
		{"POST /v1/tokens", `{"name":"x"}`, `the field \"role\" is missing`},
		{"POST /v1/revert", `{"check":true}`, `the field \"to\" is missing`},
		{"POST /v1/meids", `{"meids":["g"]}`, `the field \"owner\" is missing`},
		{"POST /v1/meids", `{"owner":"e:1"}`, `the field \"meids\" is missing`},
		{"POST /v1/meids", `{"owner":"e:1","meids":[]}`, `the field \"meids\" names no MEID`},
		{"DELETE /v1/meids", `{}`, `the field \"meids\" is missing`},
		{"DELETE /v1/meids", `{"meids":[]}`, `the field \"meids\" names no MEID`},
		{"POST /v1/import/icestorm", `{}`, `the field \"instance\" is missing`},
		{"POST /v1/import/rtmgr", `{}`, `the field \"texts\" is missing`},
	} {
		before := w.group.View().Index
		method, path, _ := strings.Cut(c.call, " ")
		code, body, _ := w.Do(t, method, path, c.body)
		if code != http.StatusBadRequest || apitest.Kind(body) != api.BadRequest || !strings.Contains(body, c.want) {
			t.Errorf("%s %s: %d %s, want %s", c.call, c.body, code, body, c.want)
		}
		if w.group.View().Index != before || len(w.nodes.asked) > 0 {
			t.Errorf("%s %s changed something", c.call, c.body)
		}
	}
}

// A request with an oversized header gets a 431, is disconnected, and counts as bad input.
func TestOversizedHeaderIsRejected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := fakenode.NewServer(floehttp.Config{Cluster: apitest.NewGroup(), Nodes: &nodes{}})
		address, stop := listen(t, s)
		c := memnet.Dial(t, address)
		defer c.Close()
		if err := c.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: x\r\nX-Large: "+strings.Repeat("x", 70<<10)); err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, 12)
		if _, err := io.ReadFull(c, answer); err != nil || string(answer) != "HTTP/1.1 431" {
			t.Errorf("status line = %q, %v, want HTTP/1.1 431", answer, err)
		}
		_ = c.Close()
		stop()
		if got := s.Stats(); got.BadInput != 1 || got.Connections != 0 {
			t.Errorf("%+v", got)
		}
	})
}

func TestJoinTokenLifetimeIsLimitedTo30Days(t *testing.T) {
	w := newFixture(t)
	for hours, want := range map[int]int{720: http.StatusOK, 721: http.StatusBadRequest} {
		code, body, _ := w.Do(t, "POST", "/v1/tokens", map[string]any{"name": fmt.Sprint("t", hours), "join": true, "ttl_seconds": hours * 3600})
		if code != want {
			t.Errorf("%d h: %d %s", hours, code, body)
		}
	}
}

func TestBadBodyIsExplainedByItsField(t *testing.T) {
	w, _ := withSlice(t)
	for body, want := range map[string]string{
		` `:                                   "it is empty",
		`[]`:                                  "it must be an object, not an array",
		`{"topic":"A", }`:                     "a comma follows the last item",
		"\xff\xfe{\x00}\x00":                  "it is not UTF-8",
		`{"topic":"A"} {}`:                    "it is not JSON",
		`{"topic":"A","text":`:                "it is not JSON",
		`{"topic":null,"subject":null}`:       `the field "topic" is missing`,
		`{"topic":"A","txet":""}`:             `unknown field "txet"; did you mean "text"?`,
		`{"topic":1}`:                         `"topic" must be a string, not a number`,
		`{"topic":"A","cost":1.5}`:            `"cost" must be a 32-bit integer, not the number 1.5`,
		`{"topic":"A","cost":true}`:           `"cost" must be a 32-bit integer, not a boolean`,
		`{"topic":"A","data":"a b"}`:          `"data" must be a base64 string; for plain text, use "text"`,
		`{"topic":"A","context":{"k":1}}`:     `"context" must be an object of strings, but it holds a number`,
		`{"topic":"A","time":"noon"}`:         `"time" is invalid: parsing time "noon"`,
		`{"topic":"A","time":1}`:              `"time" must be a time such as`,
		"{\"topic\":\"A\",\"text\":\"\xff\"}": `it is not UTF-8 in "text"`,
		`{"topic":"A","operation":"say","args":{"text":"\ud83d"}}`: `unpaired surrogate in "args.text"`,
		`{"topic":"A","text":"\udc00\ud800"}`:                      `unpaired surrogate in "text"`,
	} {
		var response api.ErrorBody
		code, text, _ := w.Do(t, "POST", "/v1/events", body)
		if err := json.Unmarshal([]byte(text), &response); err != nil || code != 400 || !strings.Contains(response.Error.Message, want) {
			t.Errorf("%s: got %d %s, want %s", body, code, text, want)
		}
	}

	for _, body := range []string{`{"topic":""}`, `{"TOPIC":"A","text":"\ud83d\ude00"}`, `{"topic":"B","topic":"A","data":[1,2]}`, `{"topic":"A","data":"YQ\n=="}`} {
		if code, text, _ := w.Do(t, "POST", "/v1/events", body); code != 200 {
			t.Errorf("%s: got %d %s", body, code, text)
		}
	}
	if _, text, _ := w.Do(t, "POST", "/v1/events/batch", `{"topic":"A","payloads":["YQ==","a b"]}`); !strings.Contains(text, "an array of base64 strings; for plain text") {
		t.Errorf("got %s", text)
	}
}

func TestAnEventMayHaveTheTimeOfARecording(t *testing.T) {
	w, _, _ := teamFixture(t)
	for value, want := range map[string]string{
		`"2026-01-31 12:00:00.5+00:00"`: "200",
		`"noon"`:                        "'time' is invalid",
		`7`:                             "'time' must be a time such as",
	} {
		if got := w.withToken(t, "root", `POST /v1/events {"time":`+value+`,"topic":"a.x"}`); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", value, got)
		}
	}
}
