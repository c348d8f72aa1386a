package delivery

import "floe/topics"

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
	g := h.group.View().Graph.Topic(name)
	if t = h.handle(g); t == nil {
		return nil, true
	}
	for _, tap := range h.taps {
		if tap.Wants(t.id) {
			return t, false
		}
	}
	return t, len(g.Subscriptions) == 0 && len(g.Links) == 0 && t.watches.All() == nil
}

// CountPublished counts n events as published on the topic.
func (t *Topic) CountPublished(n int) { t.published.Add(uint64(n)) }
