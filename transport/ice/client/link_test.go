package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// topicServer is a fake link target that records the forwarded events in order.
type topicServer struct {
	*server
	dedupe    *Dedupe
	mu        sync.Mutex
	forwarded []string
	repeats   int
}

func asTopic(s *server) *topicServer {
	ts := &topicServer{server: s, dedupe: NewDedupe(0)}
	s.set(func(s *server) { s.result = ts.answer })
	return ts
}

func (ts *topicServer) answer(r *proto.Request) []byte {
	if string(r.Operation) != "getLinkProxy" {
		return proto.AppendEmptyEncapsulation(nil, proto.Encoding11)
	}
	p := proto.NewProxy(proto.Identity{Name: "b.link", Category: "IceStorm"}, ts.endpoint())
	return proxyEncaps(p)
}

// events returns the names of the forwarded events, without duplicates.
func (ts *topicServer) events() []string {
	ts.server.mu.Lock()
	requests := ts.requests
	ts.requests = nil
	ts.server.mu.Unlock()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, r := range requests {
		if string(r.Operation) != "forward" {
			continue
		}
		if ts.dedupe.Repeated(r.Context) {
			ts.repeats++
			continue
		}
		proto.ForEachEvent(r.Encaps, func(e proto.Event) { ts.forwarded = append(ts.forwarded, string(e.Operation)) })
	}
	return slices.Clone(ts.forwarded)
}

func remoteTopic(s *server) topics.Remote {
	id := proto.Identity{Name: "topic.b", Category: "IceStorm"}
	p := proto.NewProxy(id, s.endpoint())
	return topics.Remote{Identity: topics.Identity(id), Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)}
}

func TestLinkForwardsAllInOrder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		st.publish(names(5000)...)
		eventually(t, "5000 arrive", func() bool { return len(s.events()) == 5000 })
		wantEqual(t, s.events(), names(5000))
		s.set(func(s *server) {
			if s.peak != 1 {
				t.Errorf("peak requests in flight = %d, want 1", s.peak)
			}
		})
	})
}

func TestLinkRespectsMessageSizeLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, c := range []struct{ limit, event, most int }{{0, 4 << 10, 256 << 10}, {20_000, 100, 20_000}, {20_000, 9_000, 20_000}} {
			s := asTopic(newServer(t, always(holdReply)))
			st := newFixture(t, Config{MessageSizeMax: c.limit}, delivery.Config{})
			st.group.linkTo(remoteTopic(s.server))
			for range 500 {
				st.Topic("a").Publish(sized("one", c.event), nil)
			}
			eventually(t, "all arrive", func() bool { s.release(); return len(s.events()) == 500 })
			s.set(func(s *server) {
				for _, m := range s.raw {
					if len(m) > c.most {
						t.Errorf("event size %d, limit %d: message size = %d, want at most %d", c.event, c.limit, len(m), c.most)
					}
				}
			})
		}
	})
}

func TestLinkToIceStormIsAtMostOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t, once("forward", crash)))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		st.publish("a")
		eventually(t, "the first event is dropped with an unknown outcome", func() bool { return st.receiver().Dropped[delivery.Doubtful] == 1 })
		st.publish("b")
		eventually(t, "the second arrives", func() bool { return slices.Contains(s.events(), "b") })
		wantEqual(t, s.events(), []string{"a", "b"})
	})
}

func TestLinkSurvivesARestartAtTheSamePort(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t))
		address := s.address()
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		st.publish("a")
		eventually(t, "the event arrives", func() bool { return st.receiver().Delivered == 1 })
		s.stop()
		st.publish("b", "c")
		eventually(t, "the link is marked down", func() bool {
			r := st.receiver()
			return r.State == "retrying" && r.LastError != "" && len(st.Problems()) == 1
		})
		s = asTopic(serverAt(t, address))
		eventually(t, "all arrive", func() bool { return st.receiver().Queued == 0 })
		// Only events that were in flight may be lost.
		if got := len(s.events()) + int(st.receiver().Dropped[delivery.Doubtful]); got != 2 {
			t.Errorf("got %d of 2 events", got)
		}
		if len(st.group.View().Graph.Topic("a").Links) != 1 {
			t.Error("the link was removed")
		}
	})
}

func TestLinkToDestroyedTopicIsRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t, always(replyObjectNotExist)))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		st.publish("a")
		eventually(t, "the link is removed", func() bool { return len(st.group.View().Graph.Topic("a").Links) == 0 })
	})
}

func TestLinkResolvesProxyAgainAfterObjectNotExist(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t, once("forward", replyObjectNotExist)))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		st.publish("a")
		eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 1 })
		asked := 0
		for _, operation := range s.executed() {
			asked += strings.Count(operation, "getLinkProxy")
		}
		if asked != 2 {
			t.Errorf("getLinkProxy calls = %d, want 2", asked)
		}
	})
}

// clusters is a fake [Clusters] with one remote cluster.
type clusters struct {
	noClusters
	mu    sync.Mutex
	nodes []proto.Endpoint
	err   error
	asked int
}

func (c *clusters) LinkProxy(_ context.Context, _ string, _ topics.ID) (proto.Proxy, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked++
	return proto.NewProxy(proto.Identity{Name: "b.link", Category: "IceStorm"}, c.nodes...), c.err
}

func (c *clusters) set(err error, nodes ...proto.Endpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes, c.err = nodes, err
}

var otherCluster = topics.Remote{Identity: topics.Identity{Name: "topic.b", Category: "Other"}, Cluster: "1234", Topic: 7}

func TestLinkToAnotherClusterIsExactlyOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t))
		known := &clusters{nodes: []proto.Endpoint{s.endpoint()}}
		st := newFixture(t, Config{Clusters: known, Origin: "n1"}, delivery.Config{FirstDelay: time.Millisecond, MaxDelay: time.Millisecond})
		st.group.linkTo(otherCluster)
		const n = 3000
		n2 := 0
		s.set(func(s *server) {
			s.decide = func(*proto.Request) action {
				if n2++; n2%5 == 3 {
					return crash
				}
				return replyOK
			}
		})
		for i, name := range names(n) {
			st.publish(name)
			if i%100 == 0 {
				eventually(t, "forwarding makes progress", func() bool { return len(s.events()) > i-200 })
			}
		}
		eventually(t, "all arrive", func() bool { return len(s.events()) >= n })
		eventually(t, "all are counted", func() bool { return st.receiver().Delivered == n })
		wantEqual(t, s.events(), names(n))
		if s.repeats == 0 {
			t.Error("duplicates = 0, want some")
		}
	})
}

func TestLinkToAnotherClusterFollowsItsAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t))
		known := &clusters{nodes: []proto.Endpoint{s.endpoint()}}
		st := newFixture(t, Config{Clusters: known}, delivery.Config{})
		st.group.linkTo(otherCluster)
		st.publish("a")
		eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 1 })
		s.stop()
		moved := asTopic(newServer(t))
		known.set(nil, moved.endpoint())
		st.publish("b")
		eventually(t, "it arrives at the new address", func() bool { return slices.Contains(moved.events(), "b") })
		known.set(errors.Join(ErrGone))
		moved.stop()
		st.publish("c")
		eventually(t, "the link is removed", func() bool { return len(st.group.View().Graph.Topic("a").Links) == 0 })
	})
}

func TestDedupeDetectsRepeatsWithinWindow(t *testing.T) {
	d := NewDedupe(2)
	steps := []struct {
		origin string
		seq    uint64
		want   bool
	}{
		{"a", 1, false}, {"a", 1, true}, {"a", 3, false}, {"a", 2, false}, {"a", 2, true}, {"a", 3, true},
		{"b", 1, false}, {"a", 100, false}, {"a", 3, true}, {"a", 99, false}, {"a", 99, true}, {"a", 100, true},
		{"c", 1, false}, {"a", 100, true}, {"b", 1, false}, // c evicts b
		{"a", 1 << 63, false}, {"a", 1 << 63, true}, {"a", 1<<63 - 63, false}, {"a", 1<<63 - 64, true},
	}
	for i, step := range steps {
		if got := d.Seen(step.origin, step.seq); got != step.want {
			t.Errorf("step %d: Seen(%q, %d): got %v, want %v", i, step.origin, step.seq, got, step.want)
		}
	}
	for range 2 {
		if d.Repeated(nil) {
			t.Error("Repeated(nil) = true, want false")
		}
	}
	if context := appendDedupeContext(nil, "n/1", 5, 0, "c"); d.Repeated(context) || !d.Repeated(context) {
		t.Error("Repeated did not return false and then true for the same context")
	}
}
