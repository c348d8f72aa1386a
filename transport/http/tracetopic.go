package http

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// Natives knows who listens natively; *native.Native does.
type Natives interface {
	// Interest returns how many subscribers of this node want a topic, and
	// the other nodes that have some.
	Interest(topic topics.ID) (here int, nodes []string)
	// ByTopic sums up the subscribers of this node; the map is the caller's.
	ByTopic() map[topics.ID]delivery.Counts
}

// traceTopic says what would become of an event.
func (s *Server) traceTopic(v *fsm.View, q query) (api.TopicTrace, error) {
	name := q.Get("topic")
	cost, text := eventCost(q)
	t := v.Graph.Topic(name)
	if t == nil {
		return api.TopicTrace{}, noTopic(name)
	}
	trace := &topicTrace{server: s, view: v, figures: s.figures(), out: api.TopicTrace{
		Topic: name, Cost: cost, Node: s.config.Nodes.ID(), Receivers: []api.TraceReceiver{}, Links: []api.TraceLink{}, Native: []api.TraceNative{},
	}}
	trace.why("the event costs %d%s", cost, text)
	trace.topic(t, "")
	for _, hop := range v.Graph.Plan(t.ID).Hops {
		trace.hop(t, hop)
	}
	if len(trace.out.Receivers)+len(trace.out.Native) == 0 {
		trace.why("nobody gets it")
	}
	return trace.out, nil
}

// eventCost reads what an event's context says of its cost, and how that was
// read where it is no plain number.
func eventCost(q query) (cost int32, how string) {
	text := ""
	for _, pair := range q.Values["context"] {
		if value, ok := strings.CutPrefix(pair, "cost="); ok {
			text = value
		}
	}
	text = cmp.Or(q.Get("cost"), text)
	cost = topics.ParseCost([]byte(text))
	return cost, howRead(cost, text)
}

// howRead says how a cost was read of a context's text, where that is no plain
// number.
func howRead(cost int32, text string) string {
	switch {
	case text == "":
		return ", as its context has no cost"
	case text != fmt.Sprint(cost):
		return fmt.Sprintf(": so %q is read", text)
	}
	return ""
}

// topicTrace is a trace being made.
type topicTrace struct {
	server  *Server
	view    *fsm.View
	figures receiverFigures
	out     api.TopicTrace
}

func (t *topicTrace) why(format string, args ...any) {
	t.out.Why = append(t.out.Why, fmt.Sprintf(format, args...))
}

// hop adds one link of the topic.
func (t *topicTrace) hop(from *topics.Topic, h topics.Hop) {
	to, remote := LinkName(t.view, h.Link)
	link := api.TraceLink{To: to, Remote: remote, Cost: h.Link.Cost, Passes: topics.Passes(h.Link.Cost, t.out.Cost)}
	t.out.Links = append(t.out.Links, link)
	shown := shownTarget(to, remote)
	switch {
	case !link.Passes:
		t.why("the link to %s holds it: its cost %d is lower", shown, link.Cost)
		return
	case link.Cost == 0:
		t.why("the link to %s lets it pass: its cost 0 lets all pass", shown)
	default:
		t.why("the link to %s lets it pass: its cost %d is not lower", shown, link.Cost)
	}
	if h.Target != nil {
		t.topic(h.Target, "  ")
		if n := len(h.Target.Links); n > 0 {
			t.why("  it crosses none of the %s of %s: an event crosses one link at most", api.Plural(n, "link"), shown)
		}
		return
	}
	if remote := h.Link.Remote; remote != nil && remote.Messages != nil {
		t.message(*remote.Messages)
	}
	t.receiver("  ", otherEnd(h.Link.Remote), api.TraceReceiver{Topic: to, Figures: t.figures.receiver(from, h.Link.Serial)})
}

// message says where a message goes that the event leaves as; its MEID, the
// context entry meid, is not known here.
func (t *topicTrace) message(to topics.Messages) {
	found := find(t.view, routing.Query{MType: to.MType, SubID: to.SubID})
	if found.Reason == string(routing.UnknownMEID) {
		t.why("  the message goes to the owner of the MEID that the context entry meid names")
		return
	}
	for _, line := range found.Why {
		t.why("  %s", line)
	}
	if found.Reason != "" {
		t.why("  the message goes nowhere: %s", found.Reason)
	}
}

func shownTarget(to, remote string) string {
	if remote == "" {
		return script.QuoteTopic(to)
	}
	return to
}

// otherEnd names who takes an event that leaves the cluster.
func otherEnd(r *topics.Remote) string {
	if r != nil && r.Messages != nil {
		return "the relay of this node"
	}
	return "the other end"
}

// topic adds the subscribers of a topic that the event comes to.
func (t *topicTrace) topic(of *topics.Topic, indent string) {
	name := script.QuoteTopic(of.Name)
	natives, listen := t.server.natives(of)
	if len(of.Subscriptions)+len(listen) == 0 {
		t.why("%s%s has no subscribers", indent, name)
	}
	for i := range of.Subscriptions {
		sub := &of.Subscriptions[i]
		id := identityText(sub.Identity)
		t.receiver(indent, "subscriber "+id+" of "+name, api.TraceReceiver{Topic: of.Name, Identity: id, Figures: t.figures.receiver(of, sub.Serial)})
	}
	t.out.Native = append(t.out.Native, natives...)
	for _, line := range listen {
		t.why("%s%s", indent, line)
	}
}

// natives are those who listen to a topic natively, with a line for each node.
func (s *Server) natives(of *topics.Topic) (all []api.TraceNative, why []string) {
	if s.config.Natives == nil {
		return nil, nil
	}
	name := script.QuoteTopic(of.Name)
	here, nodes := s.config.Natives.Interest(of.ID)
	how := "with floe sub or over HTTP"
	if slices.ContainsFunc(s.config.Group.View().Members, func(m fsm.Member) bool { return m.Address("nats") != "" }) {
		how = "with floe sub, over HTTP or over NATS"
	}
	if here > 0 {
		all = append(all, api.TraceNative{Topic: of.Name, Node: s.config.Nodes.ID(), Subscribers: here})
		why = append(why, fmt.Sprintf("%s listen to %s at this node, %s", api.Plural(here, "program"), name, how))
		if here == 1 {
			why[0] = fmt.Sprintf("1 program listens to %s at this node, %s", name, how)
		}
	}
	for _, node := range nodes {
		all = append(all, api.TraceNative{Topic: of.Name, Node: node})
		why = append(why, fmt.Sprintf("programs listen to %s at node %s, %s; that node gets one copy", name, node, how))
	}
	return all, why
}

// receiver adds who gets the event, with how that went so far.
func (t *topicTrace) receiver(indent, who string, r api.TraceReceiver) {
	t.out.Receivers = append(t.out.Receivers, r)
	t.why("%s%s gets it%s", indent, who, soFar(r.Figures))
}

// soFar says how a receiver does, nothing where all is well.
func soFar(f *api.Figures) string {
	if f == nil {
		return ""
	}
	text := ""
	if f.State == "retrying" || f.State == "removing" {
		text = fmt.Sprintf(" once it can be reached: it is %s, and %s", f.State, cmp.Or(f.LastError, "waits"))
	}
	if f.Queued > 0 {
		text += fmt.Sprintf("; %d queued before it", f.Queued)
	}
	for _, reason := range slices.Sorted(maps.Keys(f.Dropped)) {
		text += fmt.Sprintf("; %d dropped so far: %s", f.Dropped[reason], reason)
	}
	return text
}
