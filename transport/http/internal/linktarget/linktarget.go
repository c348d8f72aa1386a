// Package linktarget converts between the target of a link and its name in requests and responses. The endpoints for
// links and package apply share it, so that a name means the same in both.
package linktarget

import (
	"context"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/internal/icelink"
)

// Local returns the identity of a topic of this cluster, which need not exist.
func Local(g *topics.Graph, name string) topics.Identity {
	return g.Identity(&topics.Topic{Name: name})
}

// Messages parses a target that is an RMR message type.
func Messages(req api.NewLink) (topics.Remote, error) {
	if req.Cluster != "" {
		return topics.Remote{}, &api.Error{Kind: api.BadRequest, Message: "a link leads to messages or to another cluster, not to both"}
	}
	m, err := topics.ParseMessages(req.To)
	if err != nil {
		return topics.Remote{}, &api.Error{Kind: api.BadRequest, Message: err.Error()}
	}
	return topics.ToMessages(m), nil
}

// Ice parses a target that is a topic of another Ice server. req.Cluster is the instance name of that server.
func Ice(req api.NewLink) (*topics.Remote, error) {
	if req.Messages {
		return nil, &api.Error{Kind: api.BadRequest, Message: "a link leads to messages or to an address, not to both"}
	}
	if req.Cluster == "" || req.To == "" {
		return nil, &api.Error{Kind: api.BadRequest,
			Message: "a link with an address needs its target as INSTANCE/TOPIC; the default instance name is IceStorm"}
	}
	return At(icelink.Identity(req.Cluster, req.To), req.At)
}

// At returns the target with an identity at the address of another Ice server.
func At(id topics.Identity, address string) (*topics.Remote, error) {
	target, err := icelink.Target(id, address)
	if err != nil {
		return nil, &api.Error{Kind: api.BadRequest, Message: err.Error()}
	}
	return target, nil
}

// Finder looks up the topics of registered clusters.
type Finder interface {
	Topic(ctx context.Context, cluster, topic string) (topics.Remote, error)
}

// Remote looks up a topic of another cluster. A caller learns whether it exists only if p lets the caller link to it.
func Remote(ctx context.Context, clusters Finder, p *access.Permissions, cluster, topic string) (topics.Remote, error) {
	if name := cluster + "/" + topic; !p.AllowsRemote(access.Publish, name) {
		return topics.Remote{}, p.Deny(access.Publish, name)
	}
	return clusters.Topic(ctx, cluster, topic)
}

// CreatedAgain reports whether a topic has taken the place of a link's target, which had the same name.
func CreatedAgain(target, topic *topics.Remote) bool {
	return target.Cluster == topic.Cluster && target.Topic != topic.Topic
}

// Name returns the display name of a link's target: remote if it is set, otherwise the local topic to.
func Name(v *fsm.View, to string, remote *topics.Remote) string {
	if remote == nil {
		return to
	}
	name, _ := plan.LinkName(v, topics.Link{Remote: remote})
	return name
}
