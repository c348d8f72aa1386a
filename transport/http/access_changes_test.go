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
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/testca"
	"floe/topics"
	"floe/transport/certs"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestChangesOfAccessTakeEffectButLockNobodyOut(t *testing.T) {
	w := newFixture(t)
	run := func(rows [][3]string) { // the token, the request, and a part of the response
		t.Helper()
		for _, row := range rows {
			if got := w.withToken(t, row[0], row[1]); !strings.Contains(got, row[2]) {
				t.Errorf("%q: got %s", row, got)
			}
		}
	}
	run([][3]string{
		{"", `POST /v1/tokens {"name":"a","role":"operate"}`, "the first token"},
		{"", `POST /v1/tokens {"name":"a","role":"cluster","ttl_seconds":60}`, "the first token"},
		{"", `POST /v1/tokens {"name":"a","role":"cluster","grant":{}}`, "lock out"},
		{"", `POST /v1/access {"who":"anonymous"}`, "lock out"},
		{"", `POST /v1/access/default {"default":"deny"}`, "lock out"},
	})
	w.group.Must(tokenNamed("root", fsm.RoleCluster), tokenNamed("app", fsm.RoleOperate))
	run([][3]string{
		{"root", `POST /v1/tokens {"join":true,"role":"read"}`, "no role and no grant"},
		{"root", `POST /v1/tokens {"join":true,"grant":{}}`, "no role and no grant"},
		{"root", `POST /v1/tokens {"join":true}`, `"ends"`},
		{"root", `POST /v1/tokens {"name":"a","role":"read","ttl_seconds":-1}`, "between 0 and"},
		{"root", "DELETE /v1/tokens?name=root", "is the last token"},
		{"root", `POST /v1/access/default {"default":"Deny"}`, "must be allow or deny"},
		{"root", `POST /v1/access/default?check=true {"default":"deny"}`, "200 []"},
		{"app", "GET /v1/topics", "200 []"},
		{"root", `POST /v1/access/default {"default":"deny"}`, "200 []"},
		{"root", "GET /v1/access/policy", `"default":"deny"`},
		{"app", "GET /v1/topics", "forbidden"},
		{"app", "GET /v1/status", "200 []"},
		{"app", "GET /v1/members", "200 []"},
		{"root", `POST /v1/access {"who":"token:app"}`, "200 []"},
		{"app", "GET /v1/status", "forbidden"},
		{"root", `POST /v1/access {"who":"token:app","publish":["p"],"subscribe":["s"],"manage":["m"]}`, "200 []"},
		{"root", "GET /v1/access", `"publish":["p"],"subscribe":["s"],"manage":["m"]`},
		{"app", `POST /v1/topics {"name":"m"}`, "200 []"},
	})
}

// nodePrincipals also knows the certificate of node n1.
type nodePrincipals struct {
	seenPrincipals
	id string
}

func (p nodePrincipals) Certificates(context.Context) ([]certs.Holder, map[string]string) {
	return p.seenPrincipals, map[string]string{p.id: "n1"}
}

func TestRevocationSparesTheCertificatesOfItsCallerAndOfNodes(t *testing.T) {
	own := testca.New(t, "demo").Client("admin", fsm.RoleCluster, time.Hour)
	ownID, nodeID := certs.ID(own.Leaf), strings.Repeat("1", 32)
	postdated := certs.Holder{Principal: "cert:admin", Credential: topics.Credential{ID: "other", Issued: time.Now().Add(time.Hour).UnixNano()}}
	w := newFixture(t, func(c *floehttp.Config) {
		c.TLS = &tls.Config{}
		c.Principals = nodePrincipals{seenPrincipals{postdated}, nodeID}
	})
	for id, want := range map[string]api.Kind{ownID: api.InUse, nodeID: api.InUse, "no id": api.BadRequest, "cert:admin": ""} {
		r := apitest.SlowRequest(t, "POST", "/v1/access/revoked", strings.NewReader(fmt.Sprintf(`{"id":%q}`, id)))
		r.TLS = testca.Presented(own)
		response := httptest.NewRecorder()
		w.Handler.ServeHTTP(response, r)
		if apitest.Kind(response.Body.String()) != want {
			t.Errorf("%s: %s", id, response.Body)
		}
	}
	for id, want := range map[string]bool{ownID: false, nodeID: false, postdated.ID: true} {
		if got := w.group.View().Grants.Revokes("cert:admin", topics.Credential{ID: id, Issued: postdated.Issued}); got != want {
			t.Errorf("%s: revoked = %t", id, got)
		}
	}
}
