package delivery

import "floe/topics"

// linkCounter counts the events that cross one link. Publishers touch only the meter. What a topic receives over all its
// links is summed by the reader, so that the publishers of different topics share no counter.
type linkCounter struct {
	meter
	source string
	target *Topic // nil if the link leaves the cluster
	index  int    // its position in target.inbound.links
}

// inbound holds the counters of the links that lead to a topic from within the cluster. It is guarded by the hub's lock.
type inbound struct {
	links  []*linkCounter
	former uint64 // the events of removed links
}

// passedCounter returns the meter of a link to target, which is nil outside the cluster. The hub's lock must be held.
func (t *Topic) passedCounter(serial uint64, target *Topic) *meter {
	if c := t.passed[serial]; c != nil && c.target == target {
		return &c.meter
	}
	t.removeCounter(serial)

	c := &linkCounter{source: t.name, target: target}
	if t.passed == nil {
		t.passed = make(map[uint64]*linkCounter)
	}
	t.passed[serial] = c
	t.hub.removals.track(t)

	if target != nil {
		if target.inbound == nil {
			target.inbound = new(inbound)
		}
		c.index = len(target.inbound.links)
		target.inbound.links = append(target.inbound.links, c)
	}
	return &c.meter
}

// removeCounter deletes the counter of a link, if there is one. The hub's lock must be held.
func (t *Topic) removeCounter(serial uint64) {
	c := t.passed[serial]
	delete(t.passed, serial)
	if c != nil && c.target != nil {
		c.target.inbound.remove(c)
	}
}

// remove takes constant time, because a topic can lose 100,000 links at once.
func (in *inbound) remove(c *linkCounter) {
	in.former += c.total.Load()

	last := len(in.links) - 1
	moved := in.links[last]
	moved.index = c.index
	in.links[c.index] = moved
	in.links[last] = nil
	in.links = in.links[:last]
}

// Visible reports whether a reader may know of a topic. It must not call the hub. A nil Visible admits all topics.
type Visible func(name string) bool

func (v Visible) admits(name string) bool { return v == nil || v(name) }

// activity returns the recent events from visible topics, and the period of the last event from one.
func (in *inbound) activity(period uint32, visible Visible) (recent uint64, last uint32) {
	for _, c := range in.links {
		events, at := c.recent(period), c.period.Load()
		if (events > 0 || at > last) && visible.admits(c.source) {
			recent += events
			last = max(last, at)
		}
	}
	return recent, last
}

// Linked counts the events that were published on visible topics through this node, and crossed a link to the given
// topic. Removed links count only if visible is nil, because their sources are not remembered.
func (h *Hub) Linked(id topics.ID, visible Visible) (events uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, found := h.topics.Load(id)
	if !found || t.(*Topic).inbound == nil {
		return 0
	}

	in := t.(*Topic).inbound
	if visible == nil {
		events = in.former
	}
	for _, c := range in.links {
		if visible.admits(c.source) {
			events += c.total.Load()
		}
	}
	return events
}
