package ice

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
	"floe/transport/ice/proto"
)

// grantedGroup has the topics pub, sub and own, on which loopback has one permission each, and the topic hidden.
func grantedGroup(t *testing.T) *fakeGroup {
	g := newGroup(t, "IceStorm", makeTopics("pub", "sub", "own", "hidden")...)
	g.must(t, fsm.Link{From: "own", To: "hidden"}, fsm.SetGrant{Grant: access.Grant{
		Who: "127.0.0.0/8", Publish: []string{"pub", "both"}, Subscribe: []string{"sub", "both"}, Manage: []string{"own"}}},
		fsm.CreateTopic{Name: "both"})
	return g
}

func TestGrantIsCheckedAtEveryObject(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var reported atomic.Int32
		f := startService(t, grantedGroup(t), func(c *Config) {
			c.Access, _ = ParseAccess("change=any") // a rule that admits the client must not replace its grant
			c.Denied = func(string, error) { reported.Add(1) }
		})
		c := f.dial(t)
		subscriber := subscribeParams(nil, proto.NewProxy(obj("s", "x"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: 1}))
		linkTo := func(topic string) func([]byte) []byte { return linkParams(f.topicProxy(f.group.View(), topic), 0) }
		external := linkParams(proto.NewProxy(obj("Other", "topic.pub"), proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: 1}), 0)
		for _, row := range []struct {
			object, operation string
			mode              byte
			params            func([]byte) []byte
			denial            string
		}{
			{"pub.publish", "tick", 0, nil, ""},
			{"sub.publish", "tick", 0, nil, `lacks publish on "sub"`},
			{"sub.link", "forward", 0, nil, `lacks publish on "sub"`},
			{"topic.sub", "subscribeAndGetPublisher", 0, subscriber, ""},
			{"topic.both", "subscribeAndGetPublisher", 0, subscriber, ""},
			{"topic.pub", "subscribeAndGetPublisher", 0, subscriber, `lacks subscribe on "pub"`},
			{"topic.both.publish.s/x", "tick", 0, nil, ""},
			{"topic.sub.publish.s/x", "getName", 0, nil, `lacks publish on "sub"`},
			{"topic.hidden", "getName", 2, nil, `manage on "hidden"`},
			{"topic.own", "retrieveAll", 2, nil, "the operation retrieveAll"},
			{"topic.own", "getLinkInfoSeq", 2, nil, ""},
			{"topic.own", "getSubscribers", 0, nil, ""},
			{"topic.own", "link", 0, linkTo("pub"), ""},
			{"topic.own", "link", 0, linkTo("missing"), `lacks publish on "missing"`},
			{"topic.own", "link", 0, external, "permission denied"},
			{"TopicManager", "ice_ping", 1, nil, ""},
			{"TopicManager", "unknown", 0, nil, "the operation unknown"},
			{"TopicManager", "retrieveAll", 2, nil, ""},
			{"TopicManager", "retrieve", 2, str("hidden"), `manage on "hidden"`},
			{"TopicManager", "createOrRetrieve", 0, str("hidden"), `manage on "hidden"`},
			{"TopicManager", "create", 0, str("new"), `lacks manage on "new"`},
		} {
			r := c.call(obj("IceStorm", row.object), row.operation, row.mode, row.params)
			err, denied := r.Err(), row.denial != ""
			if (err != nil) != denied || !strings.Contains(fmt.Sprint(err), row.denial) || (reported.Swap(0) == 1) != denied {
				t.Errorf("%s on %s: got %v, want the denial %q, reported once", row.operation, row.object, err, row.denial)
			}
			if strings.Contains(string(r.Encaps), "hidden") {
				t.Errorf("%s reveals a hidden topic", row.operation)
			}
		}
		if s := f.group.View().Graph.Topic("sub").Subscriptions[0]; s.Owner != "127.0.0.1" {
			t.Errorf("the subscription belongs to %q", s.Owner)
		}
		for operation, mode := range map[string]byte{"retrieve": 2, "createOrRetrieve": 0} {
			if d := c.result(obj("IceStorm", "TopicManager"), operation, mode, str("pub")); d.Proxy().Identity.Name != "topic.pub" {
				t.Errorf("%s did not return the topic", operation)
			}
		}
		if links := f.group.View().Graph.Topic("own").Links; len(links) != 2 {
			t.Errorf("links = %v, want the permitted one added", links)
		}
		for name, found := range map[string]bool{"TopicManager": true, "topic.pub": true, "topic.hidden": false, "hidden.publish": false, "x": false} {
			r := c.call(locatorID, "findObjectById", 2, func(b []byte) []byte { return proto.AppendIdentity(b, obj("IceStorm", name)) })
			if (r.Err() == nil) != found {
				t.Errorf("locating %s: %v", name, r.Err())
			}
		}
		f.group.must(t, fsm.SetGrant{Grant: access.Grant{Who: "127.0.0.0/8"}})
		if r := c.call(obj("IceStorm", "TopicManager"), "ice_ping", 1, nil); !strings.Contains(fmt.Sprint(r.Err()), "any topic") {
			t.Errorf("with an empty grant: %v", r.Err())
		}
	})
}

func TestGrantLimitsDatagrams(t *testing.T) {
	f := startService(t, grantedGroup(t), nil)
	conn, err := net.Dial("udp", f.udp)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, topic := range []string{"hidden", "pub"} {
		conn.Write(request(0, obj("IceStorm", topic+".publish"), "tick", 0, nil))
	}
	if got := f.hub.wait(1); len(got) != 1 || strings.Contains(fmt.Sprint(got), "hidden") {
		t.Errorf("events = %v, want only the permitted one", got)
	}
}

func TestUnknownOperationIsNoDenialWithoutAGrant(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startService(t, newGroup(t, "IceStorm"), nil).dial(t)
		if r := c.call(obj("IceStorm", "TopicManager"), "unknown", 0, nil); r.Status != proto.StatusOperationNotExist {
			t.Error(r.Err())
		}
	})
}
