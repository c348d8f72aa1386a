package age

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

const (
	roundsPerMember = 150
	removalTime     = 8 * time.Minute
	// relayInterval is a time, because a relay keeps an endpoint for a minute, however many rounds that is.
	relayInterval = 25 * time.Second
)

// churn makes one round. Every name in it is new, and has a fixed length so that the history keeps its size.
func (s *site) churn(round int) {
	s.round = round
	s.churnTopic("t.plain.")
	s.churnTopic("t.durable.")
	s.churnToken()
	s.churnMEIDs()
	s.churnJobs()
	s.confirm(s.admin(), "t.out", s.other, "t.in")
	switch round % 10 {
	case 1:
		s.abandonSubscription("t.plain.stays")
	case 2:
		s.abandonSubscription("t.durable.stays")
	case 3:
		s.churnRemoteLink()
	case 4:
		s.replaceApp()
	case 5:
		s.recomputeCosts()
	}
	if round%roundsPerMember == 0 {
		s.replaceMember()
	}
}

// confirm publishes an event, and waits until a site's NATS subscriber has received it on the target topic.
func (s *site) confirm(publisher *client.Client, topic string, to *site, target string) {
	text := rand.Text()
	s.do("deliver from "+topic+" to "+target, func(ctx context.Context) error {
		if err := publisher.Publish(ctx, api.Publish{Topic: topic, Text: text}); err != nil {
			return err
		}
		for {
			m, err := to.events.NextMsgWithContext(ctx)
			if err != nil {
				return err
			}
			if m.Subject == target && string(m.Data) == text {
				return nil
			}
		}
	})
}

// churnTopic links a permanent topic to a new one. In turns, a subscriber and the link are removed one by one, or go
// with the new topic.
func (s *site) churnTopic(prefix string) {
	stays := prefix + "stays"
	topic := prefix + rand.Text()
	s.create(topic)
	s.link(api.NewLink{From: stays, To: topic})
	s.confirm(s.admin(), stays, s, topic)
	if s.round%2 == 0 {
		server, _ := s.subscribeIce(topic)
		defer server.Close()
	} else {
		server, proxy := s.subscribeIce(stays)
		defer server.Close()
		s.doIce("unsubscribe", func(_ context.Context, c *ice.Conn) error {
			return c.Unsubscribe(topicIdentity(stays), proxy, attemptTime)
		})
		s.do("unlink", func(ctx context.Context) error { return s.admin().Unlink(ctx, stays, topic) }, api.NoSuchLink)
	}
	s.destroy(topic)
}

// abandonSubscription leaves a subscriber that floe has to remove, once later events cannot reach it. It does
// nothing while the previous one is there, which keeps the live set the same size.
func (s *site) abandonSubscription(topic string) {
	var listed []api.Subscriber
	s.do("list subscribers", func(ctx context.Context) (err error) {
		listed, err = s.admin().Subscribers(ctx, topic)
		return err
	})
	if len(listed) > 1 { // one is permanent
		if time.Since(s.abandoned[topic]) > removalTime {
			s.t.Fatalf("%s: a vanished subscriber is not removed after %v: %+v", s.name, removalTime, listed)
		}
		return
	}
	server, _ := s.subscribeIce(topic)
	server.Close()
	s.abandoned[topic] = time.Now()
}

// subscribeIce subscribes a new identity at a new address, and waits until it has an event from an Ice publisher.
func (s *site) subscribeIce(topic string) (*ice.Server, proto.Proxy) {
	listener, err := net.Listen("tcp", floetest.NewIP(s.t)+":10000")
	check(s.t, err)
	received, markReceived := context.WithCancel(context.Background())
	server := ice.Serve(listener, func(r *proto.Request) {
		if string(r.Operation) == "tick" {
			markReceived()
		}
	})
	endpoint := server.Endpoint()
	proxy, err := proto.ParseProxy(rand.Text() + ":" + endpoint.String())
	check(s.t, err)
	s.doIce("subscribe to "+topic, func(_ context.Context, c *ice.Conn) error {
		err := c.Subscribe(topicIdentity(topic), nil, proxy, attemptTime)
		var alreadySubscribed *proto.UserException // by an earlier attempt; the delivery below confirms it
		if errors.As(err, &alreadySubscribed) {
			return nil
		}
		return err
	})
	s.doIce("deliver over Ice on "+topic, func(ctx context.Context, c *ice.Conn) error {
		publisher, err := c.Publisher(topicIdentity(topic), attemptTime)
		if err != nil {
			return err
		}
		if _, err := c.Call(ice.Request{Identity: publisher.Identity, Operation: "tick"}, attemptTime); err != nil {
			return err
		}
		select {
		case <-received.Done():
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return server, proxy
}

func topicIdentity(topic string) proto.Identity {
	return proto.Identity{Category: "IceStorm", Name: "topic." + topic}
}

// doIce is like do, with a new Ice connection for each attempt.
func (s *site) doIce(what string, step func(context.Context, *ice.Conn) error) {
	s.do(what, func(ctx context.Context) error {
		conn, err := ice.Dial(s.node().Ice(), attemptTime)
		if err != nil {
			return err
		}
		defer conn.Close()
		return step(ctx, conn)
	})
}

// churnRemoteLink links new topics across the clusters. The receiving node remembers 262,144 links to detect
// duplicates, which no run can fill. At 200 bytes each, they take 40 KB of an hour's tolerance for the heap.
func (s *site) churnRemoteLink() {
	topic := []string{"t.plain.", "t.durable."}[s.round/10%2] + rand.Text()
	s.create(topic)
	s.other.create(topic)
	s.link(api.NewLink{From: topic, To: topic, Cluster: s.other.name})
	s.confirm(s.admin(), topic, s.other, topic)
	s.destroy(topic)
	s.other.destroy(topic)
}

// churnToken lets a NATS client with a new token, and the permanent one, each receive a response in a new inbox.
func (s *site) churnToken() {
	var token api.Token
	s.do("add a token", func(ctx context.Context) (err error) {
		grant := &api.Permissions{Publish: []string{"echo"}}
		token, err = s.admin().AddToken(ctx, api.NewToken{Name: rand.Text(), Role: "publish", Grant: grant})
		return err
	})
	conn := s.connectNATS(token.Secret)
	s.do("request with a new token", func(ctx context.Context) error { return errorOf(conn.RequestWithContext(ctx, "echo", nil)) })
	conn.Close()
	s.do("remove a token", func(ctx context.Context) error { return errorOf(s.admin().RemoveToken(ctx, token.Name)) }, api.NoSuchToken)

	inbox, err := s.nats.SubscribeSync(nats.NewInbox())
	check(s.t, err)
	s.do("request with a new inbox", func(ctx context.Context) error {
		if err := s.nats.PublishRequest("echo", inbox.Subject, nil); err != nil {
			return err
		}
		return errorOf(inbox.NextMsgWithContext(ctx))
	})
	check(s.t, inbox.Unsubscribe())
}

// churnMEIDs gives the application new MEIDs, and routes a message by one. There are enough of them to keep more than
// 10,000 tombstones, below which none is dropped.
func (s *site) churnMEIDs() {
	var meids []string
	for i := range 14 {
		meids = append(meids, fmt.Sprintf("gnb_%07d_%02d", s.round, i))
	}
	s.do("set MEIDs", func(ctx context.Context) error { return errorOf(s.admin().SetMEIDs(ctx, s.app.ID(), meids)) })
	message := harness.Message(meidType, "hello")
	message.MEID = []byte(meids[0])
	if s.round%10 == 5 {
		s.do("wait for an MEID", func(ctx context.Context) error {
			return s.sender.Wait(ctx, "the new MEID", func(a *rmrapp.App) bool { return a.Lookup(meidType, -1, meids[0]) != nil })
		})
		s.do("send a message", func(ctx context.Context) error {
			if err := s.sender.Send(ctx, message).Err; err != nil {
				return err
			}
			return errorOf(s.app.Receive(ctx))
		})
	}
	if time.Since(s.relayed) > relayInterval {
		s.relayed = time.Now()
		for _, n := range s.Nodes {
			s.do("relay a message", func(ctx context.Context) error {
				if err := s.sender.SendTo(ctx, harness.RMRAddr(n), message); err != nil {
					return err
				}
				return errorOf(s.app.Receive(ctx))
			})
		}
	}
	s.do("delete MEIDs", func(ctx context.Context) error { return errorOf(s.admin().DeleteMEIDs(ctx, meids)) })
}

// replaceApp forgets the old application as an operator would, because floe waits a day before it does so itself.
func (s *site) replaceApp() {
	s.app.Close()
	s.do("forget an application", func(ctx context.Context) error {
		return errorOf(s.admin().ForgetApp(ctx, s.app.ID(), true))
	}, api.NotFound)
	s.app = s.startApp()
}

// replaceMember adds a node with a new id and address. In turns, its predecessor leaves, or is killed and removed.
func (s *site) replaceMember() {
	if old := s.member; old != nil {
		left := s.round/roundsPerMember%2 == 0 && old.Floe("leave", "--timeout", "30s").Exit == 0
		old.Kill()
		if !left {
			s.do("remove a member", func(ctx context.Context) error { return errorOf(s.admin().Remove(ctx, old.ID, true)) }, api.NoSuchNode)
		}
		check(s.t, os.RemoveAll(old.Dir))
	}
	var token api.Token
	s.do("add a join token", func(ctx context.Context) (err error) {
		token, err = s.admin().AddToken(ctx, api.NewToken{Join: true})
		return err
	})
	flags := []string{withNATS, "--join", s.Peers(), "--join-token", token.Secret}
	if len(s.Nodes) == 1 {
		flags = append(flags, "--non-voter") // the death of a second voter would end the quorum
	}
	s.member = floetest.StartNode(s.t, fmt.Sprintf("m%07d", s.round), flags...)
	s.member.TokenFile = s.node().TokenFile
	s.confirm(s.member.Client(attemptTime), "t.out", s.other, "t.in")
}
