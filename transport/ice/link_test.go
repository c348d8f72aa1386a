package ice

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/ice/proto"
)

func linkParams(p proto.Proxy, cost int32) func([]byte) []byte {
	return func(dst []byte) []byte {
		return proto.AppendInt32(proto.AppendProxy(dst, &p, proto.Encoding11), cost)
	}
}

// stubCaller is a Caller that returns the same result for every call.
type stubCaller struct {
	reply proto.Reply
	err   error
}

func (a stubCaller) Call(context.Context, *proto.Proxy, string, byte, proto.Context, []byte) (proto.Reply, error) {
	return a.reply, a.err
}

func result(encaps []byte) stubCaller { return stubCaller{reply: proto.Reply{Encaps: encaps}} }

func proxyResult(p proto.Proxy) []byte {
	return encapsulate(func(dst []byte) []byte { return proto.AppendProxy(dst, &p, proto.Encoding11) })
}

func TestLinkToOtherServerDependsOnGetLinkProxy(t *testing.T) {
	far := proto.Endpoint{Type: proto.EndpointTCP, Host: "far", Port: 9}
	link := proto.NewProxy(obj("Foreign", "b.link"), far)
	for _, c := range []struct {
		name   string
		caller Caller
		target proto.Identity
		status proto.Status
		links  int
	}{
		{"foreign", result(proxyResult(link)), obj("Foreign", "topic.b"), proto.StatusOK, 1},
		{"foreign, our instance name", result(proxyResult(proto.NewProxy(obj("IceStorm", "b.link"), far))), obj("IceStorm", "topic.b"), proto.StatusOK, 1},
		{"null link proxy", result(proxyResult(proto.Proxy{})), obj("Foreign", "topic.b"), proto.StatusUnknownException, 0},
		{"no result", result(encapsulate(func(b []byte) []byte { return b })), obj("Foreign", "topic.b"), proto.StatusUnknownLocalException, 0},
		{"unreachable", stubCaller{err: errors.New("connection refused")}, obj("Foreign", "topic.b"), proto.StatusUnknownLocalException, 0},
		{"missing", stubCaller{reply: proto.Reply{Status: proto.StatusObjectNotExist}}, obj("Foreign", "topic.b"), proto.StatusObjectNotExist, 0},
		{"no topic", stubCaller{reply: proto.Reply{Status: proto.StatusOperationNotExist}}, obj("Foreign", "x"), proto.StatusOperationNotExist, 0},
		{"no caller", nil, obj("Foreign", "topic.b"), proto.StatusUnknownLocalException, 0},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			f := startService(t, newGroup(t, "IceStorm", makeTopics("a", "b")...), func(config *Config) { config.Caller = c.caller })
			target := proto.NewProxy(c.target, far)
			cl := f.dial(t)
			if r := cl.call(obj("IceStorm", "topic.a"), "link", 0, linkParams(target, 3)); r.Status != c.status {
				t.Fatalf("got %v, want %v (%q)", r.Status, c.status, r.Text)
			}
			links := f.group.View().Graph.Topic("a").Links
			if len(links) != c.links {
				t.Fatalf("links %+v", links)
			}
			if c.links == 0 {
				return
			}
			if links[0].Remote == nil {
				t.Fatal("the link is local, want remote")
			}
			d := cl.result(obj("IceStorm", "topic.a"), "getLinkInfoSeq", proto.ModeIdempotent, nil)
			info := d.LinkInfos()
			want := []proto.LinkInfo{{Topic: target, Name: "b", Cost: 3}}
			if diff := cmp.Diff(want, info); diff != "" {
				t.Errorf("info (-want +got):\n%s", diff)
			}
		})
	}
}

// A link to a topic of this cluster is stored as a local link, however the proxy addresses the topic.
func TestLinkToOwnTopicIsStoredAsLocal(t *testing.T) {
	for _, c := range []struct {
		name     string
		target   func(f *testService) proto.Proxy
		callsOut bool
	}{
		{"our address", func(f *testService) proto.Proxy { return f.topicProxy(f.group.View(), "b") }, false},
		{"adapter", func(*testService) proto.Proxy {
			p := proto.NewProxy(obj("IceStorm", "topic.b"))
			p.AdapterID = "floe"
			return p
		}, false},
		{"well known", func(*testService) proto.Proxy { return proto.NewProxy(obj("IceStorm", "topic.b")) }, false},
		{"another name of our host", func(f *testService) proto.Proxy {
			p := f.topicProxy(f.group.View(), "b")
			p.Endpoints = slices.Clone(p.Endpoints)
			p.Endpoints[0].Host = "localhost"
			return p
		}, true},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			f := startService(t, newGroup(t, "IceStorm", makeTopics("a", "b")...), func(config *Config) {
				if !c.callsOut {
					config.Caller = nil
				}
			})
			if r := f.dial(t).call(obj("IceStorm", "topic.a"), "link", 0, linkParams(c.target(f), 3)); r.Err() != nil {
				t.Fatal(r.Err())
			}
			links := f.group.View().Graph.Topic("a").Links
			if len(links) != 1 || links[0].Remote != nil || links[0].Cost != 3 {
				t.Errorf("links %+v", links)
			}
		})
	}
}

// A subscribe or link that races with destroy must leave no trace of the topic.
func TestDestroyRacesWithSubscribeAndLink(t *testing.T) {
	f := startService(t, newGroup(t, "IceStorm", makeTopics("u")...), nil)
	want := f.group.View().Digest()
	clients := []*peer{f.dial(t), f.dial(t), f.dial(t)}
	target := obj("IceStorm", "topic.t")
	link := linkParams(f.topicProxy(f.group.View(), "u"), 0)
	for range 100 {
		f.group.must(t, makeTopics("t")...)
		clients[0].send(request(1, target, "subscribeAndGetPublisher", 0, subscribeParams(nil, proto.NewProxy(obj("s", "x")))))
		clients[1].send(request(1, target, "link", 0, link))
		clients[2].send(request(1, target, "destroy", 0, nil))
		for i, c := range clients {
			b, err := c.message()
			if err != nil {
				t.Fatal(err)
			}
			if s := proto.Status(b[18]); s != proto.StatusOK && (s != proto.StatusObjectNotExist || i == 2) {
				t.Fatalf("client %d: %v", i, s)
			}
		}
	}
	if got := f.group.View().Digest(); got != want {
		t.Errorf("state digest after destroy = %v, want %v", got, want)
	}
}

func TestLinkToLocalNonTopicIsRejected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a", "b")...), nil)
		c := f.dial(t)
		link := func(p proto.Proxy) proto.Reply {
			return c.call(obj("IceStorm", "topic.a"), "link", 0, linkParams(p, 0))
		}
		faceted := f.topicProxy(f.group.View(), "b")
		faceted.Facet = "f"
		for _, x := range []struct {
			target proto.Proxy
			status proto.Status
		}{
			{faceted, proto.StatusFacetNotExist},
			{f.topicProxy(f.group.View(), "never"), proto.StatusObjectNotExist},
			{f.callProxy(f.group.View(), managerName), proto.StatusOperationNotExist},
		} {
			if r := link(x.target); r.Status != x.status || r.Identity != x.target.Identity || r.Operation != "getLinkProxy" {
				t.Errorf("%s: got %v %v %q", x.target.String(), r.Status, r.Identity, r.Operation)
			}
		}
		// The target is destroyed while the change is in flight.
		f.group.Fail(&fsm.Refusal{Kind: topics.ErrNoTopic, Name: "b"})
		if r := link(f.topicProxy(f.group.View(), "b")); r.Status != proto.StatusObjectNotExist || r.Identity.Name != "topic.b" {
			t.Errorf("got %v %v", r.Status, r.Identity)
		}
		// The source is destroyed while the change is in flight.
		f.group.Fail(&fsm.Refusal{Kind: topics.ErrNoTopic, Name: "a"})
		if r := link(f.topicProxy(f.group.View(), "b")); r.Status != proto.StatusObjectNotExist || r.Identity.Name != "topic.a" {
			t.Errorf("got %v %v", r.Status, r.Identity)
		}
	})
}

func TestTargetIsLocalOnlyIfAllEndpointsOfItsLinkObjectAre(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		caller := new(stubCaller)
		f := startService(t, newGroup(t, "IceStorm", makeTopics("b")...), func(config *Config) { config.Caller = caller })
		far := proto.Endpoint{Type: proto.EndpointTCP, Host: "far", Port: 9}
		target := proto.NewProxy(obj("IceStorm", "topic.b"), far)

		for want, published := range map[bool][]proto.Endpoint{true: f.own, false: {f.own[0], far}} {
			*caller = result(proxyResult(proto.NewProxy(obj("IceStorm", "b.link"), published...)))
			if local, err := f.FindTopic(t.Context(), &target); local != want || err != nil {
				t.Errorf("link object at %v: local = %v, %v; want %v", published, local, err, want)
			}
		}
	})
}

// farServer is a Caller for a server that has every topic, and one other object.
type farServer struct {
	object  proto.Identity
	pingErr error
}

func (s farServer) Call(_ context.Context, p *proto.Proxy, operation string, _ byte, _ proto.Context, _ []byte) (proto.Reply, error) {
	if operation == getLinkProxy {
		return proto.Reply{Encaps: proxyResult(proto.NewProxy(obj("IceStorm", "b.link"), p.Endpoints...))}, nil
	}
	if p.Identity != s.object {
		return proto.Reply{Status: proto.StatusObjectNotExist}, s.pingErr
	}
	return proto.Reply{}, s.pingErr
}

func TestLeadsToTellsAClusterFromItsNamesakeAndFromSilence(t *testing.T) {
	refused := errors.New("connection refused")
	unchanged := func(_ context.Context, p *proto.Proxy) (*proto.Proxy, error) { return p, nil }
	for _, c := range []struct {
		name        string
		caller      Caller
		same, fails bool
	}{
		{name: "the cluster", caller: farServer{object: obj("S", "7")}, same: true},
		{name: "a namesake", caller: farServer{object: obj("N", "7")}},
		{name: "manager down", caller: stubCaller{err: refused}, fails: true},
		{name: "publish adapter down", caller: farServer{pingErr: refused}, fails: true},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			f := startService(t, newGroup(t, "IceStorm"), func(config *Config) { config.Caller = c.caller })
			target := proto.NewProxy(obj("IceStorm", "topic.b"), proto.Endpoint{Type: proto.EndpointTCP, Host: "far", Port: 9})

			same, err := f.LeadsTo(t.Context(), &target, topics.Remote{Cluster: "S", Topic: 7}, unchanged)
			if same != c.same || (err != nil) != c.fails {
				t.Errorf("got %v, %v", same, err)
			}
		})
	}
}
