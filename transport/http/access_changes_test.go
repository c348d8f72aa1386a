package http_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/testca"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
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

func TestRenewalKeepsTheLifetimeAndRetirementLeavesAValidSecret(t *testing.T) {
	w := newFixture(t)
	w.group.Must(tokenNamed("root", fsm.RoleCluster))
	expect := func(secret, request, want string) string {
		t.Helper()
		got := w.withToken(t, secret, request)
		if !strings.Contains(got, want) {
			t.Fatalf("%s: got %s, want %s", request, got, want)
		}
		return got
	}
	renew := func(body string, lifetime time.Duration, formers int) (token api.Token) {
		t.Helper()
		response := strings.TrimPrefix(expect("root", "POST /v1/tokens/secrets "+body, "200 []"), "200 []")
		if err := json.Unmarshal([]byte(response), &token); err != nil {
			t.Fatal(err)
		}
		stored, _ := w.group.View().Token(token.Secret)
		if (token.Ends == nil) != (lifetime == 0) || token.Ends != nil && (token.Ends.Sub(token.Made) != lifetime || token.Ends.UnixNano() != stored.Ends) {
			t.Errorf("%s: got %s, want a lifetime of %v", body, response, lifetime)
		}
		if token.Name != stored.Name || token.Role != string(stored.Role) || token.Former != formers {
			t.Errorf("%s: got %s, want %d former secrets", body, response, formers)
		}
		return token
	}

	expect("root", `POST /v1/tokens {"name":"job","role":"read","ttl_seconds":7200}`, "200 []")
	first := renew(`{"name":"job"}`, 2*time.Hour, 1)
	renew(`{"name":"job","ttl_seconds":1e-9}`, time.Nanosecond, 2)
	expect("root", "GET /v1/tokens", `"ended":true,"former":2`)
	expect("root", "DELETE /v1/tokens/secrets?name=job", "the newest secret of job has expired")
	last := renew(`{"name":"job","ttl_seconds":3600}`, time.Hour, 2)
	expect(first.Secret, "GET /v1/topics", "200 []")
	expect("root", "DELETE /v1/tokens/secrets?name=job", `"removed":2`)
	expect(first.Secret, "GET /v1/topics", "unknown token")
	expect(last.Secret, "GET /v1/topics", "200 []")

	root := renew(`{"name":"root"}`, 0, 1)
	expect("root", "DELETE /v1/tokens/secrets?name=root", "uses a former secret of root")
	expect("root", `POST /v1/tokens/secrets {"name":"job","ttl_seconds":2e9}`, "between 0 and")
	expect("root", `POST /v1/tokens/secrets {"name":"nobody"}`, "no_such_token")
	expect("root", "DELETE /v1/tokens/secrets?name=nobody", "no_such_token")
	for formers := range fsm.MaxFormerSecrets {
		renew(`{"name":"job"}`, time.Hour, formers+1)
	}
	expect("root", `POST /v1/tokens/secrets {"name":"job"}`, "cannot renew the token 'job': it has 8 former secrets")
	expect(root.Secret, "DELETE /v1/tokens/secrets?name=root", `"removed":1`)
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

func TestRemovalThatWidensAccessNeedsItsParameter(t *testing.T) {
	deny := fsm.SetAccessDefault{Deny: true}
	revoked := func(who string, spared ...string) fsm.Op {
		return fsm.RevokeCertificate{Certificate: access.RevocationOfName(who, time.Now().UnixNano(), spared)}
	}
	someID := strings.Repeat("1", 32)
	oneRevoked := fsm.RevokeCertificate{Certificate: access.Revocation{ID: someID, Who: "cert:x"}}
	sensors := tokenNamed("sensors", fsm.RolePublish)
	expired := fsm.SetToken{Token: fsm.Token{Name: "old", Role: fsm.RoleRead, Hash: fsm.HashToken("old"), Ends: 1}}
	joining := fsm.SetToken{Token: fsm.Token{Name: "j", Hash: fsm.HashToken("j"), Ends: 1}}
	valid := topics.Credential{Ends: time.Now().Unix() + 3600}
	seen := seenPrincipals{{Principal: "cert:app", Role: fsm.RoleRead, Credential: valid}, {Principal: "cert:boss", Role: fsm.RoleCluster, Credential: valid}}
	for name, c := range map[string]struct {
		state       []fsm.Op
		path        string
		tls, widens bool
	}{
		"last token":               {path: "tokens?name=root", widens: true},
		"last but a join token":    {state: []fsm.Op{joining}, path: "tokens?name=root", widens: true},
		"last token under TLS":     {path: "tokens?name=root", tls: true},
		"one of two tokens":        {state: []fsm.Op{tokenNamed("second", fsm.RoleCluster)}, path: "tokens?name=root"},
		"token with a grant":       {state: []fsm.Op{sensors, grantOn("token:sensors", "a")}, path: "tokens?name=sensors"},
		"grant under allow":        {state: []fsm.Op{sensors, grantOn("token:sensors", "a")}, path: "access?who=token:sensors", widens: true},
		"grant under deny":         {state: []fsm.Op{sensors, grantOn("token:sensors", "a"), deny}, path: "access?who=token:sensors"},
		"expired token's grant":    {state: []fsm.Op{expired, grantOn("token:old", "a")}, path: "access?who=token:old"},
		"certificate under deny":   {state: []fsm.Op{grantOn("cert:app", "a"), deny}, path: "access?who=cert:app"},
		"administrator under deny": {state: []fsm.Op{grantOn("cert:boss", "a"), deny}, path: "access?who=cert:boss", widens: true},
		"unseen name under deny":   {state: []fsm.Op{grantOn("cert:x", "a"), deny, revoked("cert:y")}, path: "access?who=cert:x", widens: true},
		"revoked name under deny":  {state: []fsm.Op{grantOn("cert:x", "a"), deny, revoked("cert:x")}, path: "access?who=cert:x"},
		"name with an exception":   {state: []fsm.Op{grantOn("cert:x", "a"), deny, revoked("cert:x", someID)}, path: "access?who=cert:x", widens: true},
		"one revoked certificate":  {state: []fsm.Op{grantOn("cert:x", "a"), deny, oneRevoked}, path: "access?who=cert:x", widens: true},
		"range in a wider grant":   {state: []fsm.Op{grantOn("10.0.0.0/8", ">"), grantOn("10.1.0.0/16", "a"), deny}, path: "access?who=10.1.0.0/16", widens: true},
		"range in a lesser grant":  {state: []fsm.Op{grantOn("10.0.0.0/8", "a"), grantOn("10.1.0.0/16", ">")}, path: "access?who=10.1.0.0/16"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, func(config *floehttp.Config) {
				config.Principals = seen
				if c.tls {
					config.TLS = &tls.Config{}
				}
			})
			w.group.Must(tokenNamed("root", fsm.RoleCluster))
			w.group.Must(c.state...)
			index := w.group.View().Index
			request := "DELETE /v1/" + c.path

			dryRun := strings.NewReplacer("tokens?", "tokens/plan?", "access?", "access?check=true&").Replace(request)
			if got := w.withToken(t, "root", dryRun); !strings.HasPrefix(got, "200") || strings.Contains(got, `"refusal"`) != c.widens {
				t.Errorf("dry run: %s", got)
			}
			if c.widens {
				got := w.withToken(t, "root", request)
				if !strings.HasPrefix(got, "400") || !strings.Contains(got, "allow_widening") || w.group.View().Index != index {
					t.Fatalf("without the parameter: %s", got)
				}
				request += "&allow_widening=true"
			}
			if got := w.withToken(t, "root", request); !strings.HasPrefix(got, "200") || w.group.View().Index == index {
				t.Errorf("%s: %s", request, got)
			}
		})
	}
}

// racedGroup commits another node's change just before the first proposal. Like a real node, it passes a proposal whose
// author still has the same access.
type racedGroup struct {
	*apitest.Group
	other fsm.Op
}

func (g *racedGroup) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	if g.other != nil {
		g.Must(g.other)
		g.other = nil
	}
	if v := g.View(); v.CheckAuthor(v.AuthorityIn(ctx), v.AuthorIn(ctx)) == nil {
		ctx = fsm.WithAuthority(ctx, 0)
	}
	return g.Group.Propose(ctx, op, from)
}

func TestRemovalsAtTwoNodesDoNotOpenTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		others          []fsm.Op
		removed, status string
		proposals       int
		tls             bool
	}{
		"the last two":          {removed: "root", status: "400", proposals: 1},
		"two of three":          {others: []fsm.Op{tokenNamed("third", fsm.RoleCluster)}, removed: "root", status: "200", proposals: 2},
		"beside an app's token": {others: []fsm.Op{tokenNamed("third", fsm.RoleCluster), tokenNamed("app", fsm.RoleRead)}, removed: "root", status: "200", proposals: 2},
		"under TLS":             {others: []fsm.Op{tokenNamed("third", fsm.RoleCluster)}, tls: true, removed: "root", status: "200", proposals: 1},
		"an app's token":        {others: []fsm.Op{tokenNamed("app", fsm.RoleRead)}, removed: "app", status: "200", proposals: 1},
	} {
		group := &racedGroup{Group: apitest.NewGroup(), other: fsm.DropToken{Name: "second"}}
		group.Must(tokenNamed("root", fsm.RoleCluster), tokenNamed("second", fsm.RoleCluster))
		group.Must(c.others...)
		w := newFixture(t, func(config *floehttp.Config) {
			config.Cluster = group
			if c.tls {
				config.TLS = &tls.Config{}
			}
		})

		got := w.withToken(t, "root", "DELETE /v1/tokens?name="+c.removed)
		if !strings.HasPrefix(got, c.status) || !group.View().HasRights() || len(group.Proposals()) != c.proposals {
			t.Errorf("%s: %s after %d proposals, leaving %d tokens", name, got, len(group.Proposals()), len(group.View().Tokens))
		}
	}
}

func TestRevokeOfAMissingGrantSparesOneThatIsSetMeanwhile(t *testing.T) {
	w := newFixture(t)
	w.group.Interleave(fsm.SetToken{Token: fsm.Token{Name: "a", Role: fsm.RoleRead, Hash: fsm.HashToken("a")}, Grant: &access.Grant{}})
	w.run(t, []step{{"DELETE", "/v1/access?who=token:a", nil, 404, string(api.NoSuchGrant)}})
}

// silentPrincipals waits for a node that never responds.
type silentPrincipals struct{ seenPrincipals }

func (p silentPrincipals) Certificates(ctx context.Context) ([]certs.Holder, map[string]string) {
	<-ctx.Done()
	return p.seenPrincipals, nil
}

func TestSilentNodeHardlyDelaysAWithdrawal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		seen := seenPrincipals{{Principal: "cert:app", Role: fsm.RoleRead, Credential: topics.Credential{Ends: time.Now().Unix() + 3600}}}
		w := newFixture(t, func(c *floehttp.Config) { c.Principals = silentPrincipals{seen} })
		w.group.Must(tokenNamed("root", fsm.RoleCluster), tokenNamed("a", fsm.RoleRead), tokenNamed("b", fsm.RoleRead),
			grantOn("token:b", "a"), grantOn("cert:app", "a"), fsm.SetAccessDefault{Deny: true})
		var proposed time.Time
		w.group.Intercept(func(fsm.Op) error {
			proposed = time.Now()
			return nil
		})

		for path, limit := range map[string]time.Duration{"tokens?name=a": 0, "access?who=token:b": 0, "access?who=cert:app": time.Second / 2} {
			begun := time.Now()
			got := w.withToken(t, "root", "DELETE /v1/"+path)
			if delay := proposed.Sub(begun); !strings.HasPrefix(got, "200") || delay > limit {
				t.Errorf("%s: proposed after %v: %s", path, delay, got)
			}
		}
	})
}

func TestDenyKeepsImportedSubscribersInAGrantedNetwork(t *testing.T) {
	const script = `{"script":"access grant 10.1.0.0/24 --subscribe T; access default deny"`
	for name, c := range map[string]struct {
		state          []fsm.Op
		dryRun, change string
	}{
		"default": {state: []fsm.Op{grantOn("10.1.0.0/24", "T")},
			dryRun: `POST /v1/access/default?check=true {"default":"deny"}`, change: `POST /v1/access/default {"default":"deny"}`},
		"apply": {dryRun: "POST /v1/apply " + script + `,"check":true}`, change: "POST /v1/apply " + script + "}"},
	} {
		t.Run(name, func(t *testing.T) {
			held := api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"T"}}
			for _, text := range []string{"inside:tcp -h 10.1.0.50 -p 1", "outside:tcp -h 10.9.0.50 -p 1", "indirect@Adapter"} {
				proxy, _ := proto.ParseProxy(text)
				held.Receivers = append(held.Receivers, api.ImportReceiver{Topic: "T", Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)})
			}
			w := newFixture(t)
			parts, err := floehttp.PlanImport(w.group.View(), &held)
			if err != nil {
				t.Fatal(err)
			}
			w.group.Must(parts[0], tokenNamed("root", fsm.RoleCluster))
			w.group.Must(c.state...)

			for _, request := range []string{c.dryRun, c.change} {
				if got := w.withToken(t, "root", request); !strings.HasPrefix(got, "409") || !strings.Contains(got, "floe unsubscribe T indirect") {
					t.Fatalf("%s: %s", request, got)
				}
			}
			w.group.Must(fsm.Unsubscribe{Topic: "T", Identity: topics.Identity{Name: "indirect"}})
			for _, request := range []string{c.dryRun, c.change} {
				if got := w.withToken(t, "root", request); !strings.Contains(got, `"outside"`) || strings.Contains(got, "inside") {
					t.Errorf("%s: %s", request, got)
				}
			}

			if left := w.group.View().Graph.Topic("T").Subscriptions; len(left) != 1 || left[0].Identity.Name != "inside" {
				t.Errorf("subscriptions: %+v", left)
			}
			if history := w.withToken(t, "root", "GET /v1/history"); !strings.Contains(history, "access default deny") {
				t.Errorf("history: %s", history)
			}
		})
	}
}

func TestAdministratorsImportIsWarnedOfMissingGrantsAndFollowsItsNetwork(t *testing.T) {
	const script = `{"script":"access grant 10.1.0.0/24; access default deny"`
	for name, c := range map[string]struct{ dryRun, change string }{
		"grant": {`POST /v1/access?check=true {"who":"10.1.0.0/24"}`, `POST /v1/access {"who":"10.1.0.0/24"}`},
		"apply": {"POST /v1/apply " + script + `,"check":true}`, "POST /v1/apply " + script + "}"},
	} {
		t.Run(name, func(t *testing.T) {
			held := api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"T"}}
			for _, text := range []string{"inside:tcp -h 10.1.0.50 -p 1", "outside:tcp -h 10.9.0.50 -p 1"} {
				proxy, _ := proto.ParseProxy(text)
				held.Receivers = append(held.Receivers, api.ImportReceiver{Topic: "T", Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)})
			}
			body, _ := json.Marshal(held)
			w := newFixture(t)
			w.group.Must(tokenNamed("root", fsm.RoleCluster), grantOn("10.1.0.0/24", "T"), fsm.SetAccessDefault{Deny: true})

			const warning = "10.9.0.50 has no grant"
			if got := w.withToken(t, "root", "POST /v1/import/icestorm "+string(body)); !strings.Contains(got, warning) || strings.Contains(got, "10.1.0.50 has") {
				t.Fatalf("the import: %s", got)
			}
			for _, request := range []string{c.dryRun, c.change} {
				if got := w.withToken(t, "root", request); !strings.Contains(got, `"inside"`) || !strings.Contains(got, warning) {
					t.Errorf("%s: %s", request, got)
				}
			}
			if left := w.group.View().Graph.Topic("T").Subscriptions; len(left) != 1 || left[0].Identity.Name != "outside" {
				t.Errorf("subscriptions: %+v", left)
			}
		})
	}
}
