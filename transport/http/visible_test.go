package http

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics/access"
	"floe/transport/http/api"
)

// readerGroup has the topics a and secret. The token "team" and httptest's client address may read a and west/>.
func readerGroup(t *testing.T) Group {
	g, patterns := fakecluster.New(fsm.New(fsm.Config{})), []string{"a", "west/>"}
	for _, op := range []fsm.Op{fsm.Init{ClusterID: "c", Version: fsm.Version6}, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "secret"},
		fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root")}},
		fsm.SetToken{Token: fsm.Token{Name: "team", Role: fsm.RoleRead, Hash: fsm.HashToken("team")}},
		fsm.SetGrant{Grant: access.Grant{Who: "token:team", Subscribe: patterns}},
		fsm.SetGrant{Grant: access.Grant{Who: "192.0.2.0/24", Subscribe: patterns}}} {
		if _, err := g.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func bodyFor(s *Server, token, path string) string {
	r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	s.Handler().ServeHTTP(w, r)
	return w.Body.String()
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
	s := New(Config{Group: readerGroup(t), Nodes: troubledNodes{}})
	var got api.Status
	if err := json.Unmarshal([]byte(bodyFor(s, "team", "/v1/status")), &got); err != nil {
		t.Fatal(err)
	}
	want := troubledNodes{}.Status(t.Context())
	want.Topics, want.Digest, want.Warnings, want.Problems[0], want.Nodes[0].Problems[0] = 1, "", []string{}, hiddenProblem, hiddenProblem
	want.Findings = nil
	want.Nodes[0].Findings = nil
	if d := cmp.Diff(want, got); d != "" || !strings.Contains(bodyFor(s, "root", "/v1/status"), "secret") {
		t.Errorf("the administrator must see everything, and the team differs by:\n%s", d)
	}
}

func TestTrafficUnderAGrantHasOnlyVisibleTopicsAndLinks(t *testing.T) {
	links := []api.LinkTraffic{{To: "a"}, {To: "west/x", Remote: "floe west"}, {To: "west/local"}, {To: "east/x", Remote: "floe east"}}
	a := api.TopicTraffic{Name: "a", Offered: 1, Delivered: 2, Dropped: 3, Queued: 4, Links: links}
	all := NodeTraffic{Published: 9, Topics: []api.TopicTraffic{{Name: "secret", Offered: 9}, a}}
	a.Links = links[:2]
	want := NodeTraffic{Topics: []api.TopicTraffic{a}, Events: api.Counts{Offered: 1, Delivered: 2, Dropped: 3, Queued: 4}}
	p := readerGroup(t).View().Grants.Of("token:team")
	if d := cmp.Diff(want, visibleTraffic(p, all)) + cmp.Diff(all, visibleTraffic(nil, all)); d != "" {
		t.Error(d)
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
	s := New(Config{Group: readerGroup(t), Nodes: stubNodes{}, Collectors: gauges})
	for _, token := range []string{"root", "team", "", "wrong"} {
		got := bodyFor(s, token, "/metrics")
		if !strings.Contains(got, "shown{") || !strings.Contains(got, "other{") || strings.Contains(got, "secret") != (token == "root") {
			t.Errorf("with the token %q:\n%s", token, got)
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
	s := New(Config{Group: readerGroup(t), Nodes: stubNodes{}, Collectors: []prometheus.Collector{states, ages, links}})

	var got []string
	for line := range strings.SplitSeq(bodyFor(s, "team", "/metrics"), "\n") {
		if strings.HasPrefix(line, "floe_") {
			got = append(got, line)
		}
	}
	want := []string{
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
	s := New(Config{Group: readOnlyGroup(), Nodes: stubNodes{}, TLS: new(tls.Config)})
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
	if s := (&traceService{replica: &replica{Group: readerGroup(t)}}); s.hasHiddenLinks(t.Context(), 99) {
		t.Error("it has hidden links")
	}
}
