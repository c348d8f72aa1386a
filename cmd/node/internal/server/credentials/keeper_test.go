package credentials

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/absence"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/certs"
	"floe/transport/ice/proto"
)

// site is three keepers that share one state. It has one subscription, whose certificate lasts a minute.
type site struct {
	*fakecluster.Cluster
	t         *testing.T
	ca, other *testca.CA
	nodes     map[string]*node
	// serving is the certificate at the subscriber's endpoint, if that is up.
	serving atomic.Pointer[tls.Certificate]
}

type node struct {
	*site
	id       string
	source   *certs.Source
	trust    func(...*testca.CA)
	handlers map[string]cluster.Handler
	down     atomic.Bool
	withheld atomic.Bool
}

func (n *node) ID() string                              { return n.id }
func (n *node) Alive(string) bool                       { return true }
func (n *node) Handle(method string, h cluster.Handler) { n.handlers[method] = h }

func (n *node) Call(ctx context.Context, to, method string, body []byte) ([]byte, error) {
	if n.down.Load() || n.nodes[to].down.Load() {
		return nil, net.ErrClosed
	}
	return n.nodes[to].handlers[method](ctx, n.id, body)
}

func (s *site) do(op fsm.Op) {
	if _, err := s.Commit(op); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) present(c tls.Certificate) certs.Holder {
	h, err := s.nodes["n2"].source.Identify(testca.Presented(c), netip.MustParseAddr("10.0.0.1"))
	if err != nil {
		s.t.Fatal(err)
	}
	return h
}

func (s *site) dial(context.Context, string, string) (net.Conn, error) {
	c := s.serving.Load()
	if c == nil {
		return nil, net.ErrClosed
	}
	near, far := net.Pipe()
	go tls.Server(far, &tls.Config{Certificates: []tls.Certificate{*c}, SessionTicketsDisabled: true}).Handshake()
	return near, nil
}

func startSite(t *testing.T, changes ...func(*node, *Keeper)) *site {
	s := &site{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t, nodes: map[string]*node{},
		ca: testca.New(t, "demo"), other: testca.New(t, "demo")}
	s.do(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion})
	s.do(fsm.CreateTopic{Name: "t"})
	s.StoreConfiguration(s.View().Index+1, raft.Configuration{Servers: []raft.Server{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, id := range []string{"n1", "n2", "n3"} {
		n := &node{site: s, id: id, handlers: map[string]cluster.Handler{}}
		n.source, n.trust = testca.Trust(t, s.ca, s.other)
		s.nodes[id] = n
		s.do(fsm.SetMember{Member: fsm.Member{ID: id}})
		k := &Keeper{Cluster: n, Ice: n.source, Dial: s.dial, Log: hclog.NewNullLogger(),
			Withhold: func(serials map[uint64]bool) { n.withheld.Store(len(serials) > 0) }}
		for _, change := range changes {
			change(n, k)
		}
		k.Serve()
		defer running.Go(func() { _ = k.Run(t.Context()) })
	}
	proxy, _ := proto.ParseProxy("s:ssl -h 127.0.0.1 -p 1")
	h := s.present(s.ca.Client("a", fsm.RoleRead, time.Minute))
	s.do(fsm.Subscribe{Topic: "t", Subscription: topics.Subscription{Owner: h.Principal,
		Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11), Credentials: []topics.Credential{h.Credential}}})
	return s
}

// after checks the state of the subscription on n1 after some time.
func (s *site) after(d time.Duration, want string) {
	s.t.Helper()
	time.Sleep(d)
	got := "receiving"
	if len(s.View().Graph.Topic("t").Subscriptions) == 0 {
		got = "removed"
	} else if s.nodes["n1"].withheld.Load() {
		got = "withheld"
	}
	if got != want {
		s.t.Fatalf("the subscription is %s, want %s", got, want)
	}
}

func TestSubscriptionEndsWithItsCertificateUnlessRenewed(t *testing.T) {
	for name, story := range map[string]func(*site){
		"expires with a node down": func(s *site) {
			s.nodes["n3"].down.Store(true)
			s.present(s.ca.Client("b", fsm.RoleRead, time.Hour))
			s.serving.Store(new(testca.New(s.t, "demo").Client("a", fsm.RoleRead, time.Hour)))
			s.after(59*time.Second, "receiving")
			s.after(2*time.Second, "removed")
		},
		"expires on a node that is alone": func(s *site) {
			s.nodes["n2"].down.Store(true)
			s.nodes["n3"].down.Store(true)
			s.after(61*time.Second, "withheld")
		},
		"renewed while there is no quorum": func(s *site) {
			s.Fail(net.ErrClosed)
			s.after(61*time.Second, "withheld")
			s.present(s.ca.Client("a", fsm.RoleRead, time.Hour))
			s.Fail(nil)
			s.after(time.Second, "receiving")
		},
		"renewed at a node that then fails": func(s *site) {
			s.present(s.ca.Client("a", fsm.RoleRead, 2*time.Minute))
			s.after(time.Second, "receiving")
			s.nodes["n2"].down.Store(true)
			s.after(118*time.Second, "receiving")
			s.after(2*time.Second, "removed")
		},
		"renewed only at its endpoint": func(s *site) {
			s.serving.Store(new(s.ca.Client("a", fsm.RoleRead, time.Hour)))
			s.after(62*time.Second, "receiving")
		},
		"is durable, and waits for a renewal": func(s *site) {
			s.do(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "t", Durable: true, Keep: time.Minute}})
			s.after(100*time.Second, "withheld")
			if n := len(s.Proposals()); n > 0 {
				s.t.Errorf("%d proposals while it waited", n)
			}
			s.serving.Store(new(s.ca.Client("a", fsm.RoleRead, 10*time.Second)))
			s.after(6*time.Second, "receiving")
			s.after(62*time.Second, "withheld")
			s.after(4*time.Second, "removed")
		},
		"loses its CA node by node": func(s *site) {
			s.nodes["n1"].trust(s.other)
			s.nodes["n2"].trust(s.other)
			s.after(time.Second, "receiving")
			s.nodes["n3"].down.Store(true)
			s.after(time.Second, "withheld")
			s.nodes["n3"].trust(s.other)
			s.nodes["n3"].down.Store(false)
			s.after(time.Second, "removed")
		},
		"moves to another CA": func(s *site) {
			s.present(s.other.Client("a", fsm.RoleRead, time.Hour))
			for _, n := range s.nodes {
				n.trust(s.other)
			}
			s.after(2*time.Minute, "receiving")
		},
	} {
		t.Run(name, func(t *testing.T) { virtual.Test(t, func(t *testing.T) { story(startSite(t)) }) })
	}
}

// failFirstDial makes each node's first attempt to ask the subscriber fail, after calling meanwhile.
func failFirstDial(meanwhile func(*node)) func(*node, *Keeper) {
	return func(n *node, k *Keeper) {
		var dialed atomic.Bool
		k.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if dialed.Swap(true) {
				return n.dial(ctx, network, address)
			}
			time.Sleep(time.Millisecond) // all nodes have reached their verdicts
			meanwhile(n)
			return nil, net.ErrClosed
		}
	}
}

func TestNodeThatWasAwayAsksTheSubscriberAgain(t *testing.T) {
	absence.Each(t, func(t *testing.T, away *absence.Node) {
		s := startSite(t, func(_ *node, k *Keeper) { k.Presence = away.Watch }, failFirstDial(func(*node) {
			away.Leave(10 * time.Second)
			_ = away.IO()
			time.Sleep(5 * time.Second)
		}))
		s.serving.Store(new(s.ca.Client("a", fsm.RoleRead, time.Hour)))
		s.after(90*time.Second, "receiving")
	})
}

func TestMinorityOfTheVotersRemovesNoSubscription(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startSite(t)
		servers := []raft.Server{{ID: "n1"}, {ID: "n2", Suffrage: raft.Nonvoter}, {ID: "n3"}}
		s.StoreConfiguration(s.View().Index+1, raft.Configuration{Servers: servers})
		s.nodes["n3"].down.Store(true)
		s.after(90*time.Second, "withheld")
	})
}

func TestCAThatReturnsBeforeTheRemovalKeepsItsSubscriptions(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startSite(t, failFirstDial(func(*node) { time.Sleep(3 * time.Second) }))
		s.after(time.Second, "receiving")
		for _, n := range s.nodes {
			n.trust(s.other)
		}
		s.after(time.Second, "withheld")
		for _, n := range s.nodes {
			n.trust(s.ca)
		}
		s.after(10*time.Second, "receiving")
	})
}
