package access

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// newSSLSite prepares a node with --ice-ssl, and the certificates root, operate, publish and read.
func newSSLSite(t *testing.T) *site {
	t.Parallel()
	s := &site{Node: floetest.NewNode(t, "n1"), t: t, root: principal{cert: "root"}}
	signed := [][]string{{"node", "--id", "n1", "--host", s.IP}, {"client", "--name", "root", "--role", "cluster"}}
	for _, role := range []string{"operate", "publish", "read"} {
		signed = append(signed, []string{"client", "--name", role, "--role", role})
	}
	s.certs = floetest.Certs(t, "demo", signed...)
	s.Flags = append(floetest.WithCerts(s.certs, "n1"), "--ice-ssl=:10001")
	return s
}

func (s *site) sslEndpoint() string { return harness.Endpoint("ssl", s.IP, "10001") }

func (s *site) overSSL(p principal) peers.Service { return s.iceAt(s.sslEndpoint(), p) }

// Ice reuses its first connection, so only a reconnect shows which endpoint of a proxy it prefers.
func TestRunningSSLPublisherKeepsItsGrantAfterARestart(t *testing.T) {
	s := newSSLSite(t)
	s.Start("--nats=:4222")
	s.awaitReady()
	s.admin("create", "T")
	s.admin("access", "grant", "cert:publish", "--publish", "T")
	s.admin("access", "default", "deny")
	publisher := peers.StartPublisher(t, s.overSSL(principal{cert: "publish"}), peers.CPP, "T", "--gate")

	s.Stop()
	s.Start("--nats=:4222")
	s.awaitReady()
	observer := s.nats(s.root)
	events := observer.subscribe("T", "")

	publisher.Send("go")
	if got := publisher.Result(); got.Acked != 1 {
		t.Fatalf("after the restart: %+v, want one accepted event", got)
	}
	observer.next(events)
}

// The node delivers to an ssl subscriber with its own certificate. If that subscriber is one of its own objects, an
// event is a call by the node.
func TestSubscribingTheNodesOwnObjectsNeedsWhatCallingThemNeeds(t *testing.T) {
	s := newSSLSite(t)
	s.Start("--ice-allow", "change=cert; publish=cert; subscribe=cert,127.0.0.0/8")
	s.awaitReady()
	s.admin("create", "T", "V")
	admin := s.http(s.root)
	status, err := admin.Status(t.Context())
	check(t, err)
	v, err := admin.Topic(t.Context(), "V")
	check(t, err)
	anonymous := s.iceAt(harness.Endpoint("tcp", s.IP, floetest.IcePort), principal{})

	for _, identity := range []string{"IceStorm/topic.V", "IceStorm/TopicManager", "IceStorm/V.publish", "IceStorm/V.link",
		fmt.Sprint(status.ClusterID, "/", v.ID)} {
		proxy := identity + ":" + s.sslEndpoint()
		check(t, s.callIce(s.overSSL(s.root), "call", proxy, "ice_ping"))

		refusal := s.callIce(anonymous, "subscribe", "T", proxy)
		if admin.Unsubscribe(t.Context(), "T", identity) == nil {
			t.Errorf("a client without a certificate subscribed %s", identity)
			continue
		}
		wantPart(t, "the refusal of "+identity, fmt.Sprint(refusal), "--ice-allow")
	}

	subscriber := peers.Subscribe(t, anonymous, peers.CPP, "V")
	check(t, s.callIce(s.overSSL(s.root), "subscribe", "T", "IceStorm/V.publish:"+s.sslEndpoint()))
	peers.Publish(t, s.overSSL(s.root), peers.CPP, "T", "--transport", "ssl")
	subscriber.WaitEvents(1)
}

func TestAnotherClustersAdministratorNeedsAGrantOverIce(t *testing.T) {
	s := newSSLSite(t)
	other := floetest.Certs(t, "other", []string{"client", "--name", "their-root", "--role", "cluster"},
		[]string{"node", "--id", "their-node"})
	bothCAs := harness.ReadFile(t, filepath.Join(s.certs, "ca.crt")) + harness.ReadFile(t, filepath.Join(other, "ca.crt"))
	s.Start("--ice-tls-ca", harness.TempFile(t, bothCAs))
	s.awaitReady()
	s.admin("access", "default", "deny")

	destroys := func(p principal, topic string) bool {
		_ = s.callIce(s.overSSL(p), "call", "IceStorm/topic."+topic+":"+s.sslEndpoint(), "destroy")
		return !strings.Contains(s.admin("topics"), topic+"\n")
	}
	for _, name := range []string{"their-root", "their-node"} {
		for _, file := range []string{name + ".crt", name + ".key"} {
			check(t, os.Rename(filepath.Join(other, file), filepath.Join(s.certs, file)))
		}
		s.admin("create", name)

		if destroys(principal{cert: name}, name) {
			t.Errorf("%s destroyed a topic without a grant", name)
			continue
		}
		s.admin("access", "grant", "cert:"+name, "--manage", name)
		if !destroys(principal{cert: name}, name) {
			t.Errorf("%s cannot destroy a topic despite its grant", name)
		}
	}

	s.admin("create", "ours")
	if !destroys(s.root, "ours") {
		t.Error("this cluster's administrator cannot destroy a topic")
	}
}

// Many Ice programs call create first, and retrieve only after TopicExists.
func TestCreateOfAnExistingTopicAnswersTopicExistsToEveryRole(t *testing.T) {
	s := newSSLSite(t)
	s.Start()
	s.awaitReady()
	s.admin("create", "T")

	for _, role := range []string{"read", "publish", "operate"} {
		err := s.callIce(s.overSSL(principal{cert: role}), "create", "T")
		wantPart(t, "create with the role "+role, fmt.Sprint(err), "TopicExists")
	}
}
