package http

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/http/api"
)

// lagging is a group and a node whose replica lacks the change missed, until a request waits for it.
type lagging struct {
	*fakecluster.Cluster
	stubNodes
	upToDate
	missed fsm.Op
	failed []fsm.Op // the changes that were logged without a proposal
}

func (l *lagging) ID() string                           { return "n1" }
func (l *lagging) Starting() bool                       { return l.missed != nil }
func (l *lagging) AwaitStart(ctx context.Context) error { return l.CatchUp(ctx) }

func (l *lagging) CatchUp(context.Context) (err error) {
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

type anyCluster struct{ Clusters }

func (anyCluster) Discover(_ context.Context, name string, addresses []string) (fsm.Peer, error) {
	return fsm.Peer{Name: name, ID: "other", Addresses: addresses}, nil
}

// laggingServer has the state of readerGroup, and the token "old" with the role cluster.
func laggingServer(t *testing.T, missed fsm.Op) (*Server, *lagging) {
	l := &lagging{Cluster: readerGroup(t).(*fakecluster.Cluster), missed: missed}
	if _, err := l.Commit(fsm.SetToken{Token: fsm.Token{Name: "old", Role: fsm.RoleCluster, Hash: fsm.HashToken("old")}}); err != nil {
		t.Fatal(err)
	}
	return New(Config{
		Group: l, Nodes: l, Clusters: anyCluster{},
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
		"addToken": `{"name":"new","role":"read"}`, "setGrant": `{"who":"anonymous"}`, "setAccessDefault": `{"default":"deny"}`,
		"revokeCertificate": `{"id":"` + strings.Repeat("0", 32) + `","who":"cert:c"}`,
	}[e.id]
	return func(r *http.Request) {
		q := url.Values{}
		for _, p := range e.params {
			if p.required {
				q.Set(p.name, cmp.Or(map[string]string{"action": "publish", "who": "anonymous"}[p.name], "1"))
			}
		}
		r.URL.RawQuery, r.Body, r.ContentLength = q.Encode(), io.NopCloser(strings.NewReader(cmp.Or(body, "{}"))), -1
	}
}

func TestLaggingNodeUsesTheLeaderOnlyWithCurrentTokens(t *testing.T) {
	withoutLeader := []string{"status", "members", "drain", "listSettings", "changeSetting", "join", "disconnect",
		"listClients", "countSubscribers", "traffic", "top", "listKeys", "getHandover", "checkRoutes",
		"subscribe", "traceMessages"}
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
