package http

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/internal/explain"
	"floe/transport/http/script"
	"floe/transport/internal/eventcost"
)

// The explanation of a topic lists at most this many incoming links, and this many second hops for each link.
const (
	maxIncomingLines = 100
	maxSecondHops    = 5
)

// Natives reports on connection-scoped ("native") subscribers, such as floe sub. *native.Native implements it.
type Natives interface {
	// Interest returns the number of this node's subscribers to a topic, and the ids of the other nodes that have any.
	Interest(topic topics.ID) (here int, nodes []string)
	// ByTopic sums the counters of this node's subscribers by topic, for the given topics or for all. The caller owns the map.
	ByTopic(ids ...topics.ID) map[topics.ID]delivery.Counts
}

// traceService explains the paths of hypothetical and real events and messages.
type traceService struct {
	replica   *replica
	incoming  *incomingService
	figures   Figures
	natives   Natives
	endpoints Endpoints
	apps      Apps
	nodes     Nodes
	clients   Clients
	workers   func(topic, group string) int

	strictCost bool
}

// traceTopic predicts which subscribers would receive an event.
func (s *traceService) traceTopic(ctx context.Context, r *http.Request) (api.TopicTrace, error) {
	v, err := s.replica.view(ctx)
	if err != nil {
		return api.TopicTrace{}, err
	}
	q := queryOf(r)
	name := q.Get("topic")
	cost, text := s.eventCost(q)
	t := v.Graph.Topic(name)
	trace := &topicTrace{service: s, view: v, figures: newStatsLookup(s.figures), out: api.TopicTrace{
		Topic: name, Cost: cost, Node: s.replica.node.ID(), Receivers: []api.TraceReceiver{},
		Links: []api.TraceLink{}, Native: []api.TraceNative{},
	}}
	if t == nil {
		err := trace.subject(ctx, name)
		return trace.out, err
	}
	trace.out.Links = slices.Grow(trace.out.Links, len(t.Links))
	trace.out.Receivers = slices.Grow(trace.out.Receivers, len(t.Subscriptions))
	trace.out.Why = make([]string, 0, 4+2*len(t.Links)+len(t.Subscriptions))
	trace.why("event cost %d%s", cost, text)
	trace.topic(t, "")
	if err := trace.nameClients(ctx, t); err != nil {
		return api.TopicTrace{}, err
	}
	for _, hop := range v.Graph.Plan(t.ID).Hops {
		trace.hop(t, hop)
	}
	if s.hasHiddenLinks(ctx, t.ID) {
		trace.why("%s has links to targets that your grant hides, where the event may have receivers", script.QuoteTopic(name))
	} else if len(trace.out.Receivers)+len(trace.out.Native) == 0 {
		trace.why("the event has no receivers")
	}
	trace.incoming(t, s.incoming.links(ctx, v, t))
	return trace.out, nil
}

func (s *traceService) hasHiddenLinks(ctx context.Context, id topics.ID) bool {
	all := s.replica.View()
	t := all.Graph.ByID(id)
	return t != nil && len(all.VisibleLinks(permissionsIn(ctx), t)) < len(t.Links)
}

// eventCost returns the event cost that the query gives, and its costNote.
func (s *traceService) eventCost(q query) (cost int32, how string) {
	text := ""
	for _, pair := range q.Values["context"] {
		if value, ok := strings.CutPrefix(pair, "cost="); ok {
			text = value
		}
	}
	text = cmp.Or(q.Get("cost"), text)
	cost = topics.ParseCost([]byte(text))
	if s.strictCost {
		cost = eventcost.Strict([]byte(text))
	}
	return cost, costNote(cost, text)
}

// costNote explains how cost was derived from the context entry text. It is empty if text is a plain number.
func costNote(cost int32, text string) string {
	switch {
	case text == "":
		return " (the context has no cost)"
	case text != fmt.Sprint(cost):
		return fmt.Sprintf(" (parsed from %q)", text)
	}
	return ""
}

// topicTrace builds the predicted trace of one event.
type topicTrace struct {
	service *traceService
	view    *fsm.View
	figures statsLookup
	out     api.TopicTrace
}

func (t *topicTrace) why(format string, args ...any) {
	t.out.Why = append(t.out.Why, fmt.Sprintf(format, args...))
}

// hop adds one link of the topic, and the receivers behind it.
func (t *topicTrace) hop(from *topics.Topic, h topics.Hop) {
	to, remote := LinkName(t.view, h.Link)
	link := api.TraceLink{To: to, Remote: remote, Cost: h.Link.Cost, Passes: topics.Passes(h.Link.Cost, t.out.Cost)}
	t.out.Links = append(t.out.Links, link)
	t.why("%s", linkText(script.QuoteTopic(from.Name), link, t.out.Cost))
	if !link.Passes {
		return
	}
	if h.Target != nil {
		t.topic(h.Target, "  ")
		t.secondHops(len(h.Target.Links), func(i int) string {
			return script.QuoteTopic(to) + " -> " + targetText(LinkName(t.view, h.Target.Links[i]))
		})
		return
	}
	if remote := h.Link.Remote; remote != nil && remote.Messages != nil && !t.view.Partial() {
		t.message(*remote.Messages)
	}
	t.receiver("  ", remoteReceiver(to, h.Link.Remote),
		api.TraceReceiver{Topic: to, Figures: t.figures.receiver(from, h.Link.Serial)})
}

// secondHops adds n paths that an event does not take, because they have a second link.
func (t *topicTrace) secondHops(n int, path func(int) string) {
	for i := range min(n, maxSecondHops) {
		t.why("  %s: not forwarded, an event crosses at most one link", path(i))
	}
	if n > maxSecondHops {
		t.why("  and %d more", n-maxSecondHops)
	}
}

// incoming adds the links that lead to a topic, and the topics that are two links away and so cannot reach it.
func (t *topicTrace) incoming(to *topics.Topic, links []api.IncomingLink) {
	if t.out.Incoming = links; len(links) == 0 {
		return
	}
	name := script.QuoteTopic(to.Name)
	t.why("%s to %s, for an event that is published on the source:", api.Plural(len(links), "incoming link"), name)
	for _, l := range links[:min(len(links), maxIncomingLines)] {
		link := api.TraceLink{To: l.To, Cost: l.Cost, Passes: topics.Passes(l.Cost, t.out.Cost)}
		if l.Denied && link.Passes {
			t.why("%s -> %s: waits at the sender, %s lacks publish on it", l.From, name, cmp.Or(l.Principal, "the sender"))
			continue
		}
		t.why("%s", linkText(targetText(l.From, l.Cluster), link, t.out.Cost))
		if l.Cluster == "" {
			behind := sourcesBehind(t.view.Graph, l.From, to)
			t.secondHops(len(behind), func(i int) string {
				return script.QuoteTopic(behind[i]) + " -> " + script.QuoteTopic(l.From) + " -> " + name
			})
		}
	}
	if len(links) > maxIncomingLines {
		t.why("and %d more; floe links --incoming lists them", len(links)-maxIncomingLines)
	}
}

// sourcesBehind returns the sorted names of the topics that link to via, and that neither are to nor link to it.
func sourcesBehind(g *topics.Graph, via string, to *topics.Topic) (names []string) {
	for _, id := range g.Topic(via).From {
		if _, direct := slices.BinarySearch(to.From, id); !direct && id != to.ID {
			name, _ := g.Name(id)
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// message explains the route of an event that a link converts to an RMR message. The message's MEID comes from the
// event's context entry "meid", which is unknown here.
func (t *topicTrace) message(to topics.Messages) {
	found := explain.Find(t.view, routing.Query{MType: to.MType, SubID: to.SubID})
	if found.Reason == string(routing.UnknownMEID) {
		t.why("  the message goes to the owner of the MEID in the context entry meid")
		return
	}
	for _, line := range found.Why {
		t.why("  %s", line)
	}
	if found.Reason != "" {
		t.why("  the message is not delivered: %s", found.Reason)
	}
}

// linkText states whether a link forwards an event of the given cost, and why. from is already quoted.
func linkText(from string, link api.TraceLink, cost int32) string {
	name := from + " -> " + targetText(link.To, link.Remote)
	switch {
	case !link.Passes:
		return fmt.Sprintf("%s: filtered, event cost %d > link cost %d", name, cost, link.Cost)
	case link.Cost == 0:
		return name + ": forwarded, link cost 0 carries every event"
	}
	return fmt.Sprintf("%s: forwarded, event cost %d <= link cost %d", name, cost, link.Cost)
}

func targetText(to, remote string) string {
	if remote == "" {
		return script.QuoteTopic(to)
	}
	return to
}

// remoteReceiver returns a label for the delivery over a link that leaves the graph, to the target with that name.
func remoteReceiver(to string, r *topics.Remote) string {
	if r != nil && r.Messages != nil {
		return to + " -> RMR relay"
	}
	return to
}

// topic adds the subscribers of a topic that the event reaches.
func (t *topicTrace) topic(topic *topics.Topic, indent string) {
	name := script.QuoteTopic(topic.Name)
	t.out.Why = appendPolicy(t.out.Why, t.view.PolicyOf(topic.Name), indent+name)
	natives, nativeLines := t.service.nativeSubscribers(topic)
	if len(topic.Subscriptions)+len(nativeLines) == 0 {
		t.why("%s%s: no subscribers", indent, name)
	}
	for i := range topic.Subscriptions {
		sub := &topic.Subscriptions[i]
		r := api.TraceReceiver{Topic: topic.Name, Identity: identityText(sub.Identity), Group: sub.Group,
			Figures: t.figures.receiver(topic, sub.Serial)}
		if sub.Group == "" {
			t.receiver(indent, name+" -> subscriber "+r.Identity, r)
			continue
		}
		workers := t.service.workers(topic.Name, sub.Group)
		status := groupStatus(r.Figures, workers)
		t.out.Receivers = append(t.out.Receivers, r)
		t.why("%s%s -> group %s with %s: %s", indent, name, sub.Group, api.Plural(workers, "worker"), status)
	}
	t.out.Native = append(t.out.Native, natives...)
	for _, line := range nativeLines {
		t.why("%s%s", indent, line)
	}
}

// nativeSubscribers returns a topic's connection-scoped subscribers: one entry and one line of text for each node.
func (s *traceService) nativeSubscribers(topic *topics.Topic) (all []api.TraceNative, why []string) {
	name := script.QuoteTopic(topic.Name)
	here, nodes := s.natives.Interest(topic.ID)
	how := "subscribed over HTTP"
	if v := s.replica.View(); v.AnyMemberHas("nats") || v.AnyMemberHas("nats-ws") {
		how = "subscribed over NATS or HTTP"
	}
	if self := s.replica.node.ID(); here > 0 {
		all = append(all, api.TraceNative{Topic: topic.Name, Node: self, Subscribers: here})
		why = append(why, fmt.Sprintf("%s -> %s at node %s: %s", name, api.Plural(here, "subscription"), self, how))
	}
	for _, node := range nodes {
		all = append(all, api.TraceNative{Topic: topic.Name, Node: node})
		why = append(why, fmt.Sprintf("%s -> clients at node %s: %s", name, node, how))
	}
	return all, why
}

// receiver adds one receiver of the event, with its current status.
func (t *topicTrace) receiver(indent, who string, r api.TraceReceiver) {
	t.out.Receivers = append(t.out.Receivers, r)
	t.why("%s%s: %s", indent, who, receiverStatus(r.Figures))
}

// receiverStatus predicts the outcome at a receiver, and describes its failures, backlog and drops.
func receiverStatus(f *api.Figures) string {
	text := "would be delivered"
	if f != nil && (f.State == "retrying" || f.State == "removing") {
		text = fmt.Sprintf("would be queued (%s: %s)", f.State, cmp.Or(f.LastError, "waiting"))
	}
	return text + backlogStatus(f)
}

// groupStatus is like receiverStatus for a durable queue group, whose events do not wait for one that is repeated.
func groupStatus(f *api.Figures, workers int) string {
	if workers == 0 {
		return "would wait for a worker" + backlogStatus(f)
	}
	text := "would be delivered"
	if f == nil {
		return text
	}
	if f.Queued > 0 {
		text += fmt.Sprintf("; %d not acknowledged yet", f.Queued)
	}
	if f.State == "retrying" {
		text += fmt.Sprintf("; another event is being repeated (%s)", f.LastError)
	}
	return text + dropStatus(f)
}

// backlogStatus describes a receiver's backlog and drops, each after a semicolon. f may be nil.
func backlogStatus(f *api.Figures) (text string) {
	if f == nil {
		return ""
	}
	if f.Queued > 0 {
		text += fmt.Sprintf("; %d queued ahead of it", f.Queued)
	}
	return text + dropStatus(f)
}

func dropStatus(f *api.Figures) (text string) {
	for _, reason := range slices.Sorted(maps.Keys(f.Dropped)) {
		text += fmt.Sprintf("; %d dropped so far: %s", f.Dropped[reason], reason)
	}
	return text
}
