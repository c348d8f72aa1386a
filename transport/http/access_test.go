package http

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
	"floe/transport/internal/auth"
	"floe/transport/standing"
)

// readOnlyGroup returns a group with the given tokens that fails every proposal and linearizable read.
func readOnlyGroup(tokens ...fsm.Token) Cluster {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	g.View().Tokens = tokens
	g.Fail(errorf(api.NotReady, "read-only test group"))
	return g
}

// stubNodes implements Nodes with methods that do nothing.
type stubNodes struct{ Nodes }

func (stubNodes) ID() string                                           { return "n1" }
func (stubNodes) Members(context.Context) []api.Member                 { return nil }
func (stubNodes) Status(context.Context) api.Status                    { return api.Status{} }
func (stubNodes) Ready() error                                         { return nil }
func (stubNodes) ContactAge() time.Duration                            { return 0 }
func (stubNodes) Join(context.Context, []string, string, string) error { return nil }
func (stubNodes) Leave(context.Context, string) error                  { return nil }
func (stubNodes) Remove(context.Context, string, bool, string) error   { return nil }
func (stubNodes) Transfer(context.Context, string, string) error       { return nil }
func (stubNodes) Drain(context.Context, bool, string) error            { return nil }

func (stubNodes) Keys(context.Context) api.Keys                   { return api.Keys{} }
func (stubNodes) ChangeKeys(context.Context, api.KeyChange) error { return nil }

// anonymousContext returns the context of a request that has neither a name nor a grant, and has made a change.
func anonymousContext(t *testing.T) context.Context {
	info := &requestInfo{endpoint: new(endpoint)}
	info.passed.Store(new(auth.Decision))
	info.changed.Store(true)
	return context.WithValue(t.Context(), requestInfoKey{}, info)
}

// allEndpoints returns the endpoint table.
func allEndpoints() []endpoint { return NewComplete(Config{}).router.endpoints }

func TestEveryEndpointHasRoleIDAndSummary(t *testing.T) {
	ids := map[string]bool{"": true}
	for _, e := range allEndpoints() {
		if e.role != public && !e.role.Includes(fsm.RoleRead) || e.role == public && strings.Contains(e.pattern, " /v1/") {
			t.Errorf("%s has role %q", e.pattern, e.role)
		}
		if ids[e.id] || e.summary == "" {
			t.Errorf("%s needs a unique id and a summary", e.pattern)
		}
		ids[e.id] = true
	}
	s := NewComplete(Config{Cluster: readOnlyGroup()})
	if code := statusOf(s.router.serving(&endpoint{handler: raw(healthz, textType)}), "GET /v1/new", ""); code != http.StatusUnauthorized {
		t.Errorf("status of an endpoint without a role = %d, want 401", code)
	}
}

// authenticatedHandler returns a handler whose cluster has a token for each role, an expired token and a join token.
func authenticatedHandler(config Config) http.Handler {
	var tokens []fsm.Token
	add := func(name string, role fsm.Role, ends int64) {
		tokens = append(tokens, fsm.Token{Name: name, Role: role, Hash: fsm.HashToken("secret of " + name), Ends: ends})
	}
	for _, role := range []fsm.Role{fsm.RoleRead, fsm.RolePublish, fsm.RoleOperate, fsm.RoleCluster} {
		add(string(role), role, 0)
	}
	add("old", fsm.RoleCluster, 1)
	add("join", "", time.Now().Add(time.Hour).UnixNano())
	config.Cluster, config.Nodes = readOnlyGroup(tokens...), stubNodes{}
	return NewComplete(config).Handler()
}

func statusOf(h http.Handler, pattern, secret string, with ...func(*http.Request)) int {
	method, path, _ := strings.Cut(pattern, " ")
	if strings.HasPrefix(path, "/debug/pprof/") {
		path += "?seconds=0" // rejected after access control, so that no profile starts
	}
	r := httptest.NewRequest(method, path, strings.NewReader("{}"))
	if secret != "" {
		r.Header.Set("Authorization", "Bearer "+secret)
	}
	for _, f := range with {
		f(r)
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r.WithContext(ctx))
	return w.Code
}

// Every endpoint is called with each role, and with missing, wrong, expired and join tokens.
func TestEveryEndpointEnforcesItsRole(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		h := authenticatedHandler(Config{})
		cells := 0
		for _, e := range allEndpoints() {
			p := e.pattern
			need := e.role
			for name, have := range map[string]fsm.Role{"read": fsm.RoleRead, "publish": fsm.RolePublish, "operate": fsm.RoleOperate, "cluster": fsm.RoleCluster} {
				code := statusOf(h, p, "secret of "+name)
				if refused := code == http.StatusForbidden; refused == (need == public || have.Includes(need)) || code == http.StatusUnauthorized {
					t.Errorf("%s as %s: %d", p, name, code)
				}
				cells++
			}
			for _, secret := range []string{"", "wrong", "secret of old", "secret of join", "secret of cluster2"} {
				checksToken := need != public || e.id == "metrics" && secret != ""
				if code := statusOf(h, p, secret); (code == http.StatusUnauthorized) != checksToken {
					t.Errorf("%s with %q: %d", p, secret, code)
				}
				cells++
			}
		}
		t.Logf("%d combinations", cells)
	})
}

func TestAuthenticationIsOffWithoutTokensOrTLS(t *testing.T) {
	g := readOnlyGroup(fsm.Token{Name: "join", Hash: fsm.HashToken("x"), Ends: 1})
	open := NewComplete(Config{Cluster: g, Nodes: stubNodes{}}).Handler()
	overTLS := NewComplete(Config{Cluster: g, Nodes: stubNodes{}, TLS: &tls.Config{}}).Handler()
	for _, e := range allEndpoints() {
		p := e.pattern
		if code := statusOf(open, p, ""); code == http.StatusUnauthorized || code == http.StatusForbidden {
			t.Errorf("%s without TLS: status = %d, want no 401 or 403", p, code)
		}
		if code := statusOf(overTLS, p, ""); (code == http.StatusUnauthorized) != (e.role != public) {
			t.Errorf("%s over TLS: %d", p, code)
		}
	}
}

// A verified certificate grants the role in its URI. A node's certificate grants every role.
func TestCertificateGrantsItsRole(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		h := authenticatedHandler(Config{TLS: &tls.Config{}})
		for uri, want := range map[string]int{
			"floe://demo/role/read": http.StatusForbidden, "floe://demo/role/operate": http.StatusForbidden,
			"floe://demo/role/cluster": http.StatusOK, "floe://demo/node/n1": http.StatusOK, "https://demo/": http.StatusUnauthorized,
		} {
			u, err := url.Parse(uri)
			if err != nil {
				t.Fatal(err)
			}
			shown := func(r *http.Request) {
				r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{URIs: []*url.URL{u}, NotAfter: time.Now().Add(time.Hour)}}}
			}
			if code := statusOf(h, "POST /v1/leave", "", shown); code != want {
				t.Errorf("%s: %d, want %d", uri, code, want)
			}
			if code := statusOf(h, "POST /v1/leave", "secret of read", shown); code != http.StatusForbidden {
				t.Errorf("%s with a read token: status = %d, want 403", uri, code)
			}
		}
	})
}

// Denied requests, and changes made outside the Raft log, are written to the audit log.
func TestDeniedAndAuditedRequestsAreLogged(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var log strings.Builder
		h := authenticatedHandler(Config{Audit: hclog.New(&hclog.LoggerOptions{Output: &log})})
		for range 3 {
			statusOf(h, "POST /v1/leave", "secret of operate")
		}
		statusOf(h, "POST /v1/leave", "secret of cluster")
		got := log.String()
		for _, want := range []string{`request refused`, `peer=192.0.2.1:1234`, `call="POST /v1/leave"`, `token:operate has operate`, `from="http 192.0.2.1:1234 token:cluster"`, `outcome=done`} {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in %s", want, got)
			}
		}
		if strings.Count(got, "request refused") != 1 || strings.Contains(got, "secret") {
			t.Errorf("log %s", got)
		}
	})
}

// rejectingNodes fails Remove, and records who requested it.
type rejectingNodes struct {
	stubNodes
	from *string
}

func (n rejectingNodes) Remove(_ context.Context, _ string, _ bool, from string) error {
	*n.from = from
	return errorf(api.NoSuchNode, "node n9 is not in the cluster")
}

// The audit line of a change made outside the Raft log names the caller, the action and the outcome, but no secret.
func TestAuditLineNamesCallerActionAndOutcome(t *testing.T) {
	calls := map[string]struct{ body, what, outcome string }{
		"POST /v1/join":     {`{"addresses":["h:1","h:2"],"token":"a secret"}`, `join through \"h:1,h:2\"`, "done"},
		"POST /v1/leave":    {``, `leave the cluster`, "done"},
		"POST /v1/remove":   {`{"id":"n9","force":true}`, `remove node \"n9\" by force`, `refused reason="node n9 is not in the cluster"`},
		"POST /v1/transfer": {`{"id":"n2"}`, `transfer leadership to \"n2\"`, "done"},
		"POST /v1/drain":    {`{"undo":true}`, `return the node to service`, "done"},
		"POST /v1/settings": {`{"name":"log-level","value":"debug"}`, `set \"log-level\" to \"debug\"`, `refused reason="no such setting"`},
		"POST /v1/keys":     {`{"do":"add","key":"YSBzZWNyZXQ="}`, `add the gossip key ` + cluster.KeyID([]byte("a secret")), "done"},

		"DELETE /v1/clients": {``, `disconnect \"n1/nats-2\"`, `failed reason="the fake node lacks this part"`},

		"POST /v1/failed/replay": {``, `replay failed events of topic \"a\" on node \"n2\"`, `failed reason="read-only test group"`},
		"DELETE /v1/failed":      {``, `discard failed events of topic \"a\" on node \"n2\"`, `failed reason="read-only test group"`},
	}
	for _, e := range allEndpoints() {
		pattern := e.pattern
		c, known := calls[pattern]
		if known != e.audited {
			t.Errorf("%s: audited is %t, want %t", pattern, e.audited, known)
		}
		if !known {
			continue
		}
		var log strings.Builder
		var from string
		g := readOnlyGroup(fsm.Token{Name: "ada", Role: fsm.RoleCluster, Hash: fsm.HashToken("secret of ada")})
		h := NewComplete(Config{Cluster: g, Nodes: rejectingNodes{from: &from}, Audit: hclog.New(&hclog.LoggerOptions{Output: &log})}).Handler()
		method, path, _ := strings.Cut(pattern, " ")
		if strings.HasPrefix(path, "/v1/failed") {
			path += "?node=n2&topic=a&id=x&to=1"
		}
		if e.id == "disconnect" {
			path += "?id=n1/nats-2"
		}
		r := httptest.NewRequest(method, path, strings.NewReader(c.body))
		r.Header.Set("Authorization", "Bearer secret of ada")
		h.ServeHTTP(httptest.NewRecorder(), r)
		asker := "http " + r.RemoteAddr + " token:ada"
		want := `call: from="` + asker + `" call="` + pattern + `" what="` + c.what + `" outcome=` + c.outcome + "\n"
		if got := log.String(); !strings.HasSuffix(got, want) || strings.Count(got, "\n") != 1 || strings.Contains(got, "a secret") {
			t.Errorf("%s: got %s want %s", pattern, got, want)
		}
		if pattern == "POST /v1/remove" && from != asker {
			t.Errorf("requester passed to Remove = %q, want %q", from, asker)
		}
	}
}

func TestCertificateThatExpiredAfterHandshakeIsRejected(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		r, w := httptest.NewRequest("GET", "/v1/status", nil), httptest.NewRecorder()
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{NotAfter: time.Now().Add(-time.Second)}}}
		authenticatedHandler(Config{}).ServeHTTP(w, r)
		if w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "the certificate expired") {
			t.Errorf("got %d %s", w.Code, w.Body)
		}
	})
}

func TestJoiningNodeServesOnlyWhatConcernsItself(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		h := NewComplete(Config{Cluster: readOnlyGroup(), Nodes: stubNodes{}, Standing: standing.Fixed{Phase: standing.Joining}}).Handler()
		for _, e := range allEndpoints() {
			served := e.role == public || strings.HasPrefix(e.pattern, "GET /debug/") ||
				slices.Contains([]string{"status", "members", "join", "drain", "listSettings", "changeSetting"}, e.id)
			code := statusOf(h, e.pattern, "")
			if held := code == api.NotReady.Status(); held == served {
				t.Errorf("%s: %d", e.pattern, code)
			}
		}
	})
}
