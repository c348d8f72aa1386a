package age

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

const (
	attemptTime = 10 * time.Second
	stepTime    = 3 * time.Minute
	withNATS    = "--nats=:4222"
	meidType    = 1001
)

// site is one cluster with its clients. The nodes of its Cluster run throughout, and only they are sampled.
type site struct {
	*floetest.Cluster
	t     *testing.T
	name  string
	other *site
	token string

	// These clients stay, so that a leak within one connection shows too.
	admins   []*client.Client // one for each node
	nats     *nats.Conn
	events   *nats.Subscription // to all topics
	sender   *rmrapp.App
	goClient *goClient

	// These are replaced from time to time.
	member *floetest.Node
	app    *rmrapp.App

	round     int
	abandoned map[string]time.Time // when a subscriber last vanished, by topic
	relayed   time.Time            // when the nodes last relayed an RMR message
}

func startSites(t *testing.T) []*site {
	west := startSite(t, "west", 3)
	east := startSite(t, "east", 1)
	west.linkTo(east)
	east.linkTo(west)
	return []*site{west, east}
}

func startSite(t *testing.T, name string, size int) *site {
	s := &site{Cluster: floetest.StartCluster(t, size, withNATS), t: t, name: name, abandoned: map[string]time.Time{}}
	first := s.Nodes[0]
	harness.LoadRoutes(t, first, fmt.Sprintf("newrt|start\nmse|%d|-1|%%meid\nnewrt|end|1\n", meidType))
	root, err := first.Client(floetest.Patience).AddToken(t.Context(), api.NewToken{Name: "root", Role: "cluster"})
	check(t, err)
	s.token = root.Secret
	var addresses []string
	for _, n := range s.Nodes {
		addresses = append(addresses, n.HTTP())
		n.TokenFile = harness.TempFile(t, s.token)
		s.admins = append(s.admins, n.Client(attemptTime))
	}
	s.fillDestroyedTopics()
	s.do("set a policy", func(ctx context.Context) error {
		return errorOf(s.admin().SetPolicy(ctx, api.Policy{Pattern: "t.durable.>", Durable: true, KeepSeconds: 10}))
	})
	for _, topic := range []string{"t.plain.stays", "t.durable.stays", "t.out", "t.in"} {
		s.create(topic)
	}
	s.declareJobs()
	s.goClient = startGoClient(t, goClientConfig{Addresses: addresses, Token: s.token})

	s.nats = s.connectNATS(s.token)
	t.Cleanup(s.nats.Close)
	s.events, err = s.nats.SubscribeSync("t.>")
	check(t, err)
	_, err = s.nats.Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) }) // the requester checks the response
	check(t, err)
	for _, topic := range []string{"t.plain.stays", "t.durable.stays"} {
		server, _ := s.subscribeIce(topic)
		t.Cleanup(server.Close)
	}
	s.sender = s.startApp()
	t.Cleanup(s.sender.Close)
	s.app = s.startApp()
	t.Cleanup(func() { s.app.Close() })
	return s
}

// fillDestroyedTopics fills the record of the last 32,832 destroyed topics, which the churn would take hours to do.
func (s *site) fillDestroyedTopics() {
	var script strings.Builder
	for i := range 500 {
		fmt.Fprintf(&script, "create fill%d\n", i)
	}
	for range 66 {
		for _, text := range []string{script.String(), ""} {
			s.do("apply a script", func(ctx context.Context) error {
				return errorOf(s.admin().Apply(ctx, api.Apply{Script: text, Prune: true, AllowEmpty: true}))
			})
		}
	}
}

func (s *site) linkTo(other *site) {
	s.other = other
	s.Nodes[0].Must("clusters", "add", other.name, other.Peers())
	s.link(api.NewLink{From: "t.out", To: "t.in", Cluster: other.name})
}

// node returns the node that clients use in this round, and admin its client.
func (s *site) node() *floetest.Node  { return s.Nodes[s.round%len(s.Nodes)] }
func (s *site) admin() *client.Client { return s.admins[s.round%len(s.Nodes)] }

// do repeats a step until it succeeds, and fails the test after stepTime. An error of a kind in done means that an
// earlier attempt took effect.
func (s *site) do(what string, step func(context.Context) error, done ...api.Kind) {
	s.t.Helper()
	begun := time.Now()
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(s.t.Context(), attemptTime)
		err := step(ctx)
		cancel()
		var refusal *api.Error
		tookEffect := attempt > 1 && errors.As(err, &refusal) && slices.Contains(done, refusal.Kind)
		if err == nil || tookEffect {
			return
		}
		if time.Since(begun) > stepTime {
			s.t.Fatalf("%s, round %d: %s: %v", s.name, s.round, what, err)
		}
		s.t.Logf("%s, round %d: will retry: %s: %v", s.name, s.round, what, err)
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (s *site) create(topic string) {
	s.do("create "+topic, func(ctx context.Context) error { return errorOf(s.admin().Create(ctx, topic)) }, api.TopicExists)
}

func (s *site) destroy(topic string) {
	s.do("destroy "+topic, func(ctx context.Context) error { return s.admin().Destroy(ctx, topic, false) }, api.NoSuchTopic)
}

func (s *site) link(l api.NewLink) {
	s.do("link "+l.From, func(ctx context.Context) error { return errorOf(s.admin().Link(ctx, l)) }, api.LinkExists)
}

func (s *site) connectNATS(token string) (conn *nats.Conn) {
	s.do("connect over NATS", func(context.Context) (err error) {
		conn, err = nats.Connect(s.node().IP+":4222", nats.Token(token), nats.Timeout(attemptTime))
		return err
	})
	return conn
}

// startApp starts an RMR application at a new address, and waits for its table.
func (s *site) startApp() *rmrapp.App {
	ip := floetest.NewIP(s.t)
	config := rmrapp.Config{Listen: ip + ":4560", Control: ip + ":4561", Keep: 4, Forgiving: true}
	app, err := rmrapp.Start(harness.WithRouteManager(s.node(), config))
	check(s.t, err)
	s.do("wait for a route table", app.WaitReady)
	return app
}
