package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// lagging is a group and a node whose replica lacks the change missed, until a request waits for it.
type lagging struct {
	*fakecluster.Cluster
	stubNodes
	catchUps        int
	keysChanged     bool
	missed          fsm.Op
	notReady, stuck error    // the results of Ready and of waiting
	failed          []fsm.Op // the changes that were logged without a proposal
}

func (l *lagging) ID() string   { return "n1" }
func (l *lagging) Ready() error { return l.notReady }

func (l *lagging) CatchUp(context.Context) (err error) {
	l.catchUps++
	if l.stuck != nil {
		return l.stuck
	}
	if l.missed != nil {
		_, err = l.Commit(l.missed)
		l.missed = nil
	}
	return err
}

func (l *lagging) Read(ctx context.Context) (*fsm.View, error) {
	err := l.CatchUp(ctx)
	return l.View(), err
}

func (l *lagging) RecordFailure(op fsm.Op, _ string, _ time.Time, _ error) {
	l.failed = append(l.failed, op)
}

// atLeader stands for the check of a call's authority by the leader, which has the change missed.
func (l *lagging) atLeader(ctx context.Context) error {
	if l.missed != nil || l.stuck != nil {
		if err := l.CatchUp(ctx); err != nil {
			return err
		}
	}
	return l.View().CheckAuthority(l.View().AuthorityIn(ctx))
}

func (l *lagging) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	if err := l.atLeader(ctx); err != nil {
		return fsm.Result{}, err
	}
	return l.Cluster.Propose(ctx, op, from)
}

func (l *lagging) ProposeEach(ctx context.Context, ops []fsm.Op, from string) ([]fsm.Result, []error) {
	result, err := l.Propose(ctx, ops[0], from)
	return []fsm.Result{result}, []error{err}
}

func (l *lagging) Leave(ctx context.Context, _ string) error       { return l.atLeader(ctx) }
func (l *lagging) Transfer(ctx context.Context, _, _ string) error { return l.atLeader(ctx) }
func (l *lagging) Remove(ctx context.Context, _ string, _ bool, _ string) error {
	return l.atLeader(ctx)
}

func (l *lagging) ChangeKeys(ctx context.Context, _ api.KeyChange) error {
	err := l.atLeader(ctx)
	l.keysChanged = err == nil
	return err
}

// laggingStanding is starting while the node lacks its change. The start ends when a request waits for it.
type laggingStanding struct{ *lagging }

func (l laggingStanding) Now() standing.Standing {
	if l.missed != nil {
		return standing.Standing{Phase: standing.Starting}
	}
	return standing.Standing{}
}

func (l laggingStanding) Changed() <-chan struct{} {
	_ = l.CatchUp(context.Background())
	return nil
}

type anyCluster struct{ apitest.RemoteCluster }

func (anyCluster) Discover(_ context.Context, name string, addresses []string) (fsm.Peer, error) {
	return fsm.Peer{Name: name, ID: "other", Addresses: addresses}, nil
}

// laggingServer has the state of readerGroup, and the token "old" with the role cluster.
func laggingServer(t *testing.T, missed fsm.Op) (*Server, *lagging) {
	l := &lagging{Cluster: readerGroup(t).(*fakecluster.Cluster), missed: missed}
	if _, err := l.Commit(fsm.SetToken{Token: fsm.Token{Name: "old", Role: fsm.RoleCluster, Hash: fsm.HashToken("old")}}); err != nil {
		t.Fatal(err)
	}
	return NewComplete(Config{
		Cluster: l, Nodes: l, Standing: laggingStanding{l}, Clusters: anyCluster{},
		Behind:         func(_ context.Context, index uint64) []string { return []string{"n2", fmt.Sprint(index)} },
		OldManager:     func(*derive.Facts, []string) (none OldManager, _ error) { return none, nil },
		ExportIceStorm: func(context.Context, *fsm.View, string, string) (none api.IceStormExport, _ error) { return none, nil },
	}), l
}

// validInput gives a request what its endpoint requires.
func validInput(t *testing.T, e endpoint) func(*http.Request) {
	const routes, listeners = "newrt|start\nnewrt|end\n", `{"addresses":["h:1"]}`
	source, _ := laggingServer(t, nil)
	body := map[string]string{
		"createTopic": `{"name":"b"}`, "createTopics": `{"names":["b"]}`, "link": `{"from":"a","to":"secret"}`,
		"changeLinks": `{"changes":[{"op":"link","from":"a","to":"secret"}]}`, "apply": `{"script":"create b","check":true}`,
		"applyFiles": `{"files":[{"name":"f","text":"create b"}]}`, "importIceStorm": `{"instance":"IceStorm"}`,
		"addCluster": `{"name":"east","addresses":["h:1"]}`, "setRelay": `{"on":true}`, "setStandby": `{"on":true}`,
		"loadRoutes": routes, "diffRoutes": routes, "addListeners": listeners, "removeListeners": listeners,
		"setMEIDs": `{"owner":"h:1","meids":["g"]}`, "deleteMEIDs": `{"meids":["g"]}`, "importRouteManager": `{"texts":["x"]}`,
		"setPolicy": `{"pattern":"a","durable":true}`, "revert": `{"to":1,"check":true}`, "remove": `{"id":"n2"}`,
		"restore": bodyFor(source, "root", "/v1/backup"), "changeKeys": `{"do":"use","id":"k"}`,
		"loadSlice":  `{"files":[{"name":"A.ice","text":"interface I { void f(); }"}]}`,
		"addGroup":   `{"topic":"a","name":"g"}`,
		"renewToken": `{"name":"root"}`,
		"addToken":   `{"name":"new","role":"read"}`, "setGrant": `{"who":"anonymous"}`, "setAccessDefault": `{"default":"deny"}`,
		"revokeCertificate": `{"id":"` + strings.Repeat("0", 32) + `","who":"cert:c"}`,
	}[strings.TrimSuffix(e.id, "Plan")]
	return func(r *http.Request) {
		q := url.Values{}
		for _, p := range e.params {
			if p.required {
				q.Set(p.name, cmp.Or(map[string]string{"action": "publish", "who": "anonymous"}[p.name], "1"))
			}
		}
		if e.id == "listValues" { // only the leader can say that a topic is missing
			q.Set("topic", "a")
		}
		r.URL.RawQuery, r.Body, r.ContentLength = q.Encode(), io.NopCloser(strings.NewReader(cmp.Or(body, "{}"))), -1
	}
}

func TestLaggingNodeUsesTheLeaderOnlyWithCurrentTokens(t *testing.T) {
	withoutLeader := []string{"status", "members", "drain", "listSettings", "changeSetting", "join", "disconnect",
		"listClients", "countSubscribers", "traffic", "top", "listKeys", "getHandover", "checkRoutes",
		"subscribe", "listValues", "stopStream", "traceMessages"}
	virtual.Test(t, func(t *testing.T) {
		for _, e := range allEndpoints() {
			if strings.HasPrefix(e.pattern, "GET /debug/") {
				continue
			}
			s, l := laggingServer(t, fsm.DropToken{Name: "old"})
			before := l.View().Index
			code := statusOf(s.Handler(), e.pattern, "old", validInput(t, e))
			if e.role == public || slices.Contains(withoutLeader, e.id) {
				if l.missed == nil && e.id != "status" && e.id != "members" { // these two read if the node is ready
					t.Errorf("%s waited for the leader", e.pattern)
				}
			} else if code != http.StatusUnauthorized || l.View().Index != before+1 {
				t.Errorf("%s: %d after %d changes, want 401 after the token's removal alone", e.pattern, code, l.View().Index-before)
			}
		}
	})
}

func TestChangeThatIsRefusedAfterCatchingUpIsLogged(t *testing.T) {
	for secret, want := range map[string]int{"old": 1, "root": 0} {
		s, l := laggingServer(t, fsm.DropToken{Name: "old"})
		if statusOf(s.Handler(), "DELETE /v1/topics?name=a", secret); len(l.failed) != want {
			t.Errorf("%s: logged %v, want %d failures", secret, l.failed, want)
		}
	}
}

func TestReadOnALaggingNodeUsesTheCurrentGrant(t *testing.T) {
	s, _ := laggingServer(t, fsm.SetGrant{Grant: access.Grant{Who: "token:team", Subscribe: []string{"secret"}}})
	if got := bodyFor(s, "team", "/v1/topics"); strings.Contains(got, `"a"`) || !strings.Contains(got, `"secret"`) {
		t.Errorf("topics: %s, want only secret", got)
	}
}

func TestStartingNodeWaitsBeforeItDecidesOnAToken(t *testing.T) {
	for _, test := range []struct {
		request, secret string
		stuck           error
		want            int
	}{
		{"GET /v1/topics?stale=1", "new", nil, 200},
		{"GET /v1/topics?stale=1", "wrong", nil, 401},
		{"GET /v1/topics?stale=1", "new", errorf(api.NotReady, "starting"), 503},
		{"GET /v1/topics?stale=1", "old", errorf(api.NotReady, "starting"), 503},
		{"GET /v1/status?stale=1", "old", errorf(api.NotReady, "starting"), 200},
		{"POST /v1/events", "old", errorf(api.NotReady, "starting"), 503},
	} {
		s, l := laggingServer(t, fsm.SetToken{Token: fsm.Token{Name: "new", Role: fsm.RoleRead, Hash: fsm.HashToken("new")}})
		l.stuck = test.stuck
		briefly := func(r *http.Request) { r.Header.Set(timeoutHeader, "20") }
		if got := statusOf(s.Handler(), test.request, test.secret, briefly); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
}

func TestOnlyChangesOfMembersAndAccessPassAPendingImport(t *testing.T) {
	for _, phase := range []standing.Phase{standing.Starting, standing.Outside} {
		_, group := laggingServer(t, nil)
		importing := true
		s := NewComplete(Config{Cluster: group.Cluster, Standing: standing.Fixed{Phase: phase}, Importing: func() bool { return importing }})
		for _, e := range allEndpoints() {
			if e.id != "createTopic" && e.id != "apply" && e.id != "applyFiles" && e.id != "addToken" {
				continue
			}
			input := validInput(t, e)
			status := func() int {
				return statusOf(s.Handler(), e.pattern, "old", func(r *http.Request) {
					input(r)
					if importing && e.id != "addToken" {
						r.Header.Set(timeoutHeader, "20")
					}
				})
			}
			importing = true
			if got, held := status(), e.id != "addToken" || phase == standing.Outside; held != (got == http.StatusServiceUnavailable) {
				t.Errorf("%s in the phase %s: %d", e.pattern, phase, got)
			}
			importing = false
			if got := status(); phase == standing.Starting && got == http.StatusServiceUnavailable {
				t.Errorf("%s without an import: %d", e.pattern, got)
			}
		}
	}
}

func TestStartingNodeServesNoStaleReadToATokenThatWasRemovedWhileItWasDown(t *testing.T) {
	s, _ := laggingServer(t, fsm.DropToken{Name: "old"})
	if got := statusOf(s.Handler(), "GET /v1/backup?stale=1", "old"); got != http.StatusUnauthorized {
		t.Errorf("status = %d, want 401", got)
	}
}

func TestRunningNodeHoldsNoEventWithoutALeader(t *testing.T) {
	s, l := laggingServer(t, nil)
	l.stuck = errorf(api.NoQuorum, "no leader")
	if got := statusOf(s.Handler(), "POST /v1/events", "old"); got != http.StatusBadRequest {
		t.Errorf("an empty event: %d, want the handler's 400", got)
	}
}

func TestChangeFailsIfTheNodeCannotCatchUp(t *testing.T) {
	for _, e := range allEndpoints() {
		if slices.Contains([]string{"createTopic", "createTopics", "changeKeys"}, e.id) {
			s, l := laggingServer(t, nil)
			before := l.View().Index
			if got := statusOf(s.Handler(), e.pattern, "old", validInput(t, e)); got != 200 || l.View().Index == before && !l.keysChanged {
				t.Errorf("%s: %d, or no change", e.pattern, got)
			}
			s, l = laggingServer(t, nil)
			l.stuck = errorf(api.NoQuorum, "no leader")
			if got := statusOf(s.Handler(), e.pattern, "old", validInput(t, e)); got != 503 || l.View().Index != before || l.keysChanged {
				t.Errorf("%s without a leader: %d after %d changes", e.pattern, got, l.View().Index-before)
			}
		}
	}
}

// A handler may make several changes, and read afterwards.
func TestRequestOutlastsTheAccessThatItsOwnChangeRemoves(t *testing.T) {
	s, l := laggingServer(t, nil)
	info := &requestInfo{control: s.router.access, endpoint: &endpoint{role: fsm.RoleCluster}, request: httptest.NewRequest("POST", "/", nil)}
	info.request.Header.Set("Authorization", "Bearer old")
	info.session = info.control.identify(info.request)
	ctx := context.WithValue(t.Context(), requestInfoKey{}, info)
	for _, op := range []fsm.Op{fsm.DropToken{Name: "old"}, fsm.CreateTopic{Name: "b"}} {
		if _, err := s.router.replica.Propose(ctx, op, "test"); err != nil {
			t.Fatalf("%T: %v", op, err)
		}
	}
	if v, err := s.router.replica.Read(ctx); err != nil || v.Index != l.View().Index {
		t.Errorf("Read: %v", err)
	}
}

func TestAuthenticatedChangeNeedsNoRead(t *testing.T) {
	s, l := laggingServer(t, nil)
	if code := statusOf(s.Handler(), "DELETE /v1/topics?name=a", "old"); code != 200 || l.catchUps != 0 {
		t.Errorf("%d after %d reads", code, l.catchUps)
	}
}

func TestChangeSucceedsAfterAMissedWithdrawalOfAnotherToken(t *testing.T) {
	s, l := laggingServer(t, fsm.DropToken{Name: "old"})
	if code := statusOf(s.Handler(), "DELETE /v1/topics?name=a", "root"); code != 200 || l.View().Graph.ID("a") != 0 {
		t.Errorf("got %d", code)
	}
}

func TestOnlyAWithdrawalNamesTheNodesThatAreBehind(t *testing.T) {
	for path, named := range map[string]bool{"/v1/tokens?name=old": true, "/v1/topics?name=a": false} {
		s, l := laggingServer(t, nil)
		r, w := httptest.NewRequest("DELETE", path, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer root")
		s.Handler().ServeHTTP(w, r)
		want := ""
		if named {
			want = fmt.Sprint("n2,", l.View().Index)
		}
		if got := w.Header().Get(behindHeader); w.Code != 200 || got != want {
			t.Errorf("%s: %d with %q, want %q", path, w.Code, got, want)
		}
	}
}

func TestNodeWithoutALeaderSendsAnUnknownTokenElsewhere(t *testing.T) {
	for _, c := range []struct {
		secret    string
		notReady  error
		elsewhere bool
	}{{"new", errors.New("no leader"), true}, {"new", nil, false}, {"team", errors.New("no leader"), false}} {
		s, l := laggingServer(t, nil)
		l.notReady = c.notReady
		if body := bodyFor(s, c.secret, "/v1/tokens"); !strings.Contains(body, `"error"`) || strings.Contains(body, "elsewhere") != c.elsewhere {
			t.Errorf("%+v: %s", c, body)
		}
	}
}
