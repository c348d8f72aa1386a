package access

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/fsm"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/poll"
	"floe/scripts/floetest/testca"
	"floe/scripts/suite/ice"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// secureSite is a node with TLS on HTTP, NATS and Ice. It trusts two CAs, and has the topics publish.x and subscribe.x.
type secureSite struct {
	*site
	ca, old  *testca.CA
	observer natsClient
	events   *nats.Subscription
}

func startSecureSite(t *testing.T) *secureSite {
	t.Parallel()
	s := &secureSite{site: &site{Node: floetest.NewNode(t, "n1"), t: t, root: principal{cert: "root"}}, old: testca.New(t, "demo")}
	s.certs = floetest.Certs(t, "demo", []string{"node", "--id", "n1", "--host", s.IP}, []string{"client", "--name", "root", "--role", "cluster"})
	authority, err := certs.LoadAuthority(s.certs)
	check(t, err)
	s.ca = testca.From(t, authority)
	testca.Write(t, s.files(s.root).CA, s.ca, s.old)
	s.Start(append(floetest.WithCerts(s.certs, "n1"), "--nats=:4222", "--ice-ssl=:10001", "--allow-from=nats=198.51.100.0/24")...)
	floetest.Eventually(t, floetest.Patience, func() error { return s.http(s.root).Ready(t.Context()) })
	s.admin("create", "publish.x", "subscribe.x")
	s.observer = s.nats(s.root)
	s.events = s.observer.subscribe(">", "")
	return s
}

// connections are one open connection of each protocol, all with the same certificate.
type connections struct {
	http *client.Client
	nats natsClient
	ice  *ice.Conn
}

func (s *secureSite) dialIce(cert tls.Certificate) (*ice.Conn, error) {
	conn, err := tls.Dial("tcp", net.JoinHostPort(s.IP, "10001"), s.presenting(cert))
	check(s.t, err)
	s.t.Cleanup(func() { conn.Close() })
	return ice.Open(conn, floetest.Patience)
}

func (s *secureSite) presenting(cert tls.Certificate) *tls.Config {
	config := s.tls(principal{})
	config.Certificates = []tls.Certificate{cert}
	return config
}

func (s *secureSite) connect(cert tls.Certificate) connections {
	overIce, err := s.dialIce(cert)
	check(s.t, err)
	overHTTP := client.New(client.Config{Addresses: []string{s.HTTP()}, Timeout: floetest.Patience, TLS: s.presenting(cert)})
	s.t.Cleanup(overHTTP.Close)
	return connections{overHTTP, connectNATS(s.t, s.Node, principal{}, s.presenting(cert)), overIce}
}

// publishers returns a function for each protocol that publishes and waits for the node.
func (c connections) publishers() map[string]func(topic string) error {
	return map[string]func(string) error{
		"http": func(topic string) error { return c.http.Publish(c.nats.t.Context(), api.Publish{Topic: topic}) },
		"nats": func(topic string) error {
			return cmp.Or(c.nats.Publish(topic, nil), c.nats.FlushTimeout(floetest.Patience))
		},
		"ice": func(topic string) error {
			_, err := c.ice.Call(ice.Request{Identity: proto.Identity{Category: "IceStorm", Name: topic + ".publish"}, Operation: "tick"}, floetest.Patience)
			return err
		},
	}
}

// wantPublishes checks on which of the two topics each protocol's events arrive.
func (s *secureSite) wantPublishes(when string, publishers map[string]func(string) error, want string) {
	s.t.Helper()
	for protocol, publish := range publishers {
		s.observer.received(s.events)
		err := errors.Join(publish("publish.x"), publish("subscribe.x"))
		wantText(s.t, fmt.Sprintf("%s, over %s (%v)", when, protocol, err), strings.Join(s.observer.received(s.events), " "), want)
	}
}

// iceSubscriber serves with a certificate over ssl. It returns its proxy and the number of its events.
func (s *secureSite) iceSubscriber(name string, cert tls.Certificate) (proto.Proxy, *atomic.Int32) {
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
	check(s.t, err)
	events := new(atomic.Int32)
	server := ice.Serve(l, func(*proto.Request) { events.Add(1) })
	s.t.Cleanup(server.Close)
	proxy, err := proto.ParseProxy(fmt.Sprintf("%s:ssl -h 127.0.0.1 -p %d", name, server.Endpoint().Port))
	check(s.t, err)
	return proxy, events
}

func (c connections) subscribeIce(proxy proto.Proxy) error {
	return c.ice.Subscribe(proto.Identity{Category: "IceStorm", Name: "topic.subscribe.x"}, nil, proxy, floetest.Patience)
}

func (s *secureSite) subscribed(name string) bool {
	return strings.Contains(s.admin("subscribers", "subscribe.x"), name)
}

const bothTopics = "publish.x subscribe.x"

func TestGrantChangesApplyToOpenConnectionsOfEveryProtocol(t *testing.T) {
	s := startSecureSite(t)
	s.admin("routes", "load", harness.TempFile(t, "newrt|start\nmse|500|-1|topic:publish.x\nmse|501|-1|topic:subscribe.x\nnewrt|end|2\n"))
	cert := s.ca.Client("team", fsm.RoleOperate, time.Hour)
	c := s.connect(cert)
	publishers, all := c.publishers(), c.nats.subscribe(">", "")
	publishers["rmr"] = s.rmrDriver(principal{}, natsClient{}).publish
	proxy, _ := s.iceSubscriber("listener", cert)
	for _, step := range [][2]string{
		{"grant publish.x", "publish.x"}, {"grant subscribe.x", "subscribe.x"}, {"grant *.x", bothTopics}, {"grant publish.*", "publish.x"},
		{"revoke", bothTopics}, {"default deny", ""}, {"grant *.x", bothTopics}, {"revoke", ""}, {"default allow", bothTopics},
	} {
		_ = c.subscribeIce(proxy) // may be denied, or exist
		before := s.subscribed("listener")
		verb, argument, _ := strings.Cut(step[0], " ")
		for _, who := range []string{"cert:team", "127.0.0.0/8"} {
			args := map[string][]string{"grant": {who, "--publish", argument, "--subscribe", argument}, "revoke": {who, "--allow-widening"}, "default": {argument}}
			s.admin(append([]string{"access", verb}, args[verb]...)...)
		}
		s.wantPublishes(step[0], publishers, step[1])
		c.nats.received(all)
		s.observer.publish("publish.x", "subscribe.x")
		wantText(t, step[0]+", received over NATS", strings.Join(c.nats.received(all), " "), step[1])
		wantText(t, step[0]+", Ice subscription", fmt.Sprint(s.subscribed("listener")), fmt.Sprint(before && strings.Contains(step[1], "subscribe.x")))
	}
}

func TestOpenConnectionsAndSubscriptionsEndWithTheirCertificate(t *testing.T) {
	s := startSecureSite(t)
	s.admin("access", "grant", "anonymous")
	for _, event := range []string{"revoked", "untrusted", "expired"} {
		ca, life := s.ca, time.Hour
		switch event {
		case "untrusted":
			ca = s.old
		case "expired":
			life = 6 * time.Second
		}
		cert, first, second := ca.Client(event, fsm.RoleOperate, life), ca.Client("keeps", fsm.RoleRead, life), s.ca.Client("keeps", fsm.RoleRead, time.Hour)
		c := s.connect(cert)
		stream, err := c.http.Subscribe(t.Context(), []string{"subscribe.x"})
		check(t, err)
		defer stream.Close()
		ending, _ := s.iceSubscriber("ending", cert)
		renewing, renewedEvents := s.iceSubscriber("renewing-"+event, second)
		check(t, c.subscribeIce(ending))
		check(t, s.connect(first).subscribeIce(renewing))
		s.wantPublishes("before it is "+event, c.publishers(), bothTopics)

		switch event {
		case "revoked":
			wantPart(t, "subscribing again", fmt.Sprint(s.connect(second).subscribeIce(renewing)), "AlreadySubscribed")
			s.admin("cert", "revoke", certs.ID(first.Leaf))
			wantPart(t, "revoking", s.admin("cert", "revoke", certs.ID(cert.Leaf)), "of cert:revoked\nunsubscribed ending from subscribe.x")
		case "untrusted":
			testca.Write(t, s.files(s.root).CA, s.ca)
		}
		for err == nil {
			_, err = stream.Next()
		}
		wantPart(t, "the end of the stream", err.Error(), "certificate")
		poll.Until(t, "NATS and the Ice subscription end when "+event, func() bool { return c.nats.IsClosed() && !s.subscribed("ending") })
		poll.Until(t, "the Ice connection ends", func() bool { return !strings.Contains(s.admin("clients", "--json"), "cert:"+event) })
		s.wantPublishes(event, c.publishers(), "")
		if again, err := s.dialIce(cert); err == nil && (event != "untrusted" || again.Ping(floetest.Patience) == nil) {
			t.Errorf("Ice accepts a new connection whose certificate is %s", event)
		}
		s.observer.publish("subscribe.x")
		poll.Until(t, "the subscriber that renewed has all events", func() bool { return renewedEvents.Load() == 4 })
	}
}

func TestCommandsPointOutMistakes(t *testing.T) {
	s := startSecureSite(t)
	s.connect(s.ca.Client("dashboard", fsm.RoleRead, time.Hour))
	team := s.addToken("team", "--manage", "publish.>")
	s.admin("link", "publish.x", "subscribe.x")
	backup := filepath.Join(t.TempDir(), "backup")
	leaf, err := os.ReadFile(s.files(s.root).Cert)
	check(t, err)
	wantPart(t, "trace", s.must(team, "trace", "topic", "publish.x"), "targets that your grant hides")
	for _, step := range [][2]string{
		{"access grant cert:dashbord", `did you mean "cert:dashboard"?`},
		{"access grant token:team --publish east/>", "widens access: token:team gains publish on east/>\nwarning: the pattern east/>"},
		{"access list", "no grant: cert:dashboard (all topics, role read)"},
		{"access check cert:dashboard publish a", "denied: publish needs the role publish"},
		{"access revoke token:team --allow-widening", "widens access: token:team gains access to all topics"},
		{"access default deny --check", "cert:dashboard would lose access to topics: n1/ice-"},
		{"access default", "allow"},
		{"access default deny", "cert:dashboard loses access to topics: n1/nats-"},
		{"access check token:team subscribe a", "denied: token:team has no grant, and the access default is deny"},
		{"access check cert:root manage a", "allowed"},
		{"token add late --role operate", "token:late has no access until"},
		{"access default allow --check", "widens access"},
		{"cert revoke " + s.files(s.root).Cert, "this request uses that certificate"},
		{"cert revoke " + s.files(principal{cert: "n1"}).Cert, "node n1 uses this certificate"},
		{"cert revoke " + s.ca.File, "is a CA"},
		{"cert revoke " + harness.TempFile(t, string(leaf)+string(leaf)), "several holders"},
		{"cert revoke " + strings.Repeat("0", 32), "no running node has seen"},
		{"export " + t.TempDir(), "the revocation of 1 certificate"},
		{"status", ":4222  loopback and 198.51.100.0/24"},
		{"backup " + backup, "2 tokens"},
	} {
		o := s.as(s.root, strings.Fields(step[0])...)
		if wantPart(t, step[0], o.Stdout+o.Stderr, step[1]); strings.Contains(o.Stdout, "cert:root loses") {
			t.Errorf("the administrator is listed: %v", o)
		}
	}
	wantPart(t, "an open copy", floetest.StartNode(t, "fresh").Floe("restore", backup, "--with-access=false", "--standby").Stderr,
		"the access default deny, 1 revoked certificate")
	s.must(team, "status")
	s.refused(team, "the access default is deny", "topics")
	s.refused(team, "the access default is deny", "routes", "show")

	s.admin("access", "grant", "cert:visitor", "--subscribe", ">")
	s.ca.Cluster = "staging"
	visitor, err := s.dialIce(s.ca.Client("visitor", fsm.RoleCluster, time.Hour))
	check(t, err)
	wantPart(t, "another cluster's certificate", fmt.Sprint(visitor.Ping(floetest.Patience)), "anonymous lacks")
}
