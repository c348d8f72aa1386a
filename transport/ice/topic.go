package ice

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// topic is the servant of a topic, bound to the view that was current when the request arrived.
type topic struct {
	service *Service
	view    *fsm.View
	// The topic's lists are read from view on demand, so that a call costs the same however long they are.
	ID   topics.ID
	Name string
}

// newTopicType describes the Topic interface. A package variable would form an initialization cycle, because link
// locates objects and locating a topic needs this value.
func newTopicType() *server.Interface[*topic] {
	return &server.Interface[*topic]{
		IDs:        []string{"::Ice::Object", "::IceStorm::Topic", "::IceStorm::TopicInternal"},
		ID:         "::IceStorm::TopicInternal",
		Operations: topicOperations(),
	}
}

func topicOperations() map[string]server.Operation[*topic] {
	return map[string]server.Operation[*topic]{
		"getName":                   {Mode: proto.ModeIdempotent, Inline: true, Do: (*topic).getName},
		"getPublisher":              {Mode: proto.ModeIdempotent, Inline: true, Do: (*topic).getPublisher},
		"getNonReplicatedPublisher": {Mode: proto.ModeIdempotent, Inline: true, Do: (*topic).getNonReplicatedPublisher},
		"subscribeAndGetPublisher":  {Mode: proto.ModeNormal, Do: (*topic).subscribe},
		"unsubscribe":               {Mode: proto.ModeIdempotent, Do: (*topic).unsubscribe},
		"link":                      {Mode: proto.ModeNormal, Do: (*topic).link},
		"unlink":                    {Mode: proto.ModeNormal, Do: (*topic).unlink},
		"getLinkInfoSeq":            {Mode: proto.ModeIdempotent, Inline: true, Do: (*topic).getLinkInfoSeq},
		"getSubscribers":            {Mode: proto.ModeNormal, Inline: true, Do: (*topic).getSubscribers},
		"destroy":                   {Mode: proto.ModeNormal, Do: (*topic).destroy},
		"getLinkProxy":              {Mode: proto.ModeIdempotent, Inline: true, Do: (*topic).getLinkProxy},
		"reap":                      {Mode: proto.ModeNormal, Inline: true, Do: (*topic).reap},
	}
}

func (t *topic) getName(_ context.Context, c *server.Call) error {
	c.Out = proto.AppendString(c.Out, t.Name)
	return c.In.Finish()
}

func (t *topic) getPublisher(_ context.Context, c *server.Call) error {
	return returnProxy(c, t.service.publisherProxy(t.view, t.Name))
}

// getNonReplicatedPublisher returns a publisher proxy with only this node's endpoints.
func (t *topic) getNonReplicatedPublisher(_ context.Context, c *server.Call) error {
	id := proto.Identity{Name: t.Name + publishSuffix, Category: t.view.Graph.Instance()}
	return returnProxy(c, t.service.config.Publish.localProxy(id, t.service.ownEvents))
}

func (t *topic) getLinkProxy(_ context.Context, c *server.Call) error {
	return returnProxy(c, t.service.linkProxy(t.view, t.Name))
}

// destroy refuses a topic with a durable queue group, because Ice has no way to ask for consent. Many stop scripts destroy
// their topic, and the group's workers would not notice that they have become plain subscribers.
func (t *topic) destroy(ctx context.Context, c *server.Call) error {
	if err := c.In.Finish(); err != nil {
		return err
	}
	current := t.service.fresh(ctx).Graph.Topic(t.Name)
	if current != nil && len(current.Groups()) > 0 {
		return unknownException(fmt.Sprintf("topic %q has a queue group; use floe destroy, or first floe group remove", t.Name))
	}
	_, err := t.service.propose(ctx, c.Request, fsm.DestroyTopic{Name: t.Name})
	return err
}

// reap is an operation between IceStorm replicas. floe accepts it and does nothing.
func (t *topic) reap(_ context.Context, c *server.Call) error {
	c.In.Identities()
	return c.In.Finish()
}

// getLinkInfoSeq lists the links in creation order. Targets in this cluster get its current endpoints, and others keep
// the proxy that they were linked with.
func (t *topic) getLinkInfoSeq(_ context.Context, c *server.Call) error {
	links := t.visibleLinks(c.Request)
	infos := make([]proto.LinkInfo, len(links))
	for i, l := range links {
		id := t.view.Graph.TargetIdentity(l)
		infos[i] = proto.LinkInfo{Topic: t.linkTarget(c.Request, l), Name: linkName(l, id), Cost: l.Cost}
	}
	c.Out = proto.AppendLinkInfos(c.Out, infos, c.In.Encoding())
	return c.In.Finish()
}

// linkName returns a link's display name: the target topic's name or, for a link to RMR messages, the form that floe's
// own tools print.
func linkName(l topics.Link, target topics.Identity) string {
	if l.Remote != nil && l.Remote.Messages != nil {
		return target.Category + ":" + target.Name
	}
	return topics.TopicName(target)
}

// linkTarget returns the proxy of a link's target. For a link to RMR messages it names a nonexistent object at this
// cluster's endpoints, so that a call on it gets ObjectNotExist.
func (t *topic) linkTarget(r *server.Request, l topics.Link) proto.Proxy {
	if l.Remote == nil {
		return forClient(r, t.service.topicProxy(t.view, t.view.Graph.ByID(l.To).Name))
	}
	if l.Remote.Messages != nil {
		return forClient(r, proto.NewProxy(proto.Identity(l.Remote.Identity), t.service.addressesIn(t.view).stream...))
	}
	if p := unmarshal(l.Remote.Proxy); !p.IsNull() {
		return p
	}
	return proto.NewProxy(proto.Identity(l.Remote.Identity))
}

// getSubscribers lists the subscribers and, as IceStorm does, the link targets, in creation order.
func (t *topic) getSubscribers(_ context.Context, c *server.Call) error {
	type entry struct {
		serial uint64
		id     proto.Identity
	}
	var entries []entry
	for _, s := range t.view.Graph.ByID(t.ID).Subscriptions {
		entries = append(entries, entry{s.Serial, proto.Identity(s.Identity)})
	}
	for _, l := range t.visibleLinks(c.Request) {
		entries = append(entries, entry{l.Serial, proto.Identity(t.view.Graph.TargetIdentity(l))})
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.serial, b.serial) })
	c.Out = proto.AppendSize(c.Out, len(entries))
	for _, e := range entries {
		c.Out = proto.AppendIdentity(c.Out, e.id)
	}
	return c.In.Finish()
}
