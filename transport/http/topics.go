package http

import (
	"context"
	"iter"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/ice/proto"
)

// topicService serves topics and their subscribers.
type topicService struct {
	replica *replica
	figures Figures
	planner *planner
}

// list returns a single topic, or the topics sorted by name with optional paging.
func (s *topicService) list(v *fsm.View, q query) (any, error) {
	if q.Has("name") {
		t := &topics.Topic{ID: v.Graph.ID(q.Get("name")), Name: q.Get("name")} // without reading its links
		if t.ID == 0 {
			return nil, noTopic(q.Get("name"))
		}
		return topicValue(v, t), nil
	}
	limit := q.count("limit", topics.MaxTopics)
	page := []api.Topic{}
	for t := range selectedTopics(v.Graph, q) {
		if len(page) == limit {
			break
		}
		page = append(page, topicValue(v, t))
	}
	return page, nil
}

// selectedTopics yields the topics that the parameters match and after select, sorted by name.
func selectedTopics(g *topics.Graph, q query) iter.Seq[*topics.Topic] {
	switch {
	case q.Has("match"):
		listed := func(t *topics.Topic) bool { return q.Has("after") && t.Name <= q.Get("after") }
		return slices.Values(slices.DeleteFunc(plan.Matching(g, q.Values["match"]), listed))
	case q.Has("after"):
		return g.After(q.Get("after"))
	}
	return g.All()
}

func (s *topicService) create(ctx context.Context, r *http.Request, req api.NewTopic) (api.Topic, error) {
	result, err := s.replica.propose(ctx, r, fsm.CreateTopic{Name: req.Name})
	if err != nil {
		return api.Topic{}, err
	}
	return api.Topic{Name: req.Name, ID: uint64(result.Topic), Policy: PolicyToAPI(s.replica.View().PolicyOf(req.Name))}, nil
}

// createEach creates topics in order until one fails.
func (s *topicService) createEach(ctx context.Context, r *http.Request, req api.NewTopics) ([]api.TopicOutcome, error) {
	if slices.Contains(req.Names, "") { // null decodes to "" too
		return nil, errorf(api.BadRequest, `"names" has null or an empty name; for the latter, use POST /v1/topics`)
	}
	ops := make([]fsm.Op, len(req.Names))
	for i, name := range req.Names {
		ops[i] = fsm.CreateTopic{Name: name}
	}
	results, outcomes, err := s.replica.proposeUntilFailure(ctx, r, ops)
	created := make([]api.TopicOutcome, len(outcomes))
	for i, o := range outcomes {
		created[i] = api.TopicOutcome{Name: req.Names[i], ID: uint64(results[i].Topic), Error: o.Error}
	}
	return created, err
}

func destroyOp(q query) fsm.Op { return fsm.DestroyTopic{Name: q.Get("name"), Force: q.flag("force")} }

func (s *topicService) planDestroy(ctx context.Context, r *http.Request) (api.Plan, error) {
	return s.planner.preview(ctx, destroyOp(queryOf(r)))
}

func (s *topicService) destroy(ctx context.Context, r *http.Request) (api.Removed, error) {
	op := destroyOp(queryOf(r))
	if err := s.replica.offerUndo(ctx, r, op); err != nil {
		return api.Removed{}, err
	}
	removed := s.planner.removed(ctx, op)
	_, err := s.replica.propose(ctx, r, op)
	return removed, err
}

func noTopic(name string) error { return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: name} }

// checkTopic returns an error unless a topic exists. It contacts the leader only if the local replica lacks the topic.
func (p *replica) checkTopic(ctx context.Context, name string) error {
	if p.View().Graph.ID(name) != 0 {
		return nil
	}
	v, err := p.Read(ctx)
	if err == nil && v.Graph.Topic(name) == nil {
		err = noTopic(name)
	}
	return err
}

func topicValue(v *fsm.View, t *topics.Topic) api.Topic {
	return api.Topic{Name: t.Name, ID: uint64(t.ID), Policy: PolicyToAPI(v.PolicyOf(t.Name))}
}

func topicValues(v *fsm.View) []api.Topic {
	out := make([]api.Topic, 0, v.Graph.Len())
	for t := range v.Graph.All() {
		out = append(out, topicValue(v, t))
	}
	return out
}

// graph returns all topics and links at a single index.
func (s *topicService) graph(v *fsm.View, _ query) (api.Graph, error) {
	return api.Graph{Topics: topicValues(v), Links: linkValues(v, nil)}, nil
}

// listSubscribers returns the subscribers and links of the named topics, or of all topics, with this node's stats.
func (s *topicService) listSubscribers(v *fsm.View, q query) ([]api.Subscriber, error) {
	out, figures := []api.Subscriber{}, newStatsLookup(s.figures)
	names, named := q.Values["topic"]
	if !named {
		for t := range v.Graph.All() {
			out = topicSubscribers(out, v, t, figures)
		}
		return out, nil
	}
	for _, name := range names {
		t := v.Graph.Topic(name)
		if t == nil {
			return nil, noTopic(name)
		}
		out = topicSubscribers(out, v, t, figures)
	}
	return out, nil
}

func topicSubscribers(out []api.Subscriber, v *fsm.View, t *topics.Topic, figures statsLookup) []api.Subscriber {
	out = slices.Grow(out, len(t.Subscriptions)+len(t.Links))
	for _, sub := range t.Subscriptions {
		out = append(out, api.Subscriber{
			Topic:    t.Name,
			Identity: identityText(sub.Identity),
			Group:    sub.Group,
			Prefetch: sub.Prefetch,
			Proxy:    proxyText(sub.Proxy),
			QoS:      qosValues(sub.QoS),
			Serial:   sub.Serial,
			Figures:  figures.receiver(t, sub.Serial),
		})
	}
	for _, l := range t.Links {
		link := api.Subscriber{
			Topic:     t.Name,
			Identity:  identityText(v.Graph.TargetIdentity(l)),
			Link:      true,
			Serial:    l.Serial,
			Forwarded: figures.passed(t, l.Serial),
		}
		if l.Remote != nil {
			link.Figures = figures.receiver(t, l.Serial)
		}
		out = append(out, link)
	}
	return out
}

// proxyText returns a stored proxy in Ice's string form, or "" if there is none or it cannot be decoded.
func proxyText(b []byte) string {
	d := proto.NewDecoder(b, proto.Encoding11)
	p := d.Proxy()
	if d.Err() != nil || p.IsNull() {
		return ""
	}
	return p.String()
}

func qosValues(settings []topics.Setting) map[string]string {
	if len(settings) == 0 {
		return nil
	}
	out := make(map[string]string, len(settings))
	for _, q := range settings {
		out[q.Key] = q.Value
	}
	return out
}

// unsubscribeOp returns a DropGroup for the identity of a durable queue group, and otherwise an Unsubscribe.
func (s *topicService) unsubscribeOp(ctx context.Context, r *http.Request) (fsm.Op, error) {
	id, err := proto.ParseIdentity(queryOf(r).Get("identity"))
	if err != nil {
		return nil, errorf(api.BadRequest, "%v", err)
	}
	topic := queryOf(r).Get("topic")
	if _, ok := topics.GroupName(id.String()); ok {
		v, err := s.replica.Read(ctx)
		if err != nil {
			return nil, err
		}
		if v.Graph.HasGroup(topic, id.Name) {
			return fsm.DropGroup{Topic: topic, Name: id.Name}, nil
		}
	}
	return fsm.Unsubscribe{Topic: topic, Identity: topics.Identity(id)}, nil
}

func noSubscriber(op fsm.Unsubscribe) error {
	return errorf(api.NoSubscriber, "topic %q has no subscriber %q", op.Topic, identityText(op.Identity))
}

func (s *topicService) unsubscribe(ctx context.Context, r *http.Request) (api.Removed, error) {
	op, err := s.unsubscribeOp(ctx, r)
	if err != nil {
		return api.Removed{}, err
	}
	removed := s.planner.removed(ctx, op)
	result, err := s.replica.propose(ctx, r, op)
	if err != nil {
		return api.Removed{}, err
	}
	if o, ok := op.(fsm.Unsubscribe); ok && result.Count == 0 {
		return api.Removed{}, noSubscriber(o)
	}
	removed.Removed = result.Count
	return removed, nil
}
