package http_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
)

// changingGroup creates a topic after each call of View.
type changingGroup struct {
	*apitest.Group
	views int
}

func changeOnEveryView(c *floehttp.Config) {
	c.Cluster = &changingGroup{Group: c.Cluster.(*apitest.Group)}
}

func (g *changingGroup) View() *fsm.View {
	v := g.Group.View()
	g.views++
	g.Must(fsm.CreateTopic{Name: fmt.Sprintf("t%d", g.views)})
	return v
}

func TestStaleResponseMatchesIndexHeader(t *testing.T) {
	w := newFixture(t, changeOnEveryView)
	for range 5 {
		_, body, header := w.Do(t, "GET", "/v1/topics?stale=1", nil)
		want := fmt.Sprint(1 + strings.Count(body, `"name"`)) // index 1 is the cluster's Init command
		if header.Get("Floe-Index") != want {
			t.Errorf("%s at index %s, want index %s", body, header.Get("Floe-Index"), want)
		}
	}
}

// A stale read that passes the index from a change's response either reflects that change or fails.
func TestStaleReadWaitsForRequestedIndex(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newFixture(t)
		_, _, header := w.Do(t, "POST", "/v1/topics", map[string]any{"name": "a"})
		index, err := strconv.ParseUint(header.Get("Floe-Index"), 10, 64)
		if err != nil || index != w.group.View().Index {
			t.Fatalf("Floe-Index of a change = %q, want %d", header.Get("Floe-Index"), w.group.View().Index)
		}
		read := func(at string) (int, string, http.Header) {
			request := httptest.NewRequestWithContext(t.Context(), "GET", "/v1/topics?stale=1", nil)
			request.Header.Set("Floe-Index", at)
			request.Header.Set("Floe-Timeout", "300")
			recorder := httptest.NewRecorder()
			w.Handler.ServeHTTP(recorder, request)
			return recorder.Code, recorder.Body.String(), recorder.Header()
		}
		for _, at := range []uint64{0, index} {
			if status, body, _ := read(fmt.Sprint(at)); status != 200 || !strings.Contains(body, `"a"`) {
				t.Errorf("at index %d: %d %s", at, status, body)
			}
		}
		if status, body, _ := read(fmt.Sprint(index + 1)); status != 503 || !strings.Contains(body, `"timeout"`) || !strings.Contains(body, fmt.Sprintf("at index %d, but the request needs %d", index, index+1)) {
			t.Errorf("read at a future index = %d %s, want 503 timeout", status, body)
		}
		if status, body, _ := read("soon"); status != 400 || !strings.Contains(body, `"bad_request"`) {
			t.Errorf("read at a malformed index = %d %s, want 400", status, body)
		}
		done := make(chan string, 1)
		go func() {
			_, body, header := read(fmt.Sprint(index + 1))
			done <- header.Get("Floe-Index") + " " + body
		}()
		w.group.Must(fsm.CreateTopic{Name: "b"})
		if got := <-done; !strings.HasPrefix(got, fmt.Sprint(index+1)+" ") || !strings.Contains(got, `"b"`) {
			t.Errorf("read that waited for its index = %s, want topic b at that index", got)
		}
	})
}

func TestStaleReadCannotWaitBeyondTheRemovalOfItsToken(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.group.Must(tokenNamed("root", fsm.RoleCluster), tokenNamed("old", fsm.RoleRead))
		index := fmt.Sprint(w.group.View().Index + 2)
		later := time.AfterFunc(time.Second, func() { w.group.Must(fsm.DropToken{Name: "old"}, fsm.CreateTopic{Name: "secret"}) })
		defer later.Stop()
		if got := w.Send(t, "GET", "/v1/topics?stale=1", nil, "Floe-Index", index, "Authorization", "Bearer old"); got.Code != 401 {
			t.Errorf("%d %s, want 401", got.Code, got.Body)
		}
	})
}

// A node in no cluster authorizes every request, but the cluster that it joins may have tokens.
func TestStaleReadThatWaitsForTheFirstStateNeedsItsTokens(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := apitest.EmptyGroup()
		w := newFixture(t, func(c *floehttp.Config) { c.Cluster = g })
		joined := time.AfterFunc(time.Second, func() {
			g.Must(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion}, tokenNamed("root", fsm.RoleCluster))
		})
		defer joined.Stop()
		if got := w.Send(t, "GET", "/v1/topics?stale=1", nil, "Floe-Index", "2"); got.Code != 401 {
			t.Errorf("%d %s, want 401", got.Code, got.Body)
		}
	})
}

func TestEmptyReplicaIsNotReadAsAnEmptyCluster(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Cluster = apitest.EmptyGroup() })
	for _, path := range []string{"topics", "links", "subscribers", "graph", "export", "routes", "meids", "apps", "history",
		"watch", "tokens", "access", "policies", "clusters", "backup"} {
		w.run(t, []step{{"GET", "/v1/" + path + "?stale=1", nil, 503, "not_ready"}})
	}
	w.run(t, []step{{"GET", "/v1/backup", nil, 503, "not_ready"}})
	for _, path := range []string{"status", "members"} {
		if status, body, _ := w.Do(t, "GET", "/v1/"+path+"?stale=1", nil); status != 200 {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
}
