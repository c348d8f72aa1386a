package nbi_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/leftover"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/transport/nbi"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leftover.Options()...) }

// deadline limits waits that are expected to succeed.
const deadline = 20 * time.Second

// group is a fake cluster with helpers that change its state.
type group struct{ *fakecluster.Cluster }

func newGroup(t testing.TB) *group {
	g := &group{fakecluster.New(fsm.New(fsm.Config{}))}
	g.must(t, fsm.Init{ClusterID: "11111111-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion})
	return g
}

func (g *group) must(t testing.TB, ops ...fsm.Op) {
	t.Helper()
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
}

func (g *group) facts(t testing.TB, changes ...derive.Change) {
	t.Helper()
	g.must(t, fsm.ChangeFacts{Changes: changes})
}

// testServer is a running Server together with an HTTP client for it.
type testServer struct {
	t      testing.TB
	server *nbi.Server
	url    string
	client *http.Client
}

func serve(t testing.TB, config nbi.Config) *testServer {
	t.Helper()
	l := memnet.Listen(t)
	f := &testServer{t: t, server: nbi.New(config), url: "http://" + l.Addr().String() + "/ric/v1", client: &http.Client{Transport: &http.Transport{DialContext: memnet.For(t).DialContext}, Timeout: deadline}}
	ended := make(chan error, 1)
	go func() { ended <- f.server.Serve(l) }()
	t.Cleanup(func() {
		f.client.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), deadline)
		defer cancel()
		if err := f.server.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return f
}

type answer struct {
	code   int
	body   string
	header http.Header
}

func (f *testServer) do(method, path, body string, header ...string) answer {
	f.t.Helper()
	r, err := http.NewRequest(method, f.url+path, strings.NewReader(body))
	if err != nil {
		f.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	got, err := f.client.Do(r)
	if err != nil {
		f.t.Fatal(err)
	}
	defer got.Body.Close()
	var text bytes.Buffer
	if _, err := io.Copy(&text, got.Body); err != nil {
		f.t.Fatal(err)
	}
	return answer{got.StatusCode, text.String(), got.Header}
}

// want makes a call whose status must be code.
func (f *testServer) want(code int, method, path, body string) answer {
	f.t.Helper()
	a := f.do(method, path, body)
	if a.code != code {
		f.t.Fatalf("%s %s %s: %d %s, want %d", method, path, body, a.code, a.body, code)
	}
	return a
}

// wantTable checks that the state's routes equal the table in text.
func wantTable(t testing.TB, v *fsm.View, text string) {
	t.Helper()
	parsed := routing.Parse(text, routing.Options{})
	if err := parsed.Err(); err != nil {
		t.Fatal(err)
	}
	want, _, err := routing.State{}.Apply(parsed.Update)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want.AppendText(nil)), string(v.Routes.State().AppendText(nil))); d != "" {
		t.Fatalf("routes differ (-want +got):\n%s", d)
	}
}

func config(t testing.TB) derive.Config {
	t.Helper()
	text, err := os.ReadFile("testdata/config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	file, err := nbi.ParseFile(text)
	if err != nil {
		t.Fatal(err)
	}
	return file.Config
}

func setConfig(t testing.TB) derive.Change {
	c := config(t)
	return derive.Change{Kind: derive.SetConfig, Config: &c}
}

var eventually = poll.Until
