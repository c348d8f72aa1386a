package client_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
)

const tracedEvent = `{"event":{"topic":"A"}}` + "\n"

// traceEndings are the ways in which a node fails during a trace, and the errors if no node takes over.
var traceEndings = map[string]struct {
	text string
	kind api.Kind
	want string
}{
	"between lines": {"", api.Unreachable, "the connection to node n7 was lost, and the trace with it: the trace at "},
	"within a line": {`{"event":{"top`, api.Unreachable, "the connection to node n7 was lost, and the trace with it"},
	"by a shutdown": {`{"error":{"kind":"not_ready","message":"stopping"}}` + "\n", api.NotReady, "stopping"},
}

// serveOneTrace serves a trace with one event, which breaks off after 5 s with the given text. It then refuses traces.
func serveOneTrace(t *testing.T, ending string) (address string) {
	var served atomic.Bool
	return serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if served.Swap(true) {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		fmt.Fprint(w, `{"tracing":"n7"}`+"\n{}\n"+tracedEvent) // a heartbeat does not count
		w.(http.Flusher).Flush()
		time.Sleep(5 * time.Second)
		fmt.Fprint(w, ending)
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
}

func TestTraceResumesWithItsRemainingCountAndTime(t *testing.T) {
	for name, ending := range traceEndings {
		memnet.Run(t, name, func(t *testing.T) {
			var query atomic.Value
			next := serve(t, func(w http.ResponseWriter, r *http.Request) {
				query.Store(r.URL.RawQuery)
				fmt.Fprint(w, `{"tracing":"n8"}`+"\n"+tracedEvent)
			})
			trace, err := newClient(t, 0, serveOneTrace(t, ending.text), next).TraceEvents(t.Context(), "A", 2, time.Minute)
			mustSucceed(t, err)
			defer trace.Close()
			var lines [4]api.TraceLine
			for i := range lines {
				lines[i], err = trace.Next()
				mustSucceed(t, err)
			}
			if lines[0].Event == nil || !strings.HasSuffix(lines[1].Gap, "resumed on node n8") || lines[2].Event == nil || lines[3].Ended != "count" {
				t.Errorf("got %+v, want an event, a gap, an event and the end", lines)
			}
			if got, want := query.Load(), "count=1&for=54.9s&topic=A"; got != want || fmt.Sprint(trace.Coverage.Traced) != "[n8]" {
				t.Errorf("the query was %q, want %q; the coverage is %v", got, want, trace.Coverage)
			}
		})
	}
}

func TestTraceResumesAtTheNodeAfterItsOwnWithAPause(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		endsAtOnce := func(node string) string { return serve(t, respond(200, api.TraceLine{Tracing: node})) }
		trace, err := newClient(t, 0, endsAtOnce("n1"), endsAtOnce("n2")).TraceMessages(t.Context(), api.MessageFilter{}, 1, time.Minute)
		mustSucceed(t, err)
		defer trace.Close()
		for _, want := range []string{"n2", "n1"} {
			began := time.Now()
			_, err := trace.Next()
			if err != nil || trace.Node != want || time.Since(began) == 0 {
				t.Errorf("resumed on %s after %v with the error %v, want %s after a pause", trace.Node, time.Since(began), err, want)
			}
		}
	})
}

func TestTraceFailsIfNoNodeTakesOver(t *testing.T) {
	for name, ending := range traceEndings {
		memnet.Run(t, name, func(t *testing.T) {
			trace, err := newClient(t, 0, serveOneTrace(t, ending.text)).TraceEvents(t.Context(), "A", 2, time.Minute)
			mustSucceed(t, err)
			defer trace.Close()
			_, err = trace.Next()
			mustSucceed(t, err)
			_, err = trace.Next()
			wantKind(t, err, ending.kind, ending.want)
			wantKind(t, err, ending.kind, "; cannot resume: can't reach floe at ")
		})
	}
}

func TestTraceDoesNotResumeAfterItsTimeOrClose(t *testing.T) {
	for name, wait := range map[string]time.Duration{"time is up": time.Second, "closed": time.Minute} {
		memnet.Run(t, name, func(t *testing.T) {
			next := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the trace was resumed") })
			trace, err := newClient(t, 0, serveOneTrace(t, ""), next).TraceEvents(t.Context(), "A", 2, wait)
			mustSucceed(t, err)
			defer trace.Close()
			_, err = trace.Next()
			mustSucceed(t, err)
			if name == "closed" {
				trace.Close()
			}
			_, err = trace.Next()
			wantKind(t, err, api.Unreachable, "the connection to node n7 was lost")
			time.Sleep(5 * time.Second) // until the handler returns
		})
	}
}
