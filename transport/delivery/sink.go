package delivery

import (
	"strings"
	"sync"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
)

// Sink delivers events to subscribers that select topics by name, such as NATS clients.
type Sink interface {
	// Put is called by the publisher for each topic that an event reaches. It must not keep the event. It may wait for
	// the spool only if wait is set.
	//
	// It leaves out the queue groups in except, which get the event from their backlogs. except comes from the fan-out
	// that queued the event, so that a concurrent declaration neither doubles nor loses it.
	Put(except []string, id topics.ID, name string, ev *Event, b *Burst, wait bool)
	// PutForGroups is like Put for a topic that holds values. Only its queue groups get the event.
	PutForGroups(id topics.ID, name string, ev *Event, b *Burst)
}

// bundlingSink is a Sink that also takes many events at once, without an [Event] for each.
type bundlingSink interface {
	Sink
	PutAll(id topics.ID, name string, events []proto.Event, b *Burst)
}

type noSink struct{}

func (noSink) Put([]string, topics.ID, string, *Event, *Burst, bool) {}
func (noSink) PutForGroups(topics.ID, string, *Event, *Burst)        {}
func (noSink) PutAll(topics.ID, string, []proto.Event, *Burst)       {}

// Lookup is like [Hub.Topic]. It also reports whether an event published now would reach only the sink, and only under
// this name. A publisher that has its own sink can then skip building an [Event], and call [Topic.CountPublished]
// instead of [Topic.PublishVia].
func (h *Hub) Lookup(name string) (t *Topic, sinkOnly bool) {
	found := h.lookUp(name)
	t = found.topic
	if t == nil {
		return nil, true
	}
	return t, found.bare && !t.isObserved()
}

// isObserved reports whether a tap or a trace wants the topic's events.
func (t *Topic) isObserved() bool {
	for _, tap := range t.hub.taps {
		if tap.Wants(t.id) {
			return true
		}
	}
	return t.watches.All() != nil
}

// DeliverToSink is like [Topic.Deliver] for each of the events, if they would reach only the sink. Otherwise it does nothing,
// and reports false. Each event must have an encapsulation.
func (t *Topic) DeliverToSink(events []proto.Event, b *Burst) bool {
	f := t.current()
	if f.durable || f.latest || len(f.own) > 0 || t.isObserved() {
		return false
	}
	t.arrived.add(uint64(len(events)), t.hub.period.Load())
	t.hub.sink.PutAll(t.id, t.name, events, b)
	return true
}

// nameCache caches topic lookups for one version of the graph and the policies. With many topics, a map is several times faster than the
// graph's tree.
type nameCache struct {
	sync.RWMutex
	graph    *topics.Graph
	policies *fsm.Policy // see policiesOf
	topics   map[string]namedTopic
}

type namedTopic struct {
	topic *Topic
	bare  bool // the topic has no subscriptions and no links, and holds no values
}

func (h *Hub) lookUp(name string) namedTopic {
	c, v := &h.names, h.cluster.View()
	graph, policies := v.Graph, policiesOf(v)
	c.RLock()
	found, ok := c.topics[name]
	ok = ok && c.graph == graph && c.policies == policies
	c.RUnlock()
	if ok {
		return found
	}
	t := graph.Topic(strings.Clone(name)) // the copy spares the caller an allocation if the name is cached
	if t == nil {
		return namedTopic{}
	}
	found = namedTopic{h.handle(t), len(t.Subscriptions) == 0 && len(t.Links) == 0 && v.LatestSince(t.Name) == 0}
	c.Lock()
	defer c.Unlock()
	if c.graph != graph || c.policies != policies {
		c.graph, c.policies, c.topics = graph, policies, map[string]namedTopic{}
	}
	c.topics[found.topic.name] = found
	return found
}

// CountPublished counts n events as published on the topic.
func (t *Topic) CountPublished(n int) { t.published.add(uint64(n), t.hub.period.Load()) }
