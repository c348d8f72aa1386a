package event

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
)

// hookedWriter calls a function before each write.
type hookedWriter struct {
	syncbuf.Buffer
	before func(text string)
}

func (w *hookedWriter) Write(b []byte) (int, error) {
	w.before(string(b))
	return w.Buffer.Write(b)
}

// recordAndStop runs floe sub --json, and interrupts it before it has read an event, but after calling subscribed.
func recordAndStop(t *testing.T, address, args string, subscribed func()) string {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out syncbuf.Buffer
	errs := &hookedWriter{before: func(text string) {
		if strings.HasPrefix(text, "subscribed") {
			subscribed()
			interrupt()
		}
	}}
	if code := clitest.Run(ctx, strings.Fields("sub --json --timeout 1m --addr "+address+" "+args), command.Process{Out: &out, Err: errs, Env: clitest.NoEnv}); code != 0 {
		t.Fatalf("exit %d: %s", code, errs.String())
	}
	return out.String()
}

func TestStoppedRecorderWritesWhatTheNodeHadAccepted(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "A", "--timeout", "1m")
	const events = 20
	for _, args := range []string{"A", "--match A >"} {
		got := recordAndStop(t, address, args, func() {
			expectRun(t, address, strings.Repeat(strings.Repeat("x", 300<<10)+"\n", events), "pub A --lines", 0)
		})
		if n := strings.Count(got, `"data"`); n != events || strings.Count(got, "\n") != events {
			t.Errorf("%s: recorded %d of %d events, ending in %s", args, n, events, got[max(0, len(got)-200):])
		}
	}
}

func TestStoppedRecorderMarksAGapIfTheNodeCannotStopTheStream(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/events/stop" {
			http.Error(w, "failed", http.StatusInternalServerError)
			return
		}
		fmt.Fprintln(w, `{"subscribed":true}`)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer node.Close()
	if got := recordAndStop(t, node.URL, "A", func() {}); !strings.HasPrefix(got, `{"gap":"stopped without`) {
		t.Errorf("recorded %s", got)
	}
}

func TestStoppedRecorderCountsWhatABrokenStreamLeftOut(t *testing.T) {
	stopped := make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			io.WriteString(w, `{"total":10}`)
			close(stopped)
			return
		}
		w.Header().Set("Floe-Stream", "key")
		fmt.Fprintln(w, `{"subscribed":true}`+"\n"+`{"missed":2,"event":{"topic":"A"}}`)
		w.(http.Flusher).Flush()
		<-stopped
	}))
	defer node.Close()
	if got := recordAndStop(t, node.URL, "A", func() {}); !strings.HasSuffix(got, `"missed":2}`+"\n"+`{"missed":7}`+"\n") {
		t.Errorf("recorded %s", got)
	}
}

func TestSubDecodesARecordingWithoutANode(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a node was contacted") }))
	defer server.Close()
	noNode := server.URL
	const recorded = `{"topic":"i","operation":"ping","data":"BgAAAAEB","encapsulation":true}
{"topic":"j.1","operation":"ping","data":"AAAA","via":"i"}
{"missed":3}
`
	const first, second = "i\tping\t0\t\tping()\n", "j.1\tping\t0\t\tping(n=3)\n"
	sub := "sub --recording - --interface i=I,j.*=J --slice " + sliceFile(t)
	for args, want := range map[string]string{"": first + second, " i": first, " --count 1": first, " --match j.>": second} {
		if got := expectRun(t, noNode, recorded, sub+args, 0); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
	got := expectRun(t, noNode, recorded, sub+" --json", 0, "missed 3 events")
	if !strings.HasSuffix(got, `"via":"i","args":{"n":3}}`+"\n"+`{"missed":3}`+"\n") {
		t.Errorf("got %s", got)
	}
	expectRun(t, noNode, recorded, sub+" nosuch", 1, `no event of topic "nosuch"`)
	expectRun(t, noNode, recorded, sub+" i nosuch", 0, `no event of topic "nosuch"`)
	expectRun(t, noNode, recorded, sub+" --match x.>", 0, "no event of the recording matches")
	expectRun(t, noNode, recorded+"{}", sub, 1, "line 4: the line has no event")
	expectRun(t, noNode, "", sub+" --match a..b", 2, "not a pattern")
	expectRun(t, noNode, "", "sub", 2, "not 0 arguments")
}
