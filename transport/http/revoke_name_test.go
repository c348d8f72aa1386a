package http_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/certs"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestRevokingANameJudgesMembersByTheirCertificates(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.MemberCertificates = func(context.Context) []certs.Member {
			return []certs.Member{
				{Node: "n1", ID: "a", Principal: "cert:shared"},
				{Node: "n2", ID: "b", Principal: "cert:shared"},
				{Node: "n3", ID: "c", Principal: "cert:own"},
				{Node: "n4", ID: "d", Principal: "cert:down", Silent: true},
				{Node: "n5", Silent: true},
				{Node: "n6", ID: "unnamed"},
			}
		}
		c.ListCertificates = func(context.Context, *fsm.View) api.CertificateList {
			return api.CertificateList{Certificates: []api.KnownCertificate{{Who: "cert:n3"}}}
		}
	})
	for _, c := range []struct {
		name, want string
		added      int
	}{
		{"shared", "node n5 does not respond", 0},
		{"own", `"spared":["c","unnamed"]`, 1},
		{"down", "node n4 does not respond", 0},
		{"n2", "node n2 is named 'cert:shared'", 0},
		{"n4", "node n4 is named 'cert:down'", 0},
		{"n3", "node n3 is named 'cert:own'", 1},
		{"app", "node n5 did not respond", 1},
	} {
		before := len(w.group.View().Grants.Policy().Revoked)
		got := w.withToken(t, "root", fmt.Sprintf(`POST /v1/access/revoked {"id":"cert:%s"}`, c.name))
		added := len(w.group.View().Grants.Policy().Revoked) - before
		if !strings.Contains(got, c.want) || added != c.added {
			t.Errorf("%s: got %d revocations and %s, want %d and %s", c.name, added, got, c.added, c.want)
		}
	}
}

func TestRevokingASharedNameSparesEachMember(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.MemberCertificates = func(context.Context) []certs.Member {
			return []certs.Member{
				{Node: "n1", ID: "a", Principal: "cert:shared"},
				{Node: "n2", ID: "b", Principal: "cert:shared"},
				{Node: "n3", ID: "c", Principal: "cert:down", Silent: true},
				{Node: "n4", ID: "unnamed"},
			}
		}
	})
	got := w.withToken(t, "root", `POST /v1/access/revoked {"id":"cert:shared"}`)
	if !strings.Contains(got, `"spared":["a","b","unnamed"]`) {
		t.Error(got)
	}
}

// seenCertificates implements [floehttp.Principals] with fixed certificates.
type seenCertificates struct {
	clients []certs.Holder
	nodes   map[string]string
}

func (s seenCertificates) Certificates(context.Context) ([]certs.Holder, map[string]string) {
	return s.clients, s.nodes
}

func (seenCertificates) Clusters(context.Context) map[string]string { return nil }

func TestRevokingANameReachesIntoTheFutureOnlyForItsSeenCertificates(t *testing.T) {
	ahead := topics.Credential{ID: "a", Issued: time.Now().Add(time.Hour).UnixNano()}
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.Principals = seenCertificates{clients: []certs.Holder{{Principal: "cert:app", Credential: ahead}}}
	})
	for who, seen := range map[string]bool{"cert:app": true, "cert:other": false} {
		got := w.withToken(t, "root", fmt.Sprintf(`POST /v1/access/revoked {"id":%q}`, who))
		revoked := w.group.View().Grants.Revokes(who, ahead)
		if revoked != seen || strings.Contains(got, "check the spelling") == seen {
			t.Errorf("%s: revoked = %t after %s", who, revoked, got)
		}
	}
}

func TestRevokingANameOverTLSLocksOutNeitherAMemberNorTheCaller(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		ca := testca.New(t, "demo")
		source, _ := testca.Trust(t, ca)
		source.SetCluster("demo")
		admin := ca.Client("admin", fsm.RoleCluster, time.Hour)
		w := newFixture(t, func(c *floehttp.Config) {
			c.TLS, c.Certificates = &tls.Config{}, source
			c.Principals = seenCertificates{nodes: map[string]string{"of-n1": "n1"}}
		})
		for _, id := range []string{"n1", "n2"} {
			w.group.Must(fsm.SetMember{Member: fsm.Member{ID: id, Supports: w.group.View().Version}})
		}
		for _, c := range []struct{ who, want string }{
			{"cert:admin", `"spared":["` + certs.ID(admin.Leaf) + `","of-n1"]`},
			{"cert:n1", `"spared":["of-n1"]`},
			{"cert:n2", "node n2 does not respond"},
		} {
			r := httptest.NewRequest("POST", "/v1/access/revoked", strings.NewReader(fmt.Sprintf(`{"id":%q}`, c.who)))
			r.TLS = testca.Presented(admin)
			response := httptest.NewRecorder()
			w.Handler.ServeHTTP(response, r)
			if got := response.Body.String(); !strings.Contains(got, c.want) {
				t.Errorf("%s: got %s, want %s", c.who, got, c.want)
			}
		}
	})
}

func TestRevocationWarnsOnlyOfSilentMembersThatItMayLockOut(t *testing.T) {
	id := strings.Repeat("a", 32)
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.MemberCertificates = func(context.Context) []certs.Member {
			return []certs.Member{
				{Node: "n1", ID: "b", Principal: "cert:n1"},
				{Node: "n2", ID: id, Principal: "cert:n2", Silent: true},
				{Node: "n3", Silent: true},
				{Node: "n4", ID: "unnamed"},
			}
		}
	})
	for body, node := range map[string]string{
		`{"id":"` + id + `","who":"cert:n1"}`: "n2",
		`{"id":"cert:n1"}`:                    "n3",
		`{"id":"cert:n3"}`:                    "n3",
	} {
		got := w.withToken(t, "root", "POST /v1/access/revoked "+body)
		if strings.Count(got, "did not respond") != 1 || !strings.Contains(got, "node "+node+" did not respond") {
			t.Errorf("%s: got %s, want a warning about %s only", body, got, node)
		}
	}
}

func TestGrantOnTheNameOfAMemberNamesThatNode(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.MemberCertificates = func(context.Context) []certs.Member {
			return []certs.Member{{Node: "n1", Principal: "cert:n1"}, {Node: "n2", Silent: true}}
		}
	})
	for who, isMember := range map[string]bool{"cert:n1": true, "cert:n3": false} {
		got := w.withToken(t, "root", `POST /v1/access?check=true {"who":"`+who+`"}`)
		if strings.Contains(got, "this cluster's node n1") != isMember || strings.Contains(got, "no known principal") == isMember {
			t.Errorf("%s: %s", who, got)
		}
	}
}
