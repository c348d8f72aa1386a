package http

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// readerGroup is a rootGroup in which the token "team" and httptest's client address may read a and west/>.
func readerGroup(t *testing.T) Cluster {
	patterns := []string{"a", "west/>"}
	return rootGroup(t,
		fsm.SetToken{Token: fsm.Token{Name: "team", Role: fsm.RoleRead, Hash: fsm.HashToken("team")}},
		fsm.SetGrant{Grant: access.Grant{Who: "token:team", Subscribe: patterns}},
		fsm.SetGrant{Grant: access.Grant{Who: "192.0.2.0/24", Subscribe: patterns}})
}

// rootGroup has the topics a and secret, the administrator's token "root", and the result of further ops.
func rootGroup(t *testing.T, ops ...fsm.Op) Cluster {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	first := []fsm.Op{fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion}, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "secret"},
		fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root")}}}
	for _, op := range append(first, ops...) {
		if _, err := g.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func bodyFor(s *Server, token, path string) string {
	return responseFor(s.Handler(), token, httptest.NewRequest("GET", path, nil)).Body.String()
}

func responseFor(h http.Handler, token string, r *http.Request) *httptest.ResponseRecorder {
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// troubledNodes has a status in which a principal with a grant may see all but the texts "secret".
type troubledNodes struct{ stubNodes }

func (troubledNodes) Status(context.Context) api.Status {
	return api.Status{ClusterID: "c", Node: "n1", Leader: "n1", Term: 1, AppliedIndex: 1, Members: []api.Member{{ID: "n1"}}, Role: "leader",
		CommitIndex: 1, ContactAge: 1, Version: "v", ClusterVersion: 1, Instance: "i", Topics: 2, Listeners: map[string]string{"http": "h"},
		UptimeSeconds: 1, Digest: "secret", Problems: []string{"secret"}, Warnings: []string{"secret"},
		Findings: []api.StatusFinding{{Code: "spool", Topic: "secret", Text: "secret"}},
		Nodes: []api.NodeReport{{ID: "n1", Answers: true, Role: "leader", Address: "h", Version: "v", AppliedIndex: 1, Lag: 1, ContactAge: 1,
			DiskFree: 1, DiskReserve: 1, Connections: map[string]int{"http": 1}, UptimeSeconds: 1, Draining: true, Problems: []string{"secret"},
			Findings: []api.StatusFinding{{Code: "spool", Topic: "secret", Text: "secret"}}},
			{ID: "n2", Problems: []string{}}}}
}

func TestStatusUnderAGrantNamesNoTopic(t *testing.T) {
	s := NewComplete(Config{Cluster: readerGroup(t), Nodes: troubledNodes{}})
	var got api.Status
	if err := json.Unmarshal([]byte(bodyFor(s, "team", "/v1/status")), &got); err != nil {
		t.Fatal(err)
	}
	want := troubledNodes{}.Status(t.Context())
	want.Topics, want.Digest, want.Warnings, want.Problems[0], want.Nodes[0].Problems[0] = 1, "", []string{}, hiddenProblem, hiddenProblem
	want.CountersHidden = true
	want.Findings = nil
	want.Nodes[0].Findings = nil
	if d := cmp.Diff(want, got); d != "" || !strings.Contains(bodyFor(s, "root", "/v1/status"), "secret") {
		t.Errorf("the administrator must see everything, and the team differs by:\n%s", d)
	}
}

// formerMember returns the server of a removed node, which cannot know whether the token "root" still exists.
func formerMember(t *testing.T) *Server {
	removed := standing.Fixed{Phase: standing.Former, Node: "n1", Cause: errors.New("node n1 was removed")}
	return NewComplete(Config{Cluster: rootGroup(t), Nodes: troubledNodes{}, Standing: removed})
}

func TestFormerMemberServesOnlyRequestsAboutItself(t *testing.T) {
	s := formerMember(t)
	for _, e := range s.router.endpoints {
		if e.role == public || e.local || e.id == "join" || e.id == "getHandover" {
			continue
		}
		method, path, _ := strings.Cut(e.pattern, " ")
		for _, query := range []string{"", "?stale=1"} {
			got := responseFor(s.Handler(), "root", httptest.NewRequest(method, path+query, nil))
			body := got.Body.String()
			if got.Code != http.StatusServiceUnavailable || !strings.Contains(body, "node n1 ") {
				t.Errorf("%s%s = %d %s, want 503", e.pattern, query, got.Code, body)
			}
			suggestsStale := strings.Contains(body, string(api.NoQuorum))
			if method == http.MethodGet && (suggestsStale || !strings.Contains(body, "node n1 is no longer a member")) {
				t.Errorf("%s%s = %s", e.pattern, query, body)
			}
		}
	}
}

// requestFrom returns a request that arrives at 192.0.2.9.
func requestFrom(t *testing.T, from, path string) *http.Request {
	local := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP("192.0.2.9")})
	r := httptest.NewRequestWithContext(local, "GET", path, nil)
	r.RemoteAddr = from
	return r
}

func TestFormerMemberShowsItsFailedEventsOnlyOnItsMachine(t *testing.T) {
	const own, other = "192.0.2.9:1", "192.0.2.1:1"
	s := formerMember(t)
	for _, test := range []struct{ from, token, path, want string }{
		{own, "root", "/v1/failed?stale=1", `"files"`},
		{own, "root", "/v1/failed/events?stale=1", "bad_request"},
		{own, "wrong", "/v1/failed?stale=1", "unauthorized"},
		{own, "root", "/v1/backup?stale=1", "no longer a member"},
		{other, "root", "/v1/failed?stale=1", "only on its own machine"},
		{other, "root", "/v1/failed/events?stale=1", "only on its own machine"},
	} {
		if got := responseFor(s.Handler(), test.token, requestFrom(t, test.from, test.path)).Body.String(); !strings.Contains(got, test.want) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestFormerMemberWithoutAuthenticationServesItsLastState(t *testing.T) {
	s := NewComplete(Config{Cluster: rootGroup(t, fsm.DropToken{Name: "root"}), Nodes: troubledNodes{}, Standing: standing.Fixed{Phase: standing.Former}})
	for _, path := range []string{"/v1/topics?stale=1", "/v1/failed?stale=1", "/v1/traffic", "/v1/status"} {
		got := responseFor(s.Handler(), "", requestFrom(t, "192.0.2.1:1", path))
		if got.Code != http.StatusOK || strings.Contains(got.Body.String(), "on its machine") {
			t.Errorf("%s = %d %s", path, got.Code, got.Body)
		}
	}
}

func TestFormerMemberGivesItsCompleteStatusOnlyOnItsMachine(t *testing.T) {
	s := formerMember(t)
	statusFor := func(from string) string {
		return responseFor(s.Handler(), "root", requestFrom(t, from, "/v1/status")).Body.String()
	}

	if got := statusFor("192.0.2.9:1"); !strings.Contains(got, "secret") {
		t.Errorf("on its machine: %s", got)
	}
	got := statusFor("192.0.2.1:1")
	if strings.Contains(got, "secret") || !strings.Contains(got, "node n1 was removed; run floe status on its machine") {
		t.Errorf("on another machine: %s", got)
	}
}

func TestMetricsUnderAGrantNameOnlyVisibleTopics(t *testing.T) {
	var gauges []prometheus.Collector
	for name, label := range map[string][2]string{"shown": {"topic", "a"}, "other": {"node", "n1"}, "secret1": {"topic", "b"}, "secret2": {"target", "b"}} {
		gauges = append(gauges, prometheus.NewGauge(prometheus.GaugeOpts{Name: name, ConstLabels: prometheus.Labels{label[0]: label[1]}}))
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(gauges...)
	if families, _ := (visibleMetrics{registry, readerGroup(t).View().Grants.Of("token:team")}).Gather(); len(families) != 2 {
		t.Errorf("%d families, want no empty ones", len(families))
	}
	s := NewComplete(Config{Cluster: readerGroup(t), Nodes: stubNodes{}, Collectors: gauges})
	for _, token := range []string{"root", "team"} {
		got := bodyFor(s, token, "/metrics")
		if !strings.Contains(got, "shown{") || !strings.Contains(got, "other{") || strings.Contains(got, "secret") != (token == "root") {
			t.Errorf("with the token %q:\n%s", token, got)
		}
	}
}

func TestMetricsNameTopicsOnlyToScrapersThatMaySeeThem(t *testing.T) {
	events := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "events"}, []string{"topic"})
	for _, topic := range []string{"a", "secret", ""} {
		events.WithLabelValues(topic).Set(1)
	}
	withoutGrants := rootGroup(t)
	all, granted, none := []string{"", "a", "secret"}, []string{"", "a"}, []string{""}

	for _, test := range []struct {
		name             string
		config           Config
		token            string
		onAPI, onMetrics []string
	}{
		{"no authentication", Config{Cluster: readOnlyGroup()}, "", all, all},
		{"TLS", Config{Cluster: readOnlyGroup(), TLS: new(tls.Config)}, "", none, all},
		{"no token", Config{Cluster: withoutGrants}, "", none, all},
		{"wrong token", Config{Cluster: withoutGrants}, "wrong", nil, all},
		{"token", Config{Cluster: withoutGrants}, "root", all, all},
		{"token with a grant", Config{Cluster: readerGroup(t)}, "team", granted, granted},
		{"address with a grant", Config{Cluster: readerGroup(t)}, "", none, granted},
		{"address with a grant, wrong token", Config{Cluster: readerGroup(t)}, "wrong", nil, granted},
		{"former member", Config{Cluster: withoutGrants, Standing: standing.Fixed{Phase: standing.Former}}, "root", none, none},
		{"former member, no authentication", Config{Cluster: readOnlyGroup(), Standing: standing.Fixed{Phase: standing.Former}}, "", all, all},
		{"outdated member", Config{Cluster: withoutGrants, Standing: standing.Fixed{Phase: standing.Outdated}}, "root", none, none},
	} {
		test.config.Nodes, test.config.Collectors = stubNodes{}, []prometheus.Collector{events}
		s := NewComplete(test.config)
		named := func(listener http.Handler) (topics []string) {
			body := responseFor(listener, test.token, httptest.NewRequest("GET", "/metrics", nil)).Body.String()
			for _, match := range regexp.MustCompile(`events\{topic="(.*)"\}`).FindAllStringSubmatch(body, -1) {
				topics = append(topics, match[1])
			}
			return topics
		}
		if diff := cmp.Diff(test.onAPI, named(s.Handler())); diff != "" {
			t.Errorf("%s, on the API listener (-want +got):\n%s", test.name, diff)
		}
		if diff := cmp.Diff(test.onMetrics, named(s.router.healthHandler())); diff != "" {
			t.Errorf("%s, on the metrics listener (-want +got):\n%s", test.name, diff)
		}
	}
}

func TestScrapeOfTheAPIListenerFailsWithAnInvalidToken(t *testing.T) {
	expired := fsm.SetToken{Token: fsm.Token{Name: "old", Role: fsm.RoleRead, Hash: fsm.HashToken("old"), Ends: 1}}
	for _, test := range []struct {
		name   string
		config Config
		token  string
		want   int
	}{
		{"unknown token", Config{Cluster: rootGroup(t)}, "wrong", 401},
		{"expired token", Config{Cluster: rootGroup(t, expired)}, "old", 401},
		{"no token", Config{Cluster: rootGroup(t)}, "", 200},
		{"no authentication", Config{Cluster: readOnlyGroup()}, "wrong", 200},
		{"joining node", Config{Cluster: readOnlyGroup(), TLS: new(tls.Config), Standing: standing.Fixed{Phase: standing.Joining}}, "root", 200},
		{"former member", Config{Cluster: rootGroup(t), Standing: standing.Fixed{Phase: standing.Former}}, "newer", 200},
	} {
		test.config.Nodes = stubNodes{}
		got := responseFor(NewComplete(test.config).Handler(), test.token, httptest.NewRequest("GET", "/metrics", nil))
		if got.Code != test.want {
			t.Errorf("%s: status %d, want %d", test.name, got.Code, test.want)
		}
	}
}

func TestHiddenSeriesThatAlertsReadRemainWithoutNames(t *testing.T) {
	gauge := func(name string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name}, labels)
	}
	states := gauge("floe_subscriber_state", "topic", "subscriber", "state")
	states.WithLabelValues("a", "s", "removing").Set(1)
	states.WithLabelValues("secret", "s1", "retrying").Set(1)
	states.WithLabelValues("secret", "s2", "retrying").Set(1)
	states.WithLabelValues("secret", "s3", "idle").Set(1)
	states.WithLabelValues("", "", "idle").Set(7)
	ages := gauge("floe_subscriber_oldest_seconds", "topic", "subscriber")
	ages.WithLabelValues("secret", "s1").Set(20)
	ages.WithLabelValues("secret", "s2").Set(15)
	links := gauge("floe_link_state", "topic", "target", "state")
	links.WithLabelValues("a", "east/secret", "retrying").Set(1)
	waits, workers := gauge("floe_group_oldest_seconds", "topic", "group"), gauge("floe_group_workers", "topic", "group")
	for _, g := range []struct {
		topic, name   string
		wait, workers float64
	}{{"a", "g", 90, 1}, {"secret", "busy", 5, 2}, {"secret", "deserted", 60, 0}, {"secret2", "deserted", 0, 3}} {
		waits.WithLabelValues(g.topic, g.name).Set(g.wait)
		workers.WithLabelValues(g.topic, g.name).Set(g.workers)
	}
	s := NewComplete(Config{Cluster: readerGroup(t), Nodes: stubNodes{}, Collectors: []prometheus.Collector{states, ages, links, waits, workers}})

	var got []string
	for line := range strings.SplitSeq(bodyFor(s, "team", "/metrics"), "\n") {
		if strings.HasPrefix(line, "floe_") {
			got = append(got, line)
		}
	}
	want := []string{
		`floe_group_oldest_seconds{group="g",topic="a"} 90`,
		`floe_group_oldest_seconds{group="",topic=""} 60`,
		`floe_group_workers{group="g",topic="a"} 1`,
		`floe_group_workers{group="",topic=""} 0`,
		`floe_link_state{state="retrying",target="",topic=""} 1`,
		`floe_subscriber_oldest_seconds{subscriber="",topic=""} 20`,
		`floe_subscriber_state{state="removing",subscriber="s",topic="a"} 1`,
		`floe_subscriber_state{state="idle",subscriber="",topic=""} 7`,
		`floe_subscriber_state{state="retrying",subscriber="",topic=""} 1`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestTLSAloneTurnsAuthenticationOn(t *testing.T) {
	s := NewComplete(Config{Cluster: readOnlyGroup(), Nodes: stubNodes{}, TLS: new(tls.Config)})
	if got := bodyFor(s, "", "/v1/topics"); !strings.Contains(got, "or a certificate") {
		t.Error(got)
	}
	question := queryOf(httptest.NewRequest("GET", "/?who=anonymous&action=publish&topic=a", nil))
	if d, err := (&grantService{tls: true}).check(t.Context(), readOnlyGroup().View(), question); !strings.Contains(d.Reason, "only over Ice") {
		t.Errorf("the check of anonymous: %+v, %v", d, err)
	}
}

func TestAuditLineOfAFailedAnonymousRequest(t *testing.T) {
	r := httptest.NewRequestWithContext(anonymousContext(t), "GET", "/", nil)
	for kind, outcome := range map[api.Kind]string{api.UnknownOutcome: "unknown", api.Internal: "failed", api.Forbidden: "refused"} {
		if got := infoOf(r).auditFields(errorf(kind, "why")); got[3] != outcome || source(r) != "http "+r.RemoteAddr {
			t.Errorf("%s: %q from %q", kind, got, source(r))
		}
	}
}

func TestTopicDestroyedDuringATraceHasNoLinksThatAGrantHides(t *testing.T) {
	if s := (&traceService{replica: &replica{Cluster: readerGroup(t)}}); s.hasHiddenLinks(t.Context(), 99) {
		t.Error("it has hidden links")
	}
}

func TestCheckForPlaintextIsNoErrorAndRevealsTheMetricsListenerOfANodeWithTLS(t *testing.T) {
	for want, config := range map[string]*tls.Config{"": nil, "true": {}} {
		s := NewComplete(Config{Cluster: rootGroup(t), Nodes: stubNodes{}, TLS: config})
		for listener, want := range map[*http.Server]string{s.servers.api: "", s.servers.health: want} {
			got := responseFor(listener.Handler, "", httptest.NewRequest("GET", "http://localhost/v1/", nil))
			if got.Code != http.StatusNotFound || got.Header().Get("Floe-TLS") != want {
				t.Errorf("status %d with %v, want 404 with Floe-TLS %q", got.Code, got.Header(), want)
			}
		}
		for kind, count := range s.Stats().Errors {
			if count > 0 {
				t.Errorf("%d errors of kind %s", count, kind)
			}
		}
	}
}
