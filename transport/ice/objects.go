package ice

import (
	"context"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// Parts of object names. A topic's objects combine these with the topic's name.
const (
	managerName   = "TopicManager"
	topicPrefix   = "topic."
	publishSuffix = ".publish"
	linkSuffix    = ".link"
	privateInfix  = ".publish."
)

var (
	// finderID does not depend on the instance name.
	finderID  = proto.Identity{Name: "Finder", Category: "IceStorm"}
	locatorID = proto.Identity{Name: "Locator", Category: "floe"}
)

// Locate returns the servant for id, or nil if there is no such object.
func (f *Service) Locate(id proto.Identity) server.Servant {
	switch id {
	case finderID:
		return f.finder
	case locatorID:
		return f.locator
	}
	v := f.cluster.View()
	if id.Category != v.Graph.Instance() {
		return f.locateLinkByID(id)
	}
	if id.Name == managerName {
		return f.manager
	}
	if strings.HasPrefix(id.Name, topicPrefix) {
		if s := f.locateTopic(v, id.Name[len(topicPrefix):]); s != nil {
			return s
		}
	}
	if name, ok := strings.CutSuffix(id.Name, publishSuffix); ok {
		return f.locatePublisher(name)
	}
	if name, ok := strings.CutSuffix(id.Name, linkSuffix); ok {
		return f.locateLink(name)
	}
	return f.locateNode(v, id.Name)
}

// locateTopic finds a topic, or the private publisher of a subscriber.
func (f *Service) locateTopic(v *fsm.View, rest string) server.Servant {
	if id := v.Graph.ID(rest); id != 0 {
		return topicServant{f.topicType.Bind(&topic{service: f, view: v, ID: id, Name: rest}), rest}
	}
	t, subscriber := splitPrivate(v.Graph, rest)
	if t == nil {
		return nil
	}
	if to := f.hub.Topic(t.Name); to != nil {
		return &privatePublisher{service: f, topic: to, name: t.Name, subscriber: subscriber}
	}
	return nil
}

// splitPrivate parses TOPIC.publish.SUBSCRIBER. Both parts may themselves contain ".publish.", so it tries each split
// until one names an existing topic and one of its subscribers.
func splitPrivate(g *topics.Graph, rest string) (*topics.Topic, topics.Identity) {
	for at := 0; ; {
		i := strings.Index(rest[at:], privateInfix)
		if i < 0 {
			return nil, topics.Identity{}
		}
		at += i
		id, err := proto.ParseIdentity(rest[at+len(privateInfix):])
		if t := g.Topic(rest[:at]); err == nil && t != nil && g.FindSubscription(t.Name, topics.Identity(id)) != nil {
			return t, topics.Identity(id)
		}
		at++
	}
}

func (f *Service) locatePublisher(name string) server.Servant {
	if t := f.hub.Topic(name); t != nil {
		return &publisher{service: f, topic: t, name: name}
	}
	return nil
}

func (f *Service) locateLink(name string) server.Servant {
	if t := f.hub.Topic(name); t != nil {
		return linkServant{linkType.Bind(&linkObject{service: f, topic: t}), name}
	}
	return nil
}

// Refresh catches up with the leader before a client is told that a topic's object does not exist, because the topic
// may just have been created through another node.
func (f *Service) Refresh(ctx context.Context, id proto.Identity) bool {
	v := f.cluster.View()
	byName := id.Category == v.Graph.Instance() && isTopicObject(id.Name)
	byID := id.Category == v.ClusterID && v.ClusterID != ""
	if !byName && !byID {
		return false
	}
	f.fresh(ctx)
	return true
}

// locateFresh is like Locate, but refreshes and tries again if the object is missing.
func (f *Service) locateFresh(ctx context.Context, id proto.Identity) server.Servant {
	if s := f.Locate(id); s != nil {
		return s
	}
	if refreshed := f.Refresh(ctx, id); !refreshed {
		return nil
	}
	return f.Locate(id)
}

func isTopicObject(name string) bool {
	return strings.HasPrefix(name, topicPrefix) || strings.HasSuffix(name, publishSuffix) ||
		strings.HasSuffix(name, linkSuffix)
}
