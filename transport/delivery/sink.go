package delivery

import (
	"sync"

	"floe/topics"
)

// Sink serves the subscribers that select topics by name.
type Sink interface {
	// Put is called by the publisher for each topic that an event reaches. It must
	// not keep the event. It may wait for the spool only if wait is set.
	Put(id topics.ID, name string, ev *Event, b *Burst, wait bool)
}

type noSink struct{}

func (noSink) Put(topics.ID, string, *Event, *Burst, bool) {}

// Lookup is [Hub.Topic], and also reports whether an event published now would go
// only to the sink, under this name. A publisher that has its own sink then needs no
// [Event], and calls [Topic.CountPublished] instead of [Topic.PublishVia].
func (h *Hub) Lookup(name string) (t *Topic, sinkOnly bool) {
	found := h.lookUp(name)
	if t = found.topic; t == nil {
		return nil, true
	}
	for _, tap := range h.taps {
		if tap.Wants(t.id) {
			return t, false
		}
	}
	return t, found.bare && t.watches.All() == nil
}

// nameCache holds the topics that were looked up in one graph. Among many topics a
// map is several times faster than the graph's tree.
type nameCache struct {
	sync.RWMutex
	graph  *topics.Graph
	topics map[string]namedTopic
}

type namedTopic struct {
	topic *Topic
	bare  bool // it has no subscriptions and no links
}

func (h *Hub) lookUp(name string) namedTopic {
	c, graph := &h.names, h.group.View().Graph
	c.RLock()
	found, ok := c.topics[name]
	ok = ok && c.graph == graph
	c.RUnlock()
	if ok {
		return found
	}
	t := graph.Topic(name)
	if t == nil {
		return namedTopic{}
	}
	found = namedTopic{h.handle(t), len(t.Subscriptions) == 0 && len(t.Links) == 0}
	c.Lock()
	defer c.Unlock()
	if c.graph != graph {
		c.graph, c.topics = graph, map[string]namedTopic{}
	}
	c.topics[found.topic.name] = found
	return found
}

// CountPublished counts n events as published on the topic.
func (t *Topic) CountPublished(n int) { t.published.Add(uint64(n)) }
