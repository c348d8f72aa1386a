package topics

import (
	"slices"
	"strings"
)

// Subscribe adds a subscription to a topic and returns its serial; s.Serial is ignored. Errors: ErrNoTopic,
// ErrSubscribed (the identity subscribes to the topic already, or the topic has a link to it), ErrLimit.
func (g *Graph) Subscribe(topic string, s Subscription) (*Graph, uint64, error) {
	r := g.named(topic)
	if r == nil {
		return g, 0, refuse(ErrNoTopic, topic)
	}
	if r.findSubscription(s.Identity) != nil || g.findLink(r, s.Identity) != nil {
		return g, 0, refuse(ErrSubscribed, s.Identity.Name)
	}
	p := r.parts()
	if p.subscriptions.len() >= MaxFanout {
		return g, 0, &Error{Kind: ErrLimit, Name: topic, Detail: "a topic has at most 10000 subscriptions"}
	}
	s.Serial = g.serial + 1
	s.TakenOver = 0
	s.QoS = canonicalQoS(s.QoS)
	p.subscriptions = replaceIn(p.subscriptions, g.editor, nil, &s)
	next := new(*g)
	next.put(p)
	next.serial++
	next.digest = next.digest.add(hashSubscription(&r.short, &s))
	return next, s.Serial, nil
}

// WithSubscription returns a graph in which s replaces the subscription with its identity, which must exist. The serial
// stays.
func (g *Graph) WithSubscription(topic string, s Subscription) *Graph {
	r := g.named(topic)
	p, old, next := r.parts(), r.findSubscription(s.Identity), new(*g)
	s.Serial = old.Serial
	s.QoS = canonicalQoS(s.QoS)
	next.digest = next.digest.sub(hashSubscription(&r.short, old)).add(hashSubscription(&r.short, &s))
	p.subscriptions = replaceIn(p.subscriptions, g.editor, old, &s)
	next.put(p)
	return next
}

// Unsubscribe removes the subscription with that identity from a topic and reports whether it existed. If serial is not
// 0, it must match as well. This keeps a delayed removal of a dead subscriber from removing a newer subscription with
// the same identity. Error: ErrNoTopic.
func (g *Graph) Unsubscribe(topic string, id Identity, serial uint64) (*Graph, bool, error) {
	r := g.named(topic)
	if r == nil {
		return g, false, refuse(ErrNoTopic, topic)
	}
	s := r.findSubscription(id)
	if s == nil || serial != 0 && s.Serial != serial {
		return g, false, nil
	}
	p, next := r.parts(), new(*g)
	p.subscriptions = replaceIn(p.subscriptions, g.editor, s, nil)
	next.put(p)
	next.digest = next.digest.sub(hashSubscription(&r.short, s))
	return next, true, nil
}

// FindSubscription returns a topic's subscription with that identity, or nil. Do not modify it.
func (g *Graph) FindSubscription(topic string, id Identity) *Subscription {
	if r := g.named(topic); g.shows(r) {
		return r.findSubscription(id)
	}
	return nil
}

func (r *record) findSubscription(id Identity) *Subscription {
	return r.parts().subscriptions.find(listKey{identity: id})
}

// canonicalQoS sorts qos by key. Of duplicate keys it keeps the first, as Ice does when it decodes a dictionary.
func canonicalQoS(qos []Setting) []Setting {
	qos = slices.Clone(qos)
	slices.SortStableFunc(qos, func(a, b Setting) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(qos, func(a, b Setting) bool { return a.Key == b.Key })
}
