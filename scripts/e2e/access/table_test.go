package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// The operations of the table. There is a topic "OPERATION.x" for each, and the grant "each" permits every operation on
// its own topics.
var (
	operations = []string{"publish", "subscribe", "manage"}
	each       = []string{"--publish", "publish.>", "--subscribe", "subscribe.>", "--manage", "manage.>"}
)

// driver performs the operations over one protocol. A nil function means that the protocol lacks the operation.
type driver struct {
	publish, create func(topic string) error
	// subscribe also reports whether the subscription is in effect.
	subscribe func(topic string) (bool, error)
}

// TestGrantsOnEveryProtocol judges each cell by its effect, and checks that a denial names the missing permission.
func TestGrantsOnEveryProtocol(t *testing.T) {
	t.Parallel()
	s := &site{Node: floetest.NewNode(t, "n1"), t: t, root: principal{cert: "root"}}
	signed := [][]string{{"node", "--id", "n1", "--host", s.IP}}
	for name, role := range map[string]string{"root": "cluster", "team": "operate",
		"reader": "read", "viewer": "read"} {
		signed = append(signed, []string{"client", "--name", name, "--role", role})
	}
	s.certs = floetest.Certs(t, "demo", signed...)
	s.Start(append(floetest.WithCerts(s.certs, "n1"), "--nats=:4222", "--ice-ssl=:10001")...)
	floetest.Eventually(t, floetest.Patience, func() error { return s.http(s.root).Ready(t.Context()) })
	s.admin("create", "publish.x", "subscribe.x", "manage.x")
	s.admin("routes", "load", harness.TempFile(t,
		"newrt|start\nmse|500|-1|topic:publish.x\nmse|501|-1|topic:subscribe.x\n"+
			"mse|502|-1|topic:manage.x\nnewrt|end|3\n"))
	for _, who := range []string{"cert:team", "cert:reader", "127.0.0.0/24"} {
		s.admin(append([]string{"access", "grant", who}, each...)...)
	}
	s.admin("access", "grant", "127.0.0.0/16")
	s.admin("access", "grant", "anonymous", "--subscribe", "subscribe.*")

	// Each row lists, for publish, subscribe and manage, the topics on which the operation succeeds.
	const everything = "publish subscribe manage"
	own, reading := [3]string{"publish", "subscribe", "manage"}, [3]string{"", "subscribe", ""}
	unlimited := [3]string{everything, everything, everything}
	for _, row := range []struct {
		name      string
		p         principal
		protocols string
		want      [3]string
	}{
		{"token with a grant", s.addToken("team", each...), "http lines nats", own},
		{"token without", s.addToken("free", "--role", "operate"), "http nats", unlimited},
		{"grant beyond the token's role", s.addToken("reader", append(each, "--role", "read")...),
			"http nats", reading},
		{"certificate with a grant", principal{cert: "team"}, "http nats ice", own},
		{"certificate without", s.root, "http nats ice", unlimited},
		{"grant beyond the certificate's role", principal{cert: "reader"}, "http nats ice", reading},
		{"role without a grant", principal{cert: "viewer"}, "http nats ice", [3]string{"", everything, ""}},
		{"127.0.0.0/24", principal{}, "ice rmr", own},
		{"127.0.0.0/16", principal{}, "ice rmr", [3]string{}},
		{"anonymous", principal{}, "ice rmr", reading},
	} {
		for _, protocol := range strings.Fields(row.protocols) {
			d := s.driver(protocol, row.p)
			for i, operation := range operations {
				for _, area := range operations {
					done, tried, err := s.perform(d, operation, area)
					want := slices.Contains(strings.Fields(row.want[i]), area)
					if tried && (done != want || want && err != nil ||
						!want && protocol != "rmr" && !namesPermission(err, operation)) {
						t.Errorf("%s over %s, %s on %s.x: took effect %t, want %t; error %v",
							row.name, protocol, operation, area, done, want, err)
					}
				}
			}
		}
		if strings.HasPrefix(row.name, "127.") { // the address then falls under the next row's principal
			s.admin("access", "revoke", row.name, "--allow-widening")
		}
	}
	for _, protocol := range []string{"http", "nats", "ice", "rmr"} {
		s.WaitLog(`denied by a grant: from="` + protocol + " ")
	}
	if n := strings.Count(s.Log(), "denied by a grant"); n > 60 {
		t.Errorf("%d audit lines about denials", n)
	}

	s.admin("policy", "set", "*.x", "--latest")
	for _, area := range operations {
		_, err := s.http(principal{cert: "team"}).Values(t.Context(), client.ValueQuery{Topic: area + ".x"})
		if area == "subscribe" && err != nil || area != "subscribe" && !namesPermission(err, "subscribe") {
			t.Errorf("the values of %s.x: error %v", area, err)
		}
	}
}

func namesPermission(err error, operation string) bool {
	text := strings.ToLower(fmt.Sprint(err))
	return strings.Contains(text, "lacks") && strings.Contains(text, operation) ||
		strings.Contains(text, "needs the role") ||
		strings.Contains(text, "permissions violation for "+operation[:7])
}

// perform tries one operation, and reports whether it took effect.
func (s *site) perform(d *observed, operation, area string) (done, tried bool, err error) {
	switch topic := area + ".x"; {
	case operation == "publish":
		d.events() // discard those of earlier cells
		err = d.publish(topic)
		return slices.Contains(d.events(), topic), true, err
	case operation == "subscribe" && d.subscribe != nil:
		done, err = d.subscribe(topic)
		return done, true, err
	case operation == "manage" && d.create != nil:
		err = d.create(area + ".new")
		return d.destroy(area+".new") == nil, true, err
	}
	return false, false, nil
}

// observed is a driver together with an administrator who watches its effects.
type observed struct {
	driver
	events  func() []string
	destroy func(topic string) error
}

func (s *site) driver(protocol string, p principal) *observed {
	observer, admin := s.nats(s.root), s.http(s.root)
	all := observer.subscribe(">", "")
	drivers := map[string]func(principal, natsClient) driver{
		"http": s.httpDriver, "lines": s.linesDriver, "nats": s.natsDriver, "ice": s.iceDriver, "rmr": s.rmrDriver}
	return &observed{
		driver:  drivers[protocol](p, observer),
		events:  func() []string { return observer.received(all) },
		destroy: func(topic string) error { return admin.Destroy(s.t.Context(), topic, false) },
	}
}

func (s *site) httpDriver(p principal, admin natsClient) driver {
	c, ctx := s.http(p), s.t.Context()
	return driver{
		publish: func(topic string) error { return c.Publish(ctx, api.Publish{Topic: topic}) },
		create:  func(topic string) error { _, err := c.Create(ctx, topic); return err },
		subscribe: func(topic string) (bool, error) {
			stream, err := c.Subscribe(ctx, []string{topic})
			if err != nil {
				return false, err
			}
			defer stream.Close()
			admin.publish(topic)
			ev, err := stream.Next()
			return ev.Received != nil, err
		},
	}
}

// linesDriver publishes as floe pub --replay does.
func (s *site) linesDriver(p principal, _ natsClient) driver {
	return driver{publish: func(topic string) error {
		publisher, err := s.http(p).NewEventPublisher(s.t.Context())
		if err == nil {
			_, err = publisher.Publish(s.t.Context(), []api.Publish{{Topic: topic}})
		}
		return err
	}}
}

func (s *site) natsDriver(p principal, admin natsClient) driver {
	return natsDriverOf(func() natsClient { return s.nats(p) }, admin)
}

// natsDriverOf makes a new connection for each operation.
func natsDriverOf(connect func() natsClient, admin natsClient) driver {
	return driver{
		publish: func(topic string) error {
			c := connect()
			c.publish(topic)
			return c.LastError()
		},
		subscribe: func(topic string) (bool, error) {
			c := connect()
			defer c.Close()
			sub := c.subscribe(topic, "")
			admin.publish(topic)
			return len(c.received(sub)) > 0, c.LastError()
		},
	}
}

func (s *site) iceDriver(p principal, _ natsClient) driver {
	service, admin := s.ice(p), s.http(s.root)
	call := func(words ...string) error {
		if lines, exit := peers.Call(s.t, service, words...); exit != 0 {
			return errors.New(strings.Join(lines, "\n"))
		}
		return nil
	}
	return driver{
		publish: func(topic string) error {
			return call("call", strings.Replace(service.Manager, "TopicManager", topic+".publish", 1), "tick")
		},
		create: func(topic string) error { return call("create", topic) },
		subscribe: func(topic string) (bool, error) {
			err := call("subscribe", topic, "away -o:"+harness.Endpoint("tcp", s.IP, "1"), "retryCount=-1")
			return admin.Unsubscribe(s.t.Context(), topic, "away") == nil, err
		},
	}
}

func (s *site) rmrDriver(principal, natsClient) driver {
	c := harness.DialRMR(s.t, "127.0.0.1", harness.RMRAddr(s.Node))
	return driver{publish: func(topic string) error {
		c.Send(harness.Message(500+int32(slices.Index(operations, strings.TrimSuffix(topic, ".x"))), "payload"))
		c.Send(harness.Message(100, "")) // the response to this health check shows that the message was routed
		c.Next()
		return nil
	}}
}
