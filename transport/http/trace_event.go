package http

import (
	"fmt"

	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/internal/explain"
	"floe/transport/http/script"
)

// explainEvent converts the recorded outcome of an event to its API form, with a human-readable explanation.
func (s *traceService) explainEvent(p *access.Permissions, topic *delivery.Topic,
	seen *delivery.Traced) *api.EventTrace {
	t := &eventTrace{service: s, permissions: p, seen: seen, out: &api.EventTrace{
		Topic: topic.Name(), Node: s.replica.node.ID(), Time: seen.At.UTC(), Came: seen.Came.String(),
		Operation: seen.Operation, Size: seen.Size, Cost: seen.Cost,
		Receivers: []api.ReceiverOutcome{}, MoreReceivers: seen.More, Links: []api.TraceLink{}, Native: []api.TraceNative{},
	}}
	arrival := arrivalText(seen.Came, script.QuoteTopic(topic.Name()))
	t.why("%s %s at node %s: operation %q, %s",
		seen.At.Format(explain.ClockFormat), arrival, t.out.Node, seen.Operation, api.Plural(seen.Size, "byte"))
	t.why("event cost %d%s", seen.Cost, costNote(seen.Cost, seen.CostText))
	if seen.Plan == nil {
		t.why("the topic was destroyed, so the event was not delivered")
		return t.out
	}
	t.topic(seen.Plan.Topic, -1, "")
	if seen.Crosses() {
		for i := range seen.Plan.Hops {
			t.hop(i)
		}
	}
	if seen.More > 0 {
		t.why("%s not listed", api.Plural(seen.More, "receiver"))
	}
	if len(t.out.Receivers)+len(t.out.Native)+t.viaLeader == 0 {
		t.why("the event had no receivers")
	}
	return t.out
}

func arrivalText(c delivery.Came, topic string) string {
	switch c {
	case delivery.OverLink:
		return "arrived over an external link on " + topic
	case delivery.AsMessage:
		return "arrived as an RMR message on " + topic
	case delivery.ToOne:
		return "published to one subscriber of " + topic
	}
	return "published on " + topic
}

// eventTrace builds the trace of one real event.
type eventTrace struct {
	service     *traceService
	permissions *access.Permissions
	seen        *delivery.Traced
	nextOffer   int // index of the first entry of seen.Offers that has not been added yet
	viaLeader   int // receivers that get the event as a value, and so have no outcome here
	out         *api.EventTrace
}

func (t *eventTrace) why(format string, args ...any) {
	t.out.Why = append(t.out.Why, fmt.Sprintf(format, args...))
}

// hop adds the i-th link of the topic, and the receivers behind it.
func (t *eventTrace) hop(i int) {
	h := t.seen.Plan.Hops[i]
	if !t.seen.View.SeesTarget(t.permissions, h.Link) {
		for t.nextOffer < len(t.seen.Offers) && t.seen.Offers[t.nextOffer].Hop == i {
			t.nextOffer++
		}
		return
	}
	to, remote := LinkName(t.seen.View, h.Link)
	link := api.TraceLink{To: to, Remote: remote, Cost: h.Link.Cost, Passes: topics.Passes(h.Link.Cost, t.seen.Cost)}
	t.out.Links = append(t.out.Links, link)
	t.why("%s", linkText(script.QuoteTopic(t.out.Topic), link, t.seen.Cost))
	if !link.Passes {
		return
	}
	if h.Target == nil {
		t.offers(i, to, remoteReceiver(to, h.Link.Remote))
		if t.isValueOn(t.out.Topic) {
			t.leftToLeader("  " + remoteReceiver(to, h.Link.Remote))
		}
		return
	}
	t.topic(h.Target, i, "  ")
}

// offers adds the outcomes at the receivers behind one link, or at the topic's own subscribers if hop is -1. For a link
// that leaves the graph, to is its target. name is the label of the topic or remote receiver in the explanation.
func (t *eventTrace) offers(hop int, to, name string) {
	for ; t.nextOffer < len(t.seen.Offers) && t.seen.Offers[t.nextOffer].Hop == hop; t.nextOffer++ {
		o := t.seen.Offers[t.nextOffer]
		r := api.ReceiverOutcome{Topic: to, Outcome: offerOutcome(o)}
		who, indent := name, ""
		if !o.Link {
			r.Topic, r.Identity = o.Topic, identityText(o.Identity)
			who = name + " -> subscriber " + r.Identity
			if s := t.seen.View.Graph.FindSubscription(o.Topic, o.Identity); s != nil && s.Group != "" {
				r.Group = s.Group
				who = name + " -> group " + s.Group
			}
		}
		if hop >= 0 {
			indent = "  "
		}
		t.out.Receivers = append(t.out.Receivers, r)
		t.why("%s%s: %s", indent, who, explain.OutcomeText(&r.Outcome))
	}
}

// topic adds the subscribers of the topic that hop leads to, or of the event's own topic if hop is -1.
func (t *eventTrace) topic(topic *topics.Topic, hop int, indent string) {
	name := script.QuoteTopic(topic.Name)
	t.out.Why = appendPolicy(t.out.Why, t.seen.View.PolicyOf(topic.Name), indent+name)
	natives, nativeLines := t.service.nativeSubscribers(topic)
	if t.seen.Came == delivery.ToOne {
		natives, nativeLines = nil, nil
	} else if len(topic.Subscriptions)+len(nativeLines) == 0 {
		t.why("%s%s: no subscribers", indent, name)
	}
	t.offers(hop, "", name)
	if t.isValueOn(topic.Name) {
		for _, s := range topic.Subscriptions[:min(len(topic.Subscriptions), maxLeftToLeader)] {
			t.leftToLeader(indent + name + " -> subscriber " + identityText(s.Identity))
		}
		if more := len(topic.Subscriptions) - maxLeftToLeader; more > 0 {
			t.why("%sand %d more", indent, more)
		}
	}
	t.out.Native = append(t.out.Native, natives...)
	for _, line := range nativeLines {
		t.why("%s%s", indent, line)
	}
}

// maxLeftToLeader limits the subscribers of a topic with latest values that a trace names.
const maxLeftToLeader = 100

// isValueOn reports whether the event became a latest value of a topic that it reached.
func (t *eventTrace) isValueOn(topic string) bool {
	return t.seen.Came != delivery.ToOne && t.seen.View.PolicyOf(topic).Latest
}

func (t *eventTrace) leftToLeader(who string) {
	t.viaLeader++
	t.why("%s: left to the leader, which sends this value or a newer one", who)
}

func offerOutcome(o *delivery.Offer) api.Outcome {
	return api.Outcome{
		Outcome: o.Fate.String(), QueuedBefore: o.Before, MadeRoom: o.Room, Delivered: o.Delivered,
		Dropped: dropsByReason(o.Dropped[:], o.Expired), State: o.State, LastError: o.LastError,
	}
}
