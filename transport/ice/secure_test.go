package ice

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// dialTLS connects to a new ssl listener with a certificate of the role.
func (svc *testService) dialTLS(t *testing.T, role fsm.Role, staysSecure bool) *peer {
	t.Helper()
	cert := []tls.Certificate{testca.New(t, "demo").Client("c", role, time.Hour)}
	l := memnet.Listen(t)
	go svc.Serve(l, server.Transport{Name: "ssl", StaysSecure: staysSecure,
		TLS: &tls.Config{Certificates: cert, ClientAuth: tls.RequestClientCert}})
	c := &peer{t: t, conn: tls.Client(memnet.Dial(t, l.Addr().String()), &tls.Config{Certificates: cert, InsecureSkipVerify: true})}
	if _, err := c.message(); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSecureClientsGetNoPlaintextStreamEndpoint(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		endpoints := []string{"tcp -h tcphost -p 1", "udp -h udphost -p 1", "ssl -h sslhost -p 2", "ws -h wshost -p 3", "wss -h wsshost -p 4"}
		far := proto.NewProxy(obj("Far", "topic.x"), proto.Endpoint{Type: proto.EndpointTCP, Host: "farhost", Port: 1})
		g := newGroup(t, "IceStorm", append(makeTopics("a", "b"), fsm.Link{From: "a", To: "b"},
			fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity(far.Identity), Proxy: marshal(&far)}},
			fsm.SetMember{Member: fsm.Member{ID: "n2", Addresses: map[string][]string{"ice": endpoints}}})...)
		g.servers("n1", "n2")
		f := startService(t, g, func(c *Config) { c.Endpoints = endpoints })
		a, node := obj("IceStorm", "topic.a"), obj("IceStorm", "node0")
		for _, stays := range []bool{true, false} {
			c, fresh := f.dialTLS(t, fsm.RoleOperate, stays), fmt.Sprint(stays)
			for _, call := range []struct {
				target proto.Identity
				op     string
				mode   byte
				params func([]byte) []byte
				also   string
			}{
				{finderID, "getTopicManager", proto.ModeNormal, nil, ""},
				{manager, "create", proto.ModeNormal, str(fresh), ""},
				{manager, "createOrRetrieve", proto.ModeNormal, str("a"), ""},
				{manager, "retrieve", proto.ModeIdempotent, str("a"), ""},
				{manager, "retrieveAll", proto.ModeIdempotent, nil, ""},
				{manager, "getReplicaNode", proto.ModeIdempotent, nil, ""},
				{node, "nodes", proto.ModeIdempotent, nil, ""},
				{node, "query", proto.ModeIdempotent, nil, ""},
				{a, "getPublisher", proto.ModeIdempotent, nil, "udphost"},
				{a, "getNonReplicatedPublisher", proto.ModeIdempotent, nil, "udphost"},
				{a, "getLinkProxy", proto.ModeIdempotent, nil, ""},
				{a, "getLinkInfoSeq", proto.ModeIdempotent, nil, "farhost"},
				{a, "subscribeAndGetPublisher", proto.ModeNormal, subscribeParams(nil, proto.NewProxy(obj("s", fresh), far.Endpoints...)), ""},
				{locatorID, "findAdapterById", proto.ModeIdempotent, str(clusterAdapter), ""},
				{locatorID, "findObjectById", proto.ModeIdempotent, func(b []byte) []byte { return proto.AppendIdentity(b, a) }, ""},
			} {
				r := c.call(call.target, call.op, call.mode, call.params)
				has := func(host string) bool { return bytes.Contains(r.Encaps, []byte(host)) }
				if r.Err() != nil || has("tcphost") == stays || has("wshost") == stays || !has("sslhost") || !has("wsshost") || !has(call.also) {
					t.Errorf("%s, stays secure %t: got %q, %v", call.op, stays, r.Encaps, r.Err())
				}
			}
		}
	})
}

func TestRoleAppliesWithoutGrants(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for role, want := range map[fsm.Role]string{
			fsm.RoleRead:    "exists denied denied ok denied",
			fsm.RolePublish: "exists denied ok ok denied",
			fsm.RoleOperate: "exists ok ok ok ok",
		} {
			g := newGroup(t, "IceStorm", fsm.CreateTopic{Name: "a"})
			f := startService(t, g, func(c *Config) { c.Server.Verify = func([]*x509.Certificate) error { return nil } })
			c, a := f.dialTLS(t, role, true), obj("IceStorm", "topic.a")
			subscriber := proto.NewProxy(obj("s", "x"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: 1})
			got := outcomes(
				c.call(manager, "create", proto.ModeNormal, str("a")),
				c.call(manager, "create", proto.ModeNormal, str("b")),
				c.call(obj("IceStorm", "a.publish"), "tick", proto.ModeNormal, nil),
				c.call(a, "subscribeAndGetPublisher", proto.ModeNormal, subscribeParams(nil, subscriber)),
				c.call(a, "destroy", proto.ModeNormal, nil))
			if got != want {
				t.Errorf("%s: got %s, want %s", role, got, want)
			}
		}
	})
}

func TestCreateDoesNotRevealAHiddenTopic(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm", append(makeTopics("hidden"), fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous, Publish: []string{"new"}}})...)
		g.ahead = makeTopics("new") // created through another node
		c := startService(t, g, nil).dial(t)
		got := outcomes(c.call(manager, "create", proto.ModeNormal, str("new")), c.call(manager, "create", proto.ModeNormal, str("hidden")))
		if got != "exists denied" {
			t.Errorf("got %s", got)
		}
	})
}

// outcomes returns a word for each reply.
func outcomes(replies ...proto.Reply) string {
	var words []string
	for _, r := range replies {
		switch text := fmt.Sprint(r.Err()); {
		case r.Err() == nil:
			words = append(words, "ok")
		case bytes.Contains(r.Encaps, []byte(proto.TypeTopicExists)):
			words = append(words, "exists")
		case strings.Contains(text, "permission denied"), strings.Contains(text, "--ice-allow"):
			words = append(words, "denied")
		default:
			words = append(words, text)
		}
	}
	return strings.Join(words, " ")
}

func TestSubscribingAnOwnObjectNeedsTheRulesOfItsOperations(t *testing.T) {
	subscribers := []proto.Identity{manager, obj("IceStorm", "topic.v"), obj("IceStorm", "v.publish"), obj("IceStorm", "v.link"),
		obj("c", "2"), obj("IceStorm", "app"), obj("Far", "v.publish")}
	for rules, want := range map[string]string{
		"":                           "ok ok ok ok ok ok ok",
		"change=cert":                "denied denied ok ok ok ok ok",
		"destroy=none":               "ok denied ok ok ok ok ok",
		"create=none":                "denied ok ok ok ok ok ok",
		"publish=cert":               "ok denied denied denied denied ok ok",
		"forward=none":               "ok denied ok denied denied ok ok",
		"change,publish=127.0.0.0/8": "ok ok ok ok ok ok ok",
	} {
		rules, err := ParseAccess(rules)
		if err != nil {
			t.Fatal(err)
		}
		f := startService(t, newGroup(t, "IceStorm", makeTopics("t", "v")...), func(c *Config) { c.Access = rules })
		c := f.dial(t)
		var replies []proto.Reply
		for _, id := range subscribers {
			proxy := proto.NewProxy(id, proto.Endpoint{Type: proto.EndpointSSL, Host: "alias", Port: 1})
			replies = append(replies, c.call(obj("IceStorm", "topic.t"), "subscribeAndGetPublisher", proto.ModeNormal, subscribeParams(nil, proxy)))
		}
		stored := len(f.group.View().Graph.Topic("t").Subscriptions)
		if got := outcomes(replies...); got != want || stored != strings.Count(want, "ok") {
			t.Errorf("%s: got %s with %d subscriptions, want %s", rules, got, stored, want)
		}
	}
}

func TestCertificateMayRemoveWhatItsAddressHasSubscribed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm", makeTopics("a")...)
		f := startService(t, g, func(c *Config) { c.Server.Verify = func([]*x509.Certificate) error { return nil } })
		c := f.dialTLS(t, fsm.RoleRead, true)
		for i, tt := range []struct{ owner, host, want string }{
			{"127.0.0.1", "10.0.0.9", "ok"},
			{"10.0.0.9", "127.0.0.1", "denied"},
			{"cert:other", "127.0.0.1", "denied"},
			{"", "127.0.0.1", "ok"},
			{"token:importer", "127.0.0.1", "ok"},
			{"", "10.0.0.9", "denied"},
		} {
			p := proto.NewProxy(obj("s", fmt.Sprint(i)), proto.Endpoint{Type: proto.EndpointTCP, Host: tt.host, Port: 1})
			id := topics.Identity(p.Identity)
			g.must(t, fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: id, Proxy: marshal(&p), Owner: tt.owner}})
			got := outcomes(c.call(obj("IceStorm", "topic.a"), "unsubscribe", proto.ModeIdempotent,
				func(b []byte) []byte { return proto.AppendProxy(b, &p, proto.Encoding11) }))
			if gone := g.View().Graph.FindSubscription("a", id) == nil; got != tt.want || gone != (tt.want == "ok") {
				t.Errorf("%+v: got %s, removed %t", tt, got, gone)
			}
		}

		p := proto.NewProxy(obj("s", "granted"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: 1})
		g.must(t, fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity(p.Identity), Proxy: marshal(&p), Owner: "127.0.0.1"}},
			fsm.SetGrant{Grant: access.Grant{Who: "cert:c", Publish: []string{"a"}}})
		publisher := f.dialTLS(t, fsm.RolePublish, true)
		if got := outcomes(publisher.call(obj("IceStorm", "topic.a"), "unsubscribe", proto.ModeIdempotent,
			func(b []byte) []byte { return proto.AppendProxy(b, &p, proto.Encoding11) })); got != "denied" {
			t.Errorf("without the permission to subscribe: %s", got)
		}
	})
}

func TestHandshakeIsReportedOnlyIfTheCertificateIsTheCause(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var reported atomic.Int32
		f := startService(t, newGroup(t, "IceStorm"), func(c *Config) { c.Server.BadCertificate = func(netip.Addr, error) { reported.Add(1) } })
		cert := []tls.Certificate{testca.New(t, "demo").Client("c", fsm.RoleRead, time.Hour)}
		for _, tt := range []struct {
			verdict error
			want    int32
		}{{certs.ErrNoCertificate, 1}, {&tls.CertificateVerificationError{Err: io.EOF}, 1}, {io.ErrUnexpectedEOF, 0}} {
			l := memnet.Listen(t)
			go f.Serve(l, server.Transport{Name: "ssl", TLS: &tls.Config{Certificates: cert,
				VerifyConnection: func(tls.ConnectionState) error { return tt.verdict }}})
			_, err := readMessage(tls.Client(memnet.Dial(t, l.Addr().String()), &tls.Config{InsecureSkipVerify: true}))
			virtual.Wait()
			if got := reported.Swap(0); err == nil || got != tt.want {
				t.Errorf("%v: %d reports, error %v", tt.verdict, got, err)
			}
		}
	})
}
