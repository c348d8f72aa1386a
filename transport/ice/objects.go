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
func (svc *Service) Locate(id proto.Identity) server.Servant {
	switch id {
	case finderID:
		return svc.finder
	case locatorID:
		return svc.locator
	}
	v := svc.cluster.View()
	if id.Category != v.Graph.Instance() {
		return svc.locateLinkByID(id)
	}
	if id.Name == managerName {
		return svc.manager
	}
	if strings.HasPrefix(id.Name, topicPrefix) {
		if s := svc.locateTopic(v, id.Name[len(topicPrefix):]); s != nil {
			return s
		}
	}
	if name, ok := strings.CutSuffix(id.Name, publishSuffix); ok {
		return svc.locatePublisher(name)
	}
	if name, ok := strings.CutSuffix(id.Name, linkSuffix); ok {
		return svc.locateLink(name)
	}
	return svc.locateNode(v, id.Name)
}

// locateTopic finds a topic, or the private publisher of a subscriber.
func (svc *Service) locateTopic(v *fsm.View, rest string) server.Servant {
	if id := v.Graph.ID(rest); id != 0 {
		return topicServant{svc.topicType.Bind(&topic{service: svc, view: v, ID: id, Name: rest}), rest}
	}
	t, subscriber := splitPrivate(v.Graph, rest)
	if t == nil {
		return nil
	}
	if to := svc.hub.Topic(t.Name); to != nil {
		return &privatePublisher{service: svc, topic: to, name: t.Name, subscriber: subscriber}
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

func (svc *Service) locatePublisher(name string) server.Servant {
	if t := svc.hub.Topic(name); t != nil {
		return &publisher{service: svc, topic: t, name: name}
	}
	return nil
}

func (svc *Service) locateLink(name string) server.Servant {
	if t := svc.hub.Topic(name); t != nil {
		return linkServant{linkType.Bind(&linkObject{service: svc, topic: t, name: name}), name}
	}
	return nil
}

// Refresh catches up with the leader before a client is told that a topic's object does not exist, because the topic
// may just have been created through another node.
func (svc *Service) Refresh(ctx context.Context, id proto.Identity) bool {
	v := svc.cluster.View()
	byName := id.Category == v.Graph.Instance() && isTopicObject(id.Name)
	byID := id.Category == v.ClusterID && v.ClusterID != ""
	if !byName && !byID {
		return false
	}
	svc.fresh(ctx)
	return true
}

// locateFresh is like Locate, but refreshes and tries again if the object is missing.
func (svc *Service) locateFresh(ctx context.Context, id proto.Identity) server.Servant {
	if s := svc.Locate(id); s != nil {
		return s
	}
	if refreshed := svc.Refresh(ctx, id); !refreshed {
		return nil
	}
	return svc.Locate(id)
}

func isTopicObject(name string) bool {
	return strings.HasPrefix(name, topicPrefix) || strings.HasSuffix(name, publishSuffix) ||
		strings.HasSuffix(name, linkSuffix)
}
