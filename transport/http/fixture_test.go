package http_test

import (
	"cmp"
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/typed"
)

func init() { floehttp.NewComplete = fakenode.NewServer }

// nodes is a single-node cluster that records membership requests.
type nodes struct {
	ready error
	asked []string
	fail  error
}

func (n *nodes) ID() string { return "n1" }
func (n *nodes) Members(context.Context) []api.Member {
	return []api.Member{{ID: "n1", Address: "127.0.0.1:7400", Role: "leader", Voter: true}}
}
func (n *nodes) Status(ctx context.Context) api.Status {
	return api.Status{Node: "n1", Members: n.Members(ctx), Problems: []string{}}
}
func (n *nodes) Ready() error              { return n.ready }
func (n *nodes) ContactAge() time.Duration { return 1500 * time.Millisecond }
func (n *nodes) note(s string) error {
	n.asked = append(n.asked, s)
	return n.fail
}
func (n *nodes) Keys(context.Context) api.Keys { return api.Keys{} }

func (n *nodes) ChangeKeys(context.Context, api.KeyChange) error { return nil }

func (n *nodes) Join(_ context.Context, a []string, _, _ string) error {
	return n.note("join " + strings.Join(a, ","))
}
func (n *nodes) Leave(_ context.Context, _ string) error { return n.note("leave") }
func (n *nodes) Remove(_ context.Context, id string, force bool, _ string) error {
	return n.note("remove " + id + map[bool]string{true: " force"}[force])
}
func (n *nodes) Transfer(_ context.Context, id, _ string) error {
	return n.note("transfer " + id)
}
func (n *nodes) Drain(_ context.Context, undo bool, _ string) error {
	return n.note("drain" + map[bool]string{true: " undo"}[undo])
}

// idleFigures are the JSON fields of a receiver that has not been offered an event.
const idleFigures = `,"state":"idle","offered":0,"delivered":0,"dropped":{},"queued":0,"queued_bytes":0,"oldest_seconds":0`

// fixture is a server with its fakes.
type fixture struct {
	apitest.Client
	group     *apitest.Group
	nodes     *nodes
	server    *floehttp.Server
	converter *typed.Converter
}

func newFixture(t *testing.T, change ...func(*floehttp.Config)) *fixture {
	t.Helper()
	w := &fixture{group: apitest.NewGroup(), nodes: &nodes{}}
	config := floehttp.Config{Cluster: w.group, Nodes: w.nodes}
	for _, f := range change {
		f(&config)
	}
	w.converter = typed.New(config.Cluster.View, hclog.NewNullLogger())
	config.Converter = w.converter
	w.server = fakenode.NewServer(config)
	w.Handler = w.server.Handler()
	return w
}

// stream returns what a GET request receives within a time.
func (w *fixture) stream(t *testing.T, path string, within time.Duration) string {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	response := httptest.NewRecorder()
	w.Handler.ServeHTTP(response, httptest.NewRequestWithContext(ctx, "GET", path, nil))
	return response.Body.String()
}

// step is a request and its expected response.
type step struct {
	method, path string
	body         any
	status       int
	want         string // the body, or the error kind
}

// run sends the requests in order and checks their responses.
func (w *fixture) run(t *testing.T, steps []step) {
	t.Helper()
	for _, s := range steps {
		status, body, _ := w.Do(t, s.method, s.path, s.body)
		if status != s.status || cmp.Or(string(apitest.Kind(body)), body) != s.want {
			t.Errorf("%s %s = %d %s, want %d %s", s.method, s.path, status, body, s.status, s.want)
		}
	}
}

// listen serves s on the test's in-memory network. stop shuts it down and waits until its connections are counted.
func listen(t *testing.T, s *floehttp.Server) (address string, stop func()) {
	l := memnet.Listen(t)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	return l.Addr().String(), func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := errors.Join(s.Shutdown(ctx), <-served); err != nil {
			t.Error(err)
		}
		virtual.Wait()
	}
}
