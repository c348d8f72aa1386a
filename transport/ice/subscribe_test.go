package ice

import (
	"context"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/topics"
	"floe/transport/ice/proto"
)

func subscribeParams(qos map[string]string, p proto.Proxy) func([]byte) []byte {
	return func(dst []byte) []byte {
		return proto.AppendProxy(proto.AppendStringDict(dst, qos), &p, proto.Encoding11)
	}
}

// Any retryCount is accepted in any proxy mode, and the identity can be reused after unsubscribing.
func TestRetryCountIsNeverRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c := f.dial(t)
		topic := obj("IceStorm", "topic.a")
		for _, mode := range []proto.ProxyMode{proto.Twoway, proto.Oneway, proto.BatchOneway, proto.Datagram} {
			for _, count := range []string{"abc", "", "10abc", "-2", "5"} {
				p := proto.NewProxy(obj("s", "x"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: 1})
				p.Mode = mode
				c.result(topic, "subscribeAndGetPublisher", 0, subscribeParams(map[string]string{"retryCount": count}, p))
				got := f.group.View().Graph.Topic("a").Subscription(topics.Identity{Name: "x", Category: "s"})
				if kept := unmarshal(got.Proxy); got.Setting("retryCount") != count || kept.Mode != mode {
					t.Errorf("kept %+v", got)
				}
				// The same identity is rejected until it unsubscribes.
				r := c.call(topic, "subscribeAndGetPublisher", 0, subscribeParams(nil, p))
				if ex, err := proto.ParseUserException(r.Encaps); err != nil || ex.TypeID != proto.TypeAlreadySubscribed {
					t.Errorf("again: %v %v", ex, err)
				}
				c.result(topic, "unsubscribe", proto.ModeIdempotent, func(dst []byte) []byte { return proto.AppendProxy(dst, &p, proto.Encoding11) })
			}
		}
	})
}

func TestSubscribeWithoutQuorumHasNoEffect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c := f.dial(t)
		topic, params := obj("IceStorm", "topic.a"), subscribeParams(nil, proto.NewProxy(obj("s", "x")))
		f.group.Fail(errNoQuorum)
		if r := c.call(topic, "subscribeAndGetPublisher", 0, params); r.Text != errNoQuorum.Error() {
			t.Fatalf("got %v %q", r.Status, r.Text)
		}
		f.group.Fail(nil)
		c.result(topic, "subscribeAndGetPublisher", 0, params)
		if n := len(f.group.View().Graph.Topic("a").Subscriptions); n != 1 {
			t.Errorf("subscriptions = %d, want 1", n)
		}
	})
}

// Each of 10,000 corrupted proxies is either rejected or stored, and the server keeps working.
func TestSubscribeSurvivesCorruptProxies(t *testing.T) {
	needs.Time(t)
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c := f.dial(t)
		topic := obj("IceStorm", "topic.a")
		good := marshal(&proto.Proxy{Identity: obj("s", "x"), Encoding: proto.Encoding11, Endpoints: f.own})
		for i := range 10_000 {
			corrupt := slices.Clone(good)
			corrupt[i%len(corrupt)] ^= byte(1 + i/len(corrupt))
			r := c.call(topic, "subscribeAndGetPublisher", 0, func(dst []byte) []byte { return append(append(dst, 0), corrupt...) })
			if r.Status == proto.StatusUnknownException && !strings.Contains(r.Text, "limit") {
				t.Fatalf("%x: %q", corrupt, r.Text)
			}
		}
		c.result(manager, "ice_ping", 0, nil)
	})
}

func TestLiveSubscriberMayChangeOnlyToAModeWithReplies(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm", makeTopics("a")...)
		c := startService(t, g, func(c *Config) {
			c.Failing = func(_ context.Context, _ topics.ID, _ *topics.Subscription, sameProxy bool) bool { return sameProxy }
		}).dial(t)
		for _, step := range []struct {
			port       int32
			mode, want proto.ProxyMode
		}{{1, proto.Oneway, proto.Oneway}, {1, proto.Twoway, proto.Twoway}, {1, proto.Datagram, proto.Twoway}, {2, proto.Oneway, proto.Twoway}} {
			p := proto.NewProxy(obj("s", "x"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: step.port})
			p.Mode = step.mode
			c.call(obj("IceStorm", "topic.a"), "subscribeAndGetPublisher", 0, subscribeParams(nil, p))
			if got := unmarshal(g.View().Graph.Topic("a").Subscriptions[0].Proxy).Mode; got != step.want {
				t.Errorf("%+v: the mode is %v", step, got)
			}
		}
	})
}

func TestIceClientCanNeitherTakeNorRemoveAGroup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", append(makeTopics("a"), fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, fsm.AddGroup{Topic: "a", Name: "billing"})...), nil)
		c, topic := f.dial(t), obj("IceStorm", "topic.a")
		p := proto.NewProxy(obj("group", "billing"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: 1})
		r := c.call(topic, "subscribeAndGetPublisher", 0, subscribeParams(nil, p))
		if ex, err := proto.ParseUserException(r.Encaps); err != nil || ex.TypeID != proto.TypeInvalidSubscriber {
			t.Errorf("subscribe: %v, %v", ex, err)
		}
		r = c.call(topic, "unsubscribe", proto.ModeIdempotent, func(dst []byte) []byte { return proto.AppendProxy(dst, &p, proto.Encoding11) })
		if !strings.Contains(r.Text, "group/billing is a queue group") {
			t.Errorf("unsubscribe: %v %q", r.Status, r.Text)
		}
		if !f.group.View().Graph.HasGroup("a", "billing") {
			t.Error("the group is gone")
		}
		p.Identity.Name = "other" // the category alone is not reserved
		c.result(topic, "subscribeAndGetPublisher", 0, subscribeParams(nil, p))
	})
}
