package http_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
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
