package http_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/topics"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/native"
)

// chain serves n topics that are linked in a chain and known to the hub.
func chain(n int) http.Handler {
	g := apitest.NewGroup()
	hub := delivery.New(delivery.Config{Cluster: g})
	for i := range n {
		name := fmt.Sprint("t", i)
		g.Must(fsm.CreateTopic{Name: name}, fsm.Link{From: name, To: fmt.Sprint("t", max(0, i-1))})
		hub.Topic(name)
	}
	events := nativePublisher{native: native.New(native.Config{Cluster: g, Hub: hub})}
	return fakenode.NewServer(floehttp.Config{Cluster: g, Nodes: &nodes{}, Figures: hub, Events: events}).Handler()
}

// nativePublisher publishes as a node does. It cannot subscribe.
type nativePublisher struct {
	floehttp.Events
	native *native.Native
}

func (p nativePublisher) Publish(ctx context.Context, e api.Publish) error {
	return p.native.Publish(ctx, e.Topic, native.Message{Data: e.Data})
}

// singleItemCalls are requests as "STATUS METHOD PATH [BODY]". Each row leaves the graph as it was.
var singleItemCalls = []struct {
	name     string
	requests []string
}{
	{"topic", []string{"200 GET /v1/topics?name=t5"}},
	{"missing", []string{"404 GET /v1/topics?name=nosuch"}},
	{"publish-missing", []string{`404 POST /v1/events {"topic":"nosuch"}`}},
	{"page", []string{"200 GET /v1/topics?limit=10&after=t8"}},
	{"links", []string{"200 GET /v1/links?topic=t5"}},
	{"subscribers", []string{"200 GET /v1/subscribers?topic=t5"}},
	{"trace", []string{"200 GET /v1/trace/topic?topic=t5"}},
	{"create+destroy", []string{`200 POST /v1/topics {"name":"x"}`, "200 DELETE /v1/topics?name=x"}},
	{"link+unlink", []string{`200 POST /v1/links {"from":"t5","to":"t9"}`, "200 DELETE /v1/links?from=t5&to=t9"}},
}

func serveAll(t testing.TB, h http.Handler, requests []string) {
	for _, request := range requests {
		f, w := append(strings.Fields(request), ""), httptest.NewRecorder()
		if h.ServeHTTP(w, httptest.NewRequest(f[1], f[2], strings.NewReader(f[3]))); fmt.Sprint(w.Code) != f[0] {
			t.Fatalf("%s: %d %s", request, w.Code, w.Body)
		}
	}
}

func TestSingleItemCallsDoNotCopyTheGraph(t *testing.T) {
	small, large := chain(100), chain(2000)
	for _, c := range singleItemCalls {
		allocated := func(h http.Handler) uint64 {
			least := ^uint64(0)
			for range 10 {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				serveAll(t, h, c.requests)
				runtime.ReadMemStats(&after)
				least = min(least, after.TotalAlloc-before.TotalAlloc)
			}
			return least
		}
		if few, many := allocated(small), allocated(large); many > 3*few {
			t.Errorf("%s: %d bytes with 100 topics, %d with 2000", c.name, few, many)
		}
	}
}

func BenchmarkSingleItemCalls(b *testing.B) {
	for _, n := range []int{10_000, topics.MaxTopics} {
		h := chain(n - 1) // leaves capacity for the topic that the benchmark creates
		for _, c := range singleItemCalls {
			b.Run(fmt.Sprintf("%s/topics=%d", c.name, n), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					serveAll(b, h, c.requests)
				}
			})
		}
	}
}
