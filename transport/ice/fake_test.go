package ice

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/delivery"
)

// fakeGroup is a fake cluster whose local replica can lag behind.
type fakeGroup struct {
	*fakecluster.Cluster

	mu    sync.Mutex
	ahead []fsm.Op // changes that are committed elsewhere, and that the next Read applies
	reads int
}

func newGroup(t testing.TB, instance string, ops ...fsm.Op) *fakeGroup {
	t.Helper()
	g := &fakeGroup{Cluster: fakecluster.New(fsm.New(fsm.Config{}))}
	g.must(t, append([]fsm.Op{fsm.Init{ClusterID: "c", Instance: instance, Version: 1}}, ops...)...)
	return g
}

func (g *fakeGroup) must(t testing.TB, ops ...fsm.Op) {
	t.Helper()
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			t.Fatalf("%T: %v", op, err)
		}
	}
}

func (g *fakeGroup) servers(ids ...string) {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	g.StoreConfiguration(g.View().Index+1, c)
}

func (g *fakeGroup) Read(ctx context.Context) (*fsm.View, error) {
	g.mu.Lock()
	g.reads++
	ahead := g.ahead
	g.ahead = nil
	g.mu.Unlock()
	for _, op := range ahead {
		if _, err := g.Commit(op); err != nil {
			return nil, err
		}
	}
	return g.Cluster.Read(ctx)
}

// fakeHub records the events that it receives.
type fakeHub struct {
	group *fakeGroup

	mu     sync.Mutex
	events []hubEvent
	news   chan struct{} // signaled after each event
}

type hubEvent struct {
	topic, how, op string // how is "publish", "deliver" or the subscriber's identity
	cost           int32
	params         string
}

type fakeTopic struct {
	hub *fakeHub
	id  topics.ID
}

func (h *fakeHub) Topic(name string) Topic {
	t := h.group.View().Graph.Topic(name)
	if t == nil {
		return nil
	}
	return fakeTopic{h, t.ID}
}

func (t fakeTopic) ID() topics.ID                                 { return t.id }
func (t fakeTopic) Alive() bool                                   { return t.hub.group.View().Graph.ByID(t.id) != nil }
func (t fakeTopic) Publish(ev *delivery.Event, _ *delivery.Burst) { t.record("publish", ev) }
func (t fakeTopic) Deliver(ev *delivery.Event, _ *delivery.Burst) { t.record("deliver", ev) }
func (t fakeTopic) PublishTo(id topics.Identity, ev *delivery.Event, _ *delivery.Burst) bool {
	topic := t.hub.group.View().Graph.ByID(t.id)
	if topic == nil || topic.Subscription(id) == nil {
		return false
	}
	t.record(id.Category+"/"+id.Name, ev)
	return true
}

func (t fakeTopic) record(how string, ev *delivery.Event) {
	t.hub.mu.Lock()
	defer t.hub.mu.Unlock()
	name := t.hub.group.View().Graph.ByID(t.id).Name
	t.hub.events = append(t.hub.events, hubEvent{name, how, string(ev.Parts().Operation), ev.Cost, string(ev.Parts().Encaps)})
	select {
	case t.hub.news <- struct{}{}:
	default:
	}
}

// wait returns the events once there are n of them, or after a minute.
func (h *fakeHub) wait(n int) []hubEvent {
	timeout := time.After(patience)
	for {
		if events := h.list(); len(events) >= n {
			return events
		}
		select {
		case <-h.news:
		case <-timeout:
			return h.list()
		}
	}
}

func (h *fakeHub) list() []hubEvent {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]hubEvent(nil), h.events...)
}

var errNoQuorum = errors.New("no quorum: 1 of 3 voters reachable, n2 and n3 are not")
