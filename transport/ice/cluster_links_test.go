package ice

import (
	"fmt"
	"net"
	"sync"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

// verifiedListener gives its connections the address that a verified node certificate would.
type verifiedListener struct{ net.Listener }

func (l verifiedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return verifiedConn{c}, err
}

type verifiedConn struct{ net.Conn }

func (c verifiedConn) RemoteAddr() net.Addr { return verifiedAddr{c.Conn.RemoteAddr()} }

type verifiedAddr struct{ net.Addr }

func (verifiedAddr) ClusterName() string { return "east" }
func (verifiedAddr) NodeID() string      { return "e1" }

// dialAsCluster connects to f as the node e1 of the cluster east.
func (svc *testService) dialAsCluster(t *testing.T) *peer {
	l := memnet.Listen(t)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := svc.ServeClusterLinks(verifiedListener{l}); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		shutDown(t, svc.Service)
		serving.Wait()
	})
	return (&testService{addr: l.Addr().String()}).dial(t)
}

// forwardTo sends one event, and returns the status of the reply.
func (c *peer) forwardTo(id proto.Identity) proto.Status {
	c.t.Helper()
	c.send(proto.AppendForward(nil, 1, proto.AppendTarget(nil, id, ""), nil, []proto.Event{{Operation: []byte("x")}}))
	b, err := c.message()
	if err != nil {
		c.t.Fatal(err)
	}
	return proto.Status(b[proto.HeaderSize+4])
}

func (svc *testService) clusterLink(topic string) proto.Identity {
	v := svc.group.View()
	return obj(v.ClusterID, fmt.Sprint(uint64(v.Graph.Topic(topic).ID)))
}

func TestAnotherClusterReachesOnlyLinkObjects(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c, link := f.dialAsCluster(t), f.clusterLink("a")
		if got := c.forwardTo(link); got != proto.StatusOK {
			t.Errorf("forward: %v", got)
		}
		f.group.must(t, fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"})
		for _, id := range []proto.Identity{
			manager, finderID, locatorID, obj("IceStorm", "topic.a"), obj("IceStorm", "a.publish"),
			obj("IceStorm", "a.link"), obj("another id", f.clusterLink("a").Name), link,
		} {
			if got := c.forwardTo(id); got != proto.StatusObjectNotExist {
				t.Errorf("%v: got %v, want ObjectNotExist", id, got)
			}
		}
		if got := f.hub.list(); len(got) != 1 {
			t.Errorf("events = %v, want one", got)
		}
	})
}

func TestAccessRulesApplyToAnotherCluster(t *testing.T) {
	for rules, want := range map[string]proto.Status{
		"publish=none":               proto.StatusUnknownException,
		"publish=10.0.0.0/24":        proto.StatusUnknownException,
		"publish=cert":               proto.StatusOK,
		"publish=none; forward=cert": proto.StatusOK,
	} {
		memnet.Test(t, func(t *testing.T) {
			access, err := ParseAccess(rules)
			if err != nil {
				t.Fatal(err)
			}
			f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), func(c *Config) { c.Access = access })
			if got := f.dialAsCluster(t).forwardTo(f.clusterLink("a")); got != want {
				t.Errorf("%s: got %v, want %v", rules, got, want)
			}
		})
	}
}

func TestLinkObjectWithAnIDEndsWithItsTopicOnTheIcePort(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c, link := f.dial(t), f.clusterLink("a")
		for _, want := range []proto.Status{proto.StatusOK, proto.StatusObjectNotExist} {
			if got := c.forwardTo(link); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
			f.group.must(t, fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"})
		}
	})
}
