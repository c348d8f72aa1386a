package ice

import (
	"cmp"
	"context"
	"net"
	"strings"

	"floe/fsm"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// Role specifies which of IceStorm's object adapters a listener belongs to.
type Role int

// The roles of a listener.
const (
	// RoleAll serves every object.
	RoleAll Role = iota
	// RoleManager serves the topic manager, the topics, the finder and the locator.
	RoleManager
	// RolePublish serves the objects that receive events: publishers and links.
	RolePublish
	roles
)

// PublishListener is the key of a separate Publish adapter's endpoints in a member's addresses. A member without it
// receives events at its "ice" endpoints.
const PublishListener = "ice-publish"

// AdapterOptions configure the TopicManager or the Publish object adapter.
type AdapterOptions struct {
	// Registration, if it has an ID, is kept registered at its locator and makes the adapter's proxies indirect.
	Registration Adapter
	// Replicated, if set, replaces the voters' endpoints in direct proxies.
	Replicated []proto.Endpoint
	// Template, unless null, gives proxies their mode, security and encoding.
	Template proto.Proxy
	// MessageSizeMax and Connections, unless 0, override Config.Server on the adapter's own listeners.
	MessageSizeMax, Connections int
}

// proxy returns a proxy that leads to any replica of the adapter.
func (o *AdapterOptions) proxy(id proto.Identity, voters []proto.Endpoint) proto.Proxy {
	if len(o.Replicated) > 0 {
		voters = o.Replicated
	}
	p := o.localProxy(id, voters)
	if p.AdapterID != "" {
		p.AdapterID = cmp.Or(o.Registration.ReplicaGroup, p.AdapterID)
	}
	return p
}

// localProxy returns a proxy that leads to this node.
func (o *AdapterOptions) localProxy(id proto.Identity, endpoints []proto.Endpoint) proto.Proxy {
	p := proto.NewProxy(id)
	if !o.Template.IsNull() {
		p.Mode, p.Secure, p.Encoding = o.Template.Mode, o.Template.Secure, o.Template.Encoding
	}
	p.AdapterID = o.Registration.ID
	if p.AdapterID == "" {
		p.Endpoints = endpoints
	}
	return p
}

// ServeRole is Serve for a listener of one object adapter.
func (svc *Service) ServeRole(l net.Listener, t server.Transport, role Role) error {
	return svc.servers[role].Serve(l, t)
}

// ServePacketRole is ServePacket for a socket of one object adapter.
func (svc *Service) ServePacketRole(p net.PacketConn, role Role) error {
	return svc.servers[role].ServePacket(p, "udp")
}

func (svc *Service) newRoleServer(config server.Config, role Role, o *AdapterOptions) *server.Server {
	config.Objects = roleObjects{svc, role}
	config.MessageSizeMax = cmp.Or(o.MessageSizeMax, config.MessageSizeMax)
	config.Connections = cmp.Or(o.Connections, config.Connections)
	return server.New(config)
}

// roleObjects are the objects of one adapter.
type roleObjects struct {
	*Service
	role Role
}

// Locate implements [server.Objects].
func (o roleObjects) Locate(id proto.Identity) server.Servant {
	s := o.Service.Locate(id)
	if s == nil || roleOf(s) == o.role || o.role == RoleManager && o.config.ManagerTakesEvents {
		return s
	}
	return nil
}

// Refresh implements [server.Objects]. A call to an unknown topic may wait for a leader, but only on the listeners of
// the TopicManager adapter: the connection waits with it, and elsewhere that would hold up events.
func (o roleObjects) Refresh(ctx context.Context, id proto.Identity) bool {
	if o.role == RoleManager && !o.config.ManagerTakesEvents && o.config.AwaitQuorum != nil &&
		id.Category == o.cluster.View().Graph.Instance() && strings.HasPrefix(id.Name, topicPrefix) {
		o.config.AwaitQuorum(ctx)
	}
	return o.Service.Refresh(ctx, id)
}

// linkServant marks the servant of a link object.
type linkServant struct {
	server.Servant
	topic string
}

// topicServant marks the servant of a topic.
type topicServant struct {
	server.Servant
	topic string
}

func roleOf(s server.Servant) Role {
	switch s.(type) {
	case *publisher, *privatePublisher, linkServant:
		return RolePublish
	}
	return RoleManager
}

// EventEndpoints returns the endpoints at which a member receives events.
func EventEndpoints(m fsm.Member) []string {
	if separate := m.Addresses[PublishListener]; len(separate) > 0 {
		return separate
	}
	return m.Addresses["ice"]
}
