package http_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// blanks are as many as are read, and take no memory.
type blanks struct{}

func (blanks) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = ' '
	}
	return len(b), nil
}

// Bodies over the limit of their call are refused, counted, and told of.
func TestBodiesOverTheLimit(t *testing.T) {
	needs.Time(t)
	var out bytes.Buffer
	w := newWorld(t, func(c *floehttp.Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &out}) })
	for i, c := range []struct {
		path  string
		limit int64 // MiB
	}{{"/v1/topics", 1}, {"/v1/apply", 32}, {"/v1/routes", 128}} {
		recorder := httptest.NewRecorder()
		w.calls.ServeHTTP(recorder, patientRequest(t, "POST", c.path, io.LimitReader(blanks{}, c.limit<<20+1)))
		if text := recorder.Body.String(); recorder.Code != 413 || !strings.Contains(text, fmt.Sprintf("the limit of %d bytes", c.limit<<20)) {
			t.Errorf("%s: %d %s", c.path, recorder.Code, text)
		}
		if got := w.server.Stats().Errors[api.TooLarge]; got != uint64(i+1) {
			t.Errorf("%s: %d calls counted, want %d", c.path, got, i+1)
		}
	}
	if !strings.Contains(out.String(), "call refused, it is over a limit") {
		t.Errorf("no line tells of them: %s", out.String())
	}
}

// A body without a field that its call needs is refused, and nothing is changed; the answer names the field.
func TestMissingFieldsAreNamed(t *testing.T) {
	w := newWorld(t)
	w.upgrade()
	for _, c := range []struct{ call, body, want string }{
		{"POST /v1/routes/relay", `{}`, `the field \"on\" is missing`},
		{"POST /v1/routes/relay", `{"mtype":1000}`, `the field \"on\" is missing`},
		{"POST /v1/remove", `{}`, `the field \"id\" is missing`},
		{"POST /v1/remove", `{"id":""}`, `the field \"id\" names no node`},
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
		code, body, _ := w.do(t, method, path, c.body)
		if code != http.StatusBadRequest || kind(body) != api.BadRequest || !strings.Contains(body, c.want) {
			t.Errorf("%s %s: %d %s, want %s", c.call, c.body, code, body, c.want)
		}
		if w.group.View().Index != before || len(w.nodes.asked) > 0 {
			t.Errorf("%s %s changed something", c.call, c.body)
		}
	}
}

// A request whose header has no end is answered, closed and counted as bad input.
func TestHeadersAreBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := floehttp.New(floehttp.Config{Group: newGroup(), Nodes: &nodes{}})
		l := memnet.Listen(t)
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		c := memnet.Dial(t, l.Addr().String())
		defer c.Close()
		if err := c.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: x\r\nX-Large: "+strings.Repeat("x", 70<<10)); err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, 12)
		if _, err := io.ReadFull(c, answer); err != nil || string(answer) != "HTTP/1.1 431" {
			t.Errorf("answered %q, %v", answer, err)
		}
		_ = c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for got := s.Stats(); (got.Connections > 0 || got.BadInput == 0) && ctx.Err() == nil; got = s.Stats() { // the end of a connection is counted a moment after it
			<-tick.C
		}
		if got := s.Stats(); got.BadInput != 1 || got.Connections != 0 {
			t.Errorf("%+v", got)
		}
	})
}

func TestJoinTokensEnd(t *testing.T) {
	w := newWorld(t)
	w.upgrade()
	for hours, want := range map[int]int{720: http.StatusOK, 721: http.StatusBadRequest} {
		code, body, _ := w.do(t, "POST", "/v1/tokens", map[string]any{"name": fmt.Sprint("t", hours), "join": true, "ttl_seconds": hours * 3600})
		if code != want {
			t.Errorf("%d h: %d %s", hours, code, body)
		}
	}
}
