package http_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// group adds conveniences to the fake cluster.
type group struct{ *fakecluster.Cluster }

// emptyGroup returns the state of a node that is in no cluster.
func emptyGroup() *group { return &group{fakecluster.New(fsm.New(fsm.Config{}))} }

func newGroup() *group {
	g := emptyGroup()
	g.must(fsm.Init{ClusterID: "11111111-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion})
	return g
}

// must commits ops, and panics if one fails.
func (g *group) must(ops ...fsm.Op) {
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			panic(err)
		}
	}
}

// interleave commits op just before the next proposal, like a concurrent client.
func (g *group) interleave(op fsm.Op) {
	g.Intercept(func(fsm.Op) error {
		g.Intercept(nil)
		g.must(op)
		return nil
	})
}

// failAfterNext lets the next proposal succeed, and fails all later requests with err.
func (g *group) failAfterNext(err error) {
	g.Intercept(func(fsm.Op) error {
		g.Fail(err)
		return nil
	})
}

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

// remoteCluster is another cluster, "east", that has every topic but "missing".
type remoteCluster struct{}

func (remoteCluster) Discover(_ context.Context, name string, addresses []string) (fsm.Peer, error) {
	return fsm.Peer{Name: name, ID: "22222222-0000-0000-0000-000000000000", Addresses: addresses}, nil
}

func (remoteCluster) Topic(_ context.Context, cluster, topic string) (topics.Remote, error) {
	if cluster != "east" {
		return topics.Remote{}, &fsm.Refusal{Kind: fsm.ErrNoCluster, Name: cluster}
	}
	if topic == "missing" {
		return topics.Remote{}, &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	return topics.Remote{Identity: topics.Identity{Name: "topic." + topic, Category: cluster}, Cluster: "22222222-0000-0000-0000-000000000000", Topic: 7}, nil
}

// fixture is a server with its fakes.
type fixture struct {
	group  *group
	nodes  *nodes
	server *floehttp.Server
	calls  http.Handler
}

func newFixture(t *testing.T, change ...func(*floehttp.Config)) *fixture {
	t.Helper()
	w := &fixture{group: newGroup(), nodes: &nodes{}}
	config := floehttp.Config{Group: w.group, Nodes: w.nodes, Clusters: remoteCluster{}}
	for _, f := range change {
		f(&config)
	}
	w.server = floehttp.New(config)
	w.calls = w.server.Handler()
	return w
}

// slowRequest returns a request with a timeout that a busy machine does not reach.
func slowRequest(t *testing.T, method, path string, body io.Reader) *http.Request {
	r := httptest.NewRequestWithContext(t.Context(), method, path, body)
	r.Header.Set("Floe-Timeout", "120000")
	return r
}

// do sends a request and returns the status, body and header. A string body is sent verbatim, any other as JSON.
func (w *fixture) do(t *testing.T, method, path string, body any) (int, string, http.Header) {
	t.Helper()
	var in io.Reader
	switch b := body.(type) {
	case nil:
	case string:
		in = strings.NewReader(b)
	default:
		raw, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		in = strings.NewReader(string(raw))
	}
	recorder := httptest.NewRecorder()
	w.calls.ServeHTTP(recorder, slowRequest(t, method, path, in))
	return recorder.Code, strings.TrimSpace(recorder.Body.String()), recorder.Header()
}

// stream returns what a GET request receives within a time.
func (w *fixture) stream(t *testing.T, path string, within time.Duration) string {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	response := httptest.NewRecorder()
	w.calls.ServeHTTP(response, httptest.NewRequestWithContext(ctx, "GET", path, nil))
	return response.Body.String()
}

// kind returns the error kind in a response body, or "" if there is none.
func kind(body string) api.Kind {
	var e api.ErrorBody
	if json.Unmarshal([]byte(body), &e) != nil || e.Error == nil {
		return ""
	}
	return e.Error.Kind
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
		status, body, _ := w.do(t, s.method, s.path, s.body)
		if status != s.status || cmp.Or(string(kind(body)), body) != s.want {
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
