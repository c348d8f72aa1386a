package native

import (
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/latest"
)

// The plain subscribers of a topic with the policy --latest are served by their own node, from its copy of the values. Such a
// topic's events enter the streams between nodes only for queue groups. A subscription begins while the store is frozen, so it
// gets the present values and then every change, and never an older value after a newer one.

// audienceKind selects among the subscriptions that match a subject.
type audienceKind uint8

const (
	everyone   audienceKind = iota
	onlyGroups              // the members of queue groups, on all nodes
	onlyPlain               // the subscriptions of this node's clients that have no group
)

// excludes reports whether a router for that audience leaves out a subscription.
func (r *router) excludes(s *subscription) bool {
	if r.audience == onlyGroups {
		return s.group == ""
	}
	isEcho := s.client != nil && s.client.router.burst == r.burst && s.client.NoEcho
	return s.client == nil || s.group != "" || isEcho
}

// PutForGroups offers an event to the queue groups that match its topic; see [delivery.Sink].
func (n *Native) PutForGroups(id topics.ID, name string, ev *delivery.Event, b *delivery.Burst) {
	if n.subjects.Len() == 0 {
		return
	}

	r := eventRouters.Get().(*eventRouter)
	r.audience = onlyGroups
	r.subject = subject.Append(r.subject[:0], name)
	r.route(n, id, ev, b, b != nil)
}

// PutForGroups routes the original message to the queue groups.
func (p *messageSink) PutForGroups(id topics.ID, name string, _ *delivery.Event, _ *delivery.Burst) {
	r := &p.router
	r.commit()
	r.audience = onlyGroups
	p.Put(nil, id, name, nil, nil, false)
	r.commit()
	r.audience = everyone
	r.reached = true // the value is kept
}

// PushValues gives changed values to this node's plain subscribers; see [delivery.Tap].
func (n *Native) PushValues(t latest.Topic, values []latest.Value, b *delivery.Burst) {
	if w := n.wants.of(t.ID); len(w.local) > 0 {
		for _, v := range values {
			n.pushLocal(w, t.ID, delivery.EventOf(v))
		}
	}
	if n.subjects.Len() > 0 {
		n.routeValues(t, values, b, nil)
	}
}

// routeValues offers values to one subscription, or to all plain ones if that is nil. It never waits, because it holds up
// every publisher of values.
func (n *Native) routeValues(t latest.Topic, values []latest.Value, b *delivery.Burst, sole *subscription) {
	r := eventRouters.Get().(*eventRouter)
	r.subject = subject.Append(r.subject[:0], t.Name)
	r.native = n
	r.topic = t.ID
	r.burst = b
	r.wait = false
	r.audience = onlyPlain
	r.sole = sole

	r.routeAll(len(values), func(i int) proto.Event {
		parts, _ := proto.ParseTail(values[i].Tail) // the store has parsed it
		return parts
	})

	r.audience = everyone
	r.sole = nil
	eventRouters.Put(r)
}

// giveValues queues the present values for a client's subscription, of the topics whose subjects wanted accepts. The store must
// be frozen, and Native.mu must not be held.
func (n *Native) giveValues(s *subscription, wanted func(subject []byte) bool) {
	if s.group != "" {
		return
	}

	for _, t := range n.values.Matching(s.Pattern) {
		if wanted(subject.Append(nil, t.Name)) {
			n.routeValues(t, n.values.Values(t.ID), nil, s)
		}
	}
}

// giveValues queues the present values of the subscriber's topics. The store must be frozen.
func (s *Subscriber) giveValues() {
	n := s.native
	only := &audience{local: []*Subscriber{s}}
	for _, id := range s.ids() {
		for _, v := range n.values.Values(id) {
			n.pushLocal(only, id, delivery.EventOf(v))
		}
	}
}
