package http_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/federation"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func tokenNamed(name string, role fsm.Role) fsm.Op {
	return fsm.SetToken{Token: fsm.Token{Name: name, Role: role, Hash: fsm.HashToken(name)}}
}

func grantOn(who string, patterns ...string) fsm.Op {
	return fsm.SetGrant{Grant: access.Grant{Who: who, Publish: patterns, Subscribe: patterns, Manage: patterns}}
}

// withToken sends "METHOD PATH [BODY]", and returns the status and the body. A stream is read for a minute.
func (w *fixture) withToken(t *testing.T, token, request string) string {
	parts := append(strings.SplitN(request, " ", 3), "")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, response := httptest.NewRequestWithContext(ctx, parts[0], parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w.Handler.ServeHTTP(response, r)
	return fmt.Sprint(response.Code, response.Header()["Www-Authenticate"], " ", strings.ReplaceAll(response.Body.String(), `\"`, "'"))
}

// fedEvents accepts every event. Its stream yields what is sent on lines, whatever the grant.
type fedEvents struct {
	apitest.IdleStream
	lines chan api.Event
	limit atomic.Pointer[access.Permissions]
}

func (*fedEvents) Publish(context.Context, api.Publish) error                     { return nil }
func (s *fedEvents) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }
func (s *fedEvents) Limit(p *access.Permissions)                                  { s.limit.Store(p) }

func (s *fedEvents) Follow(context.Context, []string, *access.Permissions) (floehttp.PatternStream, error) {
	return s, nil
}

func (s *fedEvents) Next(ctx context.Context) (api.Event, error) {
	select {
	case line := <-s.lines:
		return line, nil
	case <-ctx.Done():
		return api.Event{}, ctx.Err()
	}
}

// teamFixture has the topics a.x and secret, and the token "team" with a grant on a.> and east/a.
func teamFixture(t *testing.T, change ...func(*floehttp.Config)) (_ *fixture, events *fedEvents, denials *atomic.Int32) {
	events, denials = &fedEvents{lines: make(chan api.Event, 2)}, new(atomic.Int32)
	w := newFixture(t, append(change, func(c *floehttp.Config) {
		c.Events, c.Patterns, c.Denied = events, events, func(string, error) { denials.Add(1) }
	})...)
	east, _ := apitest.RemoteCluster{}.Discover(t.Context(), "east", []string{"east:7400"})
	w.group.Must(tokenNamed("root", fsm.RoleCluster), tokenNamed("team", fsm.RoleOperate), tokenNamed("reader", fsm.RoleRead),
		grantOn("token:team", "a.>", "east/*"), fsm.CreateTopic{Name: "a.x"}, fsm.CreateTopic{Name: "secret"}, fsm.SetCluster{Cluster: east})
	return w, events, denials
}

func TestRequestsStayWithinTheGrant(t *testing.T) {
	w, _, denials := teamFixture(t)
	for _, row := range [][3]string{
		{"", "GET /v1/topics", `401 [Bearer] {"error":{"kind":"unauthorized","message":"this needs the role read: provide a token (--token-file, FLOE_TOKEN)"`},
		{"wrong", "GET /v1/topics", "unknown token"},
		{"reader", `POST /v1/topics {"name":"a"}`, "needs the role operate, and token:reader has read"},
		{"team", "GET /v1/topics", "a.x"},
		{"team", "GET /v1/topics?stale=true", "a.x"},
		{"team", "GET /v1/events?topic=a.x&topic=b", "denied: token:team lacks subscribe on 'b'"},
		{"team", `POST /v1/events {"topic":"a.x"}`, "20"},
		{"team", `POST /v1/events {"subject":"a.y"}`, "20"},
		{"team", `POST /v1/events {"topic":"b"}`, "denied: token:team lacks publish on 'b'"},
		{"team", `POST /v1/events {"subject":"b"}`, "denied: token:team lacks publish on 'b'"},
		{"team", `POST /v1/events {"subject":"a.x","topic":"b"}`, "mutually exclusive"},
		{"team", `POST /v1/events {"subject":"a.x","topic":"a.x"}`, "20"},
		{"team", `POST /v1/events {"topic":"a.x","text":"x","data":"eA=="}`, "mutually exclusive"},
		{"team", `POST /v1/events/batch {"topic":"a.x","texts":["x"]}`, "20"},
		{"team", `POST /v1/events/batch {"topic":"b","texts":["x"]}`, "denied: token:team lacks publish on 'b'"},
		{"team", `POST /v1/events/batch {"subject":"b","texts":["x"]}`, "denied: token:team lacks publish on 'b'"},
		{"team", `POST /v1/topics {"name":"b"}`, "denied: token:team lacks manage on 'b'"},
		{"team", `POST /v1/topics {"name":"a.y"}`, "20"},
		{"team", `POST /v1/links {"from":"a.x","cluster":"west","to":"x"}`, "denied: token:team lacks publish on 'west/x'"},
		{"team", `POST /v1/links {"from":"a.x","cluster":"east","to":"x"}`, "20"},
	} {
		got, reported := w.withToken(t, row[0], row[1]), denials.Swap(0) == 1
		if !strings.Contains(got, row[2]) || strings.Contains(got, "secret") || reported != strings.Contains(row[2], "denied") {
			t.Errorf("%q: got %s (reported: %t)", row, got, reported)
		}
	}
}

// unnotified is a replica whose changes wake no goroutine.
type unnotified struct{ floehttp.Cluster }

func (unnotified) Changed() <-chan struct{} { return nil }

func TestStreamFollowsItsGrant(t *testing.T) {
	for _, notified := range []bool{true, false} {
		for path, denial := range map[string]string{"/v1/events?topic=a.x": "lacks subscribe on 'a.x'", "/v1/events?match=a.*": "lacks subscribe on 'a.*'"} {
			virtual.Test(t, func(t *testing.T) {
				w, events, denials := teamFixture(t, func(c *floehttp.Config) {
					if !notified {
						c.Cluster = unnotified{c.Cluster}
					}
				})
				body, began := make(chan string), time.Now()
				go func() { body <- w.withToken(t, "team", "GET "+path) }()
				then := func(op fsm.Op, received ...*api.Received) {
					virtual.Wait()
					w.group.Must(op)
					for _, r := range received {
						events.lines <- api.Event{Received: r}
					}
					virtual.Wait()
				}
				then(grantOn("token:team", "a.x"), &api.Received{Subject: "a.lost"}, &api.Received{Subject: "a.x"}, &api.Received{Topic: "byName"})
				if notified && events.limit.Load().Allows(access.Subscribe, "a.lost") {
					t.Errorf("%s was not told of the narrower grant", path)
				}
				if then(grantOn("token:team")); !notified {
					then(fsm.Barrier{}, &api.Received{Topic: "a.lost"})
				}
				got := <-body
				complete := strings.Contains(got, `"subject":"a.x"`) && strings.Contains(got, "byName") && strings.Contains(got, denial)
				if !complete || strings.Contains(got, "a.lost") || time.Since(began) != 0 || denials.Load() != 1 {
					t.Errorf("%s, notified %t: ended after %v with %d denials:\n%s", path, notified, time.Since(began), denials.Load(), got)
				}
			})
		}
	}
}

// seenPrincipals has certificates, and the cluster west, which is registered as branch.
type seenPrincipals []certs.Holder

func (p seenPrincipals) Certificates(context.Context) ([]certs.Holder, map[string]string) {
	return p, nil
}

func (seenPrincipals) Clusters(context.Context) map[string]string {
	return map[string]string{"branch": "west"}
}

func TestAccessCheckGivesTheAuthorizersAnswer(t *testing.T) {
	var seen seenPrincipals
	for i, c := range [][3]string{{"reader", "read"}, {"fenced", "read", "10.0.0.1"}, {"host"}, {"two", "operate"}, {"two", "read"}} {
		seen = append(seen, certs.Holder{Principal: "cert:" + c[0], Role: fsm.Role(c[1]),
			Credential: topics.Credential{From: c[2], Ends: time.Now().Unix() + 3600 + int64(i)}})
	}
	seen = append(seen, certs.Holder{Principal: "cert:fenced", Role: fsm.RoleCluster}, certs.Holder{Principal: "cert:old", Role: fsm.RoleCluster})
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Principals = seen })
	w.group.Must(grantOn("cluster:west", "a"), grantOn("10.0.0.0/8", "a"), grantOn("cert:new", "a"), grantOn("token:reader", "north/>"),
		fsm.CreateTopic{Name: "east/local"})
	check := func(w *fixture, question, allowed, reason string) {
		t.Helper()
		q := strings.Fields(question)
		got := w.withToken(t, "root", fmt.Sprintf("GET /v1/access/check?who=%s&action=%s&topic=%s", q[0], q[1], q[2]))
		if !strings.Contains(got, allowed) || !strings.Contains(got, reason+`"`) {
			t.Errorf("%s: got %s, want %s and %s", question, got, allowed, reason)
		}
	}
	for _, row := range [][3]string{
		{"nobody publish a", "400", "anonymous"},
		{"token:none publish a", "404", "no such token"},
		{"token:team publish a.x", `"grant":"token:team"`, "token:team has publish on 'a.x'"},
		{"token:team publish b", "false", "token:team lacks publish on 'b'"},
		{"token:team publish east/x", "true", ""},
		{"token:team publish east/local", "false", ""},
		{"token:reader subscribe north/x", "false", ""},
		{"token:reader publish a", "false", "publish needs the role publish, and token:reader has read"},
		{"cluster:branch publish b", "false", "cluster:west lacks publish on 'b'; the cluster branch is the principal cluster:west"},
		{"cluster:west publish a", "true", "has publish on 'a'"},
		{"cluster:west manage a", "false", "a cluster only publishes, over its links"},
		{"10.1.1.1 manage a", "true", "only over Ice and RMR, because HTTP and NATS need credentials"},
		{"10.1.1.1 manage b", "false", "10.0.0.0/8 lacks manage on 'b'"},
		{"cert:new manage a", "true", "the certificate also needs the role operate; cert:new matches no known principal"},
		{"cert:new manage b", "false", "on 'b'; cert:new matches no known principal"},
		{"cert:reader publish a", "false", "publish needs the role publish, and cert:reader has read"},
		{"cert:reader subscribe a", "true", "no grant limits cert:reader"},
		{"cert:fenced publish a", "false", "cert:fenced has read"},
		{"cert:fenced subscribe a", "true", "no grant limits cert:fenced"},
		{"cert:host manage a", "true", "no grant limits cert:host"},
		{"cert:two manage a", "true", "no grant limits cert:two"},
		{"cert:old manage a", "false", "expired 1970-01-01T00:00:00Z; cert:old matches no known principal"},
	} {
		check(w, row[0], row[1], row[2])
	}
	w.group.Must(fsm.SetAccessDefault{Deny: true})
	check(w, "anonymous publish a", "false", "anonymous has no grant, and the access default is deny")
	check(newFixture(t), "anonymous publish a", "true", "no grant limits anonymous")
}

// announcing is the cluster east, with links to the first three topics, and a cluster that sends without TLS.
type announcing struct{ apitest.RemoteCluster }

func (announcing) Announced() []federation.Announcement {
	return []federation.Announcement{{ClusterID: "plain", Links: []federation.AnnouncedLink{{From: "p", To: 1}, {From: "p", To: 2}}},
		{Name: "east", Links: []federation.AnnouncedLink{{From: "e", To: 1}, {From: "e", To: 2}, {From: "e", To: 3}}}}
}

// everyTopicCounted has subscribers on a.x and secret.
type everyTopicCounted struct{ floehttp.Clients }

func (everyTopicCounted) List(context.Context, floehttp.ClientQuery) (api.Clients, error) {
	return api.Clients{}, nil
}

func (everyTopicCounted) CountSubscribers(context.Context, []string) api.SubscriberCounts {
	return api.SubscriberCounts{Topics: []api.SubscriberCount{{Name: "a.x", Protocols: map[string]int{"nats": 1}}, {Name: "secret"}}}
}

// pipelined proposes several ops at once, as a real cluster does. Like that, it checks no grant.
type pipelined struct{ floehttp.Cluster }

func (g pipelined) ProposeEach(ctx context.Context, ops []fsm.Op, from string) (results []fsm.Result, errs []error) {
	for _, op := range ops {
		result, err := g.Propose(ctx, op, from)
		results, errs = append(results, result), append(errs, err)
	}
	return results, errs
}

func TestHandlersApplyTheGrant(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.Cluster, c.Clusters, c.Clients = pipelined{c.Cluster}, announcing{}, everyTopicCounted{}
	})
	start := w.group.View().Index
	w.group.Must(fsm.CreateTopic{Name: "seen"}, fsm.Link{From: "seen", To: "a.x"}, fsm.Link{From: "a.x", To: "secret"},
		fsm.CreateTopic{Name: "a.local"}, fsm.Link{From: "seen", To: "a.local"},
		grantOn("anonymous"), grantOn("10.0.0.0/8", "secret"), grantOn("cluster:east", "a.x"),
		fsm.SetGrant{Grant: access.Grant{Who: "token:team", Manage: []string{"a.>"}, Subscribe: []string{"seen", "east/*"}}})
	for _, row := range [][4]string{ // the token, the request, and texts that the response has and lacks
		{"team", "GET /v1/subscribers/counts", "a.x", "secret"},
		{"team", "GET /v1/trace/topic?topic=a.x", "your grant hides", "secret"},
		{"root", "GET /v1/trace/topic?topic=a.x", "secret", "your grant hides"},
		{"team", "GET /v1/links/incoming", `"east/e","to":"seen"`, "plain"},
		{"team", "GET /v1/links/incoming?topic=a.x", "cluster:east", "denied"},
		{"team", "GET /v1/links/incoming?topic=seen", `"denied":true`, "a.x"},
		{"root", "GET /v1/links/incoming?topic=a.x", `"plain","denied":true`, "secret"},
		{"root", "GET /v1/links/incoming?topic=secret", `"plain"}`, "seen"},
		{"root", `POST /v1/access?check=true {"who":"cert:c","subscribe":["a.x","secret"]}`, `"from":"seen"`, `"to":"secret"`},
		{"root", `POST /v1/access?check=true {"who":"cert:c"}`, `"links":[]`, "secret"},
		{"team", fmt.Sprintf(`POST /v1/revert {"to":%d,"check":true}`, start), "403", "secret"},
		{"team", `POST /v1/topics/batch {"names":["a.1","b","a.2"]}`, "lacks manage on 'b'", "secret"},
		{"team", `POST /v1/topics/batch {"names":["a.4","a.5","c"]}`, "lacks manage on 'c'", "secret"},
		{"team", `POST /v1/topics/batch {"names":["a.3"]}`, "a.3", "error"},
		{"team", `POST /v1/apply {"script":"link a.x secret"}`, "subscribe or manage on 'secret'", "exists"},
		{"team", `POST /v1/apply/files {"files":[{"name":"r","text":"newrt|start\nnewrt|end\n"}]}`, "and routes needs", "secret"},
		{"team", `POST /v1/apply {"script":"create a.x a.local seen","prune":true}`, "revert_to", "seen"},
		{"team", `POST /v1/apply {"script":"create a.new","check":true}`, "a.new", "undo"},
		{"team", `POST /v1/apply {"script":"create a.new","prune":true}`, `"destroy"`, "revert_to"},
		{"root", `POST /v1/apply/files {"files":[{"name":"s","text":"access grant cluster:east"}]}`, "200", "undo"},
	} {
		if got := w.withToken(t, row[0], row[1]); !strings.Contains(got, row[2]) || strings.Contains(got, row[3]) {
			t.Errorf("%q: got %s", row, got)
		}
	}
}

func TestRevokingACertificateCoversUnrecordedSubscriptions(t *testing.T) {
	admin := certs.Holder{Principal: "cert:admin", Role: fsm.RoleCluster, Credential: topics.Credential{Ends: time.Now().Unix() + 3600}}
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Principals = seenPrincipals{admin} })
	w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n2"}})
	for _, owner := range []string{"", "cert:old", "cert:admin"} {
		w.group.Must(fsm.Subscribe{Topic: "a.x", Subscription: topics.Subscription{Identity: topics.Identity{Name: "of " + owner}, Owner: owner}})
	}
	if got := w.withToken(t, "root", "GET /v1/access/policy"); strings.Count(got, "has 1 Ice subscription that would outlast") != 2 {
		t.Errorf("the policy lacks its warnings: %s", got)
	}
	for who, want := range map[string]string{"": "no running node", "cert:old": "of cert:old", "cert:admin": "keeps 1", "cert:n2": "n2 did not respond"} {
		if got := w.withToken(t, "root", fmt.Sprintf(`POST /v1/access/revoked {"id":"%032d","who":%q}`, len(who), who)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", who, got, want)
		}
	}
	if left := w.group.View().Graph.Topic("a.x").Subscriptions; len(left) != 2 {
		t.Errorf("subscriptions = %+v", left)
	}
}

// queriedClients records the last query.
type queriedClients struct {
	everyTopicCounted
	last floehttp.ClientQuery
}

func (c *queriedClients) List(_ context.Context, q floehttp.ClientQuery) (api.Clients, error) {
	c.last = q
	return api.Clients{}, nil
}

func TestQueriesForClientsCarryTheGrant(t *testing.T) {
	clients := new(queriedClients)
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clients = clients })
	for request, want := range map[string]string{
		"GET /v1/clients?match=a.*&protocol=ice&node=n1": "a.*[ice]n1", "GET /v1/trace/topic?topic=a.subject": "a.subject[nats http]",
	} {
		body := w.withToken(t, "team", request)
		if q := clients.last; fmt.Sprint(q.Match, q.Protocols, q.Node) != want || q.Limit == 0 || q.Permissions.Allows(access.See, "secret") {
			t.Errorf("%s asked for %+v: %s", request, q, body)
		}
	}
}

// threeSubscribers has a subscriber of a.x, one of a hidden topic, and one of all topics.
type threeSubscribers struct{ floehttp.Clients }

func (threeSubscribers) List(_ context.Context, q floehttp.ClientQuery) (page api.Clients, _ error) {
	for id, pattern := range map[string]string{"reader": "a.x", "outsider": "secret", "recorder": ">"} {
		if pattern == ">" && q.Permissions != nil { // as a grant that names the topic would narrow it
			pattern = "a.x"
		}
		page.Clients = append(page.Clients, api.Client{ID: id, Protocol: "nats", Subscriptions: []string{pattern}})
	}
	return page, nil
}

func TestPlanUnderAGrantNamesOnlyThoseWhoSubscribeToItsTopicsByName(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clients = threeSubscribers{} })
	for request, want := range map[string]string{
		"DELETE /v1/topics/plan?name=a.x":                                  `"connected":1,"clients":["reader at "]`,
		`POST /v1/apply {"script":"create a.y","prune":true,"check":true}`: `"kept":["a.x"]`,
	} {
		body := w.withToken(t, "team", request)
		if !strings.Contains(body, want) || strings.Contains(body, "secret") || strings.Contains(body, "outsider") {
			t.Errorf("%s: got %s, want %s", request, body, want)
		}
	}
}

func (c *queriedClients) Disconnect(_ context.Context, id string, p *access.Permissions) (api.Client, error) {
	return api.Client{ID: id}, p.Check(access.Manage, "secret")
}

func TestDisconnectCarriesTheGrant(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clients = new(queriedClients) })
	for token, want := range map[string]string{"root": "disconnected c1", "team": "lacks manage"} {
		if got := w.withToken(t, token, "DELETE /v1/clients?id=c1"); !strings.Contains(got, want) {
			t.Errorf("%s: %s", token, got)
		}
	}
}
