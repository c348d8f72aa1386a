package ice

import (
	"context"
	"net"
	"strconv"

	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// nodeAddr is the remote address of a connection whose node certificate was verified.
type nodeAddr interface {
	ClusterName() string
	NodeID() string
}

// ServeClusterLinks receives the events of other floe clusters until Shutdown. l must have verified each sender's node
// certificate: a connection's RemoteAddr has the methods ClusterName and NodeID. It closes l.
func (svc *Service) ServeClusterLinks(l net.Listener) error {
	return svc.servers[RoleAll].ServeVerified(l, "link", func(c net.Conn) (string, server.Objects) {
		from, verified := c.RemoteAddr().(nodeAddr)
		if !verified {
			return "", clusterLinks{service: svc}
		}
		return from.NodeID(), clusterLinks{svc, from.ClusterName()}
	})
}

// clusterLinks are the only objects that another cluster reaches over the peer port: one link object per topic. Its
// identity is this cluster's id and the topic's id, so an event never reaches another topic of the same name.
type clusterLinks struct {
	service *Service
	// sender is the cluster name in the sender's verified certificate. If it is empty, no object exists.
	sender string
}

// Locate implements [server.Objects].
func (o clusterLinks) Locate(id proto.Identity) server.Servant {
	if o.sender == "" {
		return nil
	}
	return o.service.locateLinkByID(id)
}

// locateLinkByID finds the link object whose identity is this cluster's id and a topic's id.
func (svc *Service) locateLinkByID(id proto.Identity) server.Servant {
	v := svc.cluster.View()
	n, err := strconv.ParseUint(id.Name, 10, 64)
	if err != nil || id.Category != v.ClusterID {
		return nil
	}
	name, exists := v.Graph.Name(topics.ID(n))
	if !exists {
		return nil
	}
	t := svc.hub.Topic(name)
	if t == nil || t.ID() != topics.ID(n) {
		return nil
	}
	return linkServant{linkType.Bind(&linkObject{service: svc, topic: t, name: name}), name}
}

// Refresh implements [server.Objects].
func (o clusterLinks) Refresh(ctx context.Context, _ proto.Identity) bool {
	o.service.fresh(ctx)
	return true
}
