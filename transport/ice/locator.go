package ice

import (
	"context"
	"strings"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// clusterAdapter is the adapter id that resolves to the nodes that are currently reachable, as in
// "IceStorm/TopicManager @ floe" with Ice.Default.Locator=floe/Locator:...
const clusterAdapter = "floe"

// Exceptions of Ice::Locator.
const (
	typeAdapterNotFound = "::Ice::AdapterNotFoundException"
	typeObjectNotFound  = "::Ice::ObjectNotFoundException"
)

// locatorType implements Ice::Locator. Its operations are idempotent, but Ice 3.7 sends them as nonmutating.
var locatorType = &server.Interface[*Service]{
	IDs: []string{"::Ice::Locator", "::Ice::Object"},
	ID:  "::Ice::Locator",
	Operations: map[string]server.Operation[*Service]{
		"findObjectById":  {Mode: proto.ModeIdempotent, Do: (*Service).findObjectByID},
		"findAdapterById": {Mode: proto.ModeIdempotent, Inline: true, Do: (*Service).findAdapterByID},
		"getRegistry":     {Mode: proto.ModeIdempotent, Inline: true, Do: (*Service).getRegistry},
	},
}

// findAdapterByID returns the adapter's endpoints in a proxy with a dummy identity, as IceGrid does.
func (svc *Service) findAdapterByID(_ context.Context, c *server.Call) error {
	id, err := oneString(c)
	if err != nil {
		return err
	}
	if !svc.ownAdapter(id) {
		return &proto.UserException{TypeID: typeAdapterNotFound}
	}
	p := proto.NewProxy(proto.Identity{Name: "dummy"}, svc.liveEndpoints(svc.endpointsOf)...)
	switch id {
	case svc.config.Adapter.ID, svc.config.Manager.Registration.ID:
		p.Endpoints = svc.own
	case svc.config.Publish.Registration.ID:
		p.Endpoints = svc.ownEvents
	case svc.config.Publish.Registration.ReplicaGroup:
		p.Endpoints = svc.liveEndpoints(svc.eventEndpointsOf)
	}
	return returnProxy(c, p)
}

// ownAdapter reports whether an adapter id refers to this cluster or this node.
func (svc *Service) ownAdapter(id string) bool {
	return id == clusterAdapter || svc.config.Adapter.hasID(id) ||
		svc.config.Manager.Registration.hasID(id) || svc.config.Publish.Registration.hasID(id)
}

// liveEndpoints returns the endpoints of the reachable voters, starting with this node.
func (svc *Service) liveEndpoints(of func(*fsm.View, string) []proto.Endpoint) []proto.Endpoint {
	v := svc.cluster.View()
	var out []proto.Endpoint
	nodes := 0
	for _, n := range svc.addressesIn(v).voters {
		if nodes < maxNodes && len(n.endpoints) > 0 && svc.live(n.id) {
			out = append(out, of(v, n.id)...)
			nodes++
		}
	}
	return out
}

func (svc *Service) findObjectByID(ctx context.Context, c *server.Call) error {
	id := c.In.Identity()
	if err := c.In.Finish(); err != nil {
		return err
	}
	s := svc.locateFresh(ctx, id)
	topic, ofTopic := topicOf(s)
	if s == nil || ofTopic && !permissions(c.Request).Allows(access.See, topic) {
		return &proto.UserException{TypeID: typeObjectNotFound}
	}
	return returnProxy(c, proto.NewProxy(id, svc.endpointsFor(id, s)...))
}

// endpointsFor returns an object's endpoints. UDP endpoints are included only if the object receives events.
func (svc *Service) endpointsFor(id proto.Identity, s server.Servant) []proto.Endpoint {
	switch {
	case roleOf(s) == RolePublish:
		return svc.liveEndpoints(svc.eventEndpointsOf)
	case strings.HasPrefix(id.Name, "node"):
		return streams(svc.own)
	}
	return streams(svc.liveEndpoints(svc.endpointsOf))
}

// getRegistry returns a null proxy, because servers cannot register at this locator.
func (svc *Service) getRegistry(_ context.Context, c *server.Call) error {
	return returnProxy(c, proto.Proxy{})
}
