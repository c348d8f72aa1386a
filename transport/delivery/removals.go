package delivery

import (
	"slices"

	"floe/fsm"
	"floe/topics"
)

// removals finds the receivers and link counters that the state no longer has, at a cost that follows the changes.
// Each open receiver is in graph or in missing, because receivers are opened only in the view that was followed last.
// It is guarded by the hub's lock.
type removals struct {
	// graph, index and cluster are those of that view.
	graph   *topics.Graph
	index   uint64
	cluster string
	// handles has the topics with receivers or link counters. An id has several if a publisher kept a replaced handle.
	handles map[topics.ID][]*Topic
	// missing has the receivers that graph lacks, until a view proves their removal or has them again.
	missing map[*Receiver]*Topic
}

func newRemovals() removals {
	return removals{graph: topics.New(""), handles: map[topics.ID][]*Topic{}, missing: map[*Receiver]*Topic{}}
}

func (m *removals) track(t *Topic) {
	if !slices.Contains(m.handles[t.id], t) {
		m.handles[t.id] = append(m.handles[t.id], t)
	}
}

// release stops tracking a topic that has neither receivers nor link counters.
func (m *removals) release(t *Topic) {
	if len(t.receivers)+len(t.passed) > 0 {
		return
	}
	m.handles[t.id] = slices.DeleteFunc(slices.Clone(m.handles[t.id]), func(other *Topic) bool { return other == t })
	if len(m.handles[t.id]) == 0 {
		delete(m.handles, t.id)
	}
}

// follow closes the receivers whose removal the view proves, and replaces those whose subscription was taken over or
// whose link has another address.
func (m *removals) follow(v *fsm.View) {
	if m.graph == v.Graph && m.index == v.Index && m.cluster == v.ClusterID {
		return
	}
	var takenOver, moved []*Topic
	v.Graph.Compare(m.graph, func(id topics.ID) {
		for _, t := range m.handles[id] {
			changed := m.compare(t, v.Graph)
			if changed == nil {
				continue
			}
			if slices.ContainsFunc(changed.Subscriptions, t.wasTakenOver) {
				takenOver = append(takenOver, t)
			}
			if slices.ContainsFunc(changed.Links, t.hasMoved) {
				moved = append(moved, t)
			}
		}
	})
	past := removalsAfter(v, m.index)
	m.graph, m.index, m.cluster = v.Graph, v.Index, v.ClusterID
	for r, t := range m.missing {
		if cause := new(r.identify()).goneFrom(v); cause != nil {
			t.remove(r, cause, past)
			t.hub.log.Debug("receiver closed", "topic", t.name, "receiver", r.label())
		}
	}
	for _, t := range takenOver {
		t.subscribers(v, v.Graph.ByID(t.id))
	}
	for _, t := range moved {
		t.moveLinks(v)
	}
	if len(m.missing) == 0 { // a map never shrinks, and iterating over it visits all its slots
		m.missing = map[*Receiver]*Topic{}
	}
}

// compare notes which receivers of a topic the next graph lacks, and deletes the counters of removed links. It returns
// the part of the topic that differs in the next graph, or nil.
func (m *removals) compare(t *Topic, next *topics.Graph) *topics.Topic {
	was, is := next.Difference(m.graph, t.name)
	present := t.serialsIn(is)
	for serial := range t.serialsIn(was) {
		if _, exists := present[serial]; !exists {
			t.removeCounter(serial)
		}
		if r := t.receivers[serial]; r != nil {
			m.missing[r] = t
		}
	}
	for serial, receives := range present {
		if receives {
			delete(m.missing, t.receivers[serial])
		}
	}
	m.release(t)
	if present == nil {
		return nil
	}
	return is
}

// wasTakenOver reports whether a subscription has a receiver that no longer serves it.
func (t *Topic) wasTakenOver(s topics.Subscription) bool {
	r := t.receivers[s.Serial]
	return r != nil && !r.serves(&s)
}

// hasMoved reports whether a link has a receiver that sends to an earlier address.
func (t *Topic) hasMoved(l topics.Link) bool {
	r := t.receivers[l.Serial]
	return r != nil && r.link && l.Remote != nil && !sameTarget(r.remote, l.Remote)
}

// moveLinks replaces the receivers of the links that have moved, so that their backlogs need not wait for a new event.
func (t *Topic) moveLinks(v *fsm.View) {
	if t.hub.suspended {
		return
	}
	g := v.Graph.ByID(t.id)
	for i, l := range g.Links {
		if t.hasMoved(l) {
			t.externalLink(v, g, &g.Links[i])
		}
	}
}

// serialsIn returns the serials of g's subscriptions and links, and for each whether it needs a receiver. There are
// none if g is nil or another topic.
func (t *Topic) serialsIn(g *topics.Topic) map[uint64]bool {
	if g == nil || g.ID != t.id {
		return nil
	}
	serials := make(map[uint64]bool, len(g.Subscriptions)+len(g.Links))
	for i := range g.Subscriptions {
		serials[g.Subscriptions[i].Serial] = true
	}
	for _, l := range g.Links {
		serials[l.Serial] = l.Remote != nil
	}
	return serials
}
