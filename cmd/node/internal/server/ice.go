package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"floe/topics"
	"floe/transport/certs"
	"floe/transport/ice"
	"floe/transport/ice/client"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/discovery"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/standing"
)

// IceConfig configures the IceStorm service.
type IceConfig struct {
	IcePublished   string
	IceAllow       string
	IceInstance    string
	IceHeartbeat   time.Duration
	IceReadTimeout time.Duration
	IceLocator     string
	IceAdapterID   string
	IceTLS         certs.Files

	// IceService and IceAdmin come from an Ice configuration, and are zero without one.
	IceService iceconfig.Service
	IceAdmin   *iceconfig.Admin
	// IcePeerAdapter, if set, names the adapter whose IceSSL rules protect the peer port when the node has no
	// certificate of its own.
	IcePeerAdapter string

	// IceBox is set in place of icebox. The endpoints of IceService and IceAdmin then need no --allow-from, and Ice
	// calls wait for a quorum.
	IceBox bool
	// IceAnyHost makes the endpoints without a host listen on every interface, instead of on Bind.
	IceAnyHost bool
	// IceOlderData is set if a data directory of the process was made when those endpoints always listened on Bind.
	IceOlderData bool
	// PeerAdvertise, if set, is the host to advertise for the peer port.
	PeerAdvertise string

	Hooks Hooks
}

func (o *options) checkAdapter() error {
	if o.IceAdapterID != "" && o.IceLocator == "" {
		return usagef("--ice-adapter-id needs --ice-locator with the proxy of the registry")
	}
	if text := o.IceLocator; text != "" {
		if _, err := proto.ParseProxy(text); err != nil {
			return usagef("--ice-locator: %v", err)
		}
	}
	s := &o.IceService
	adapters := []iceconfig.Adapter{s.Manager, s.Publish}
	if o.peerIceSSL() && s.Replica != nil {
		adapters = append(adapters, s.Replica.Node)
	} else if o.IcePeerAdapter != "" && s.SSL == nil && !o.encrypted("peer") {
		return usagef("%s.Endpoints uses TLS: set IceSSL.CertFile and IceSSL.CAs, or --tls-cert", o.IcePeerAdapter)
	}
	return errors.Join(o.checkIceSSL(s.Communicator, adapters...), o.checkPublished(), o.checkAdmin())
}

// makeIce creates the Ice protocol adapter.
func (n *Node) makeIce() error {
	o := n.options
	adapter, err := adapterOf(o)
	if err != nil {
		return err
	}
	shared, err := n.hadSharedAdapters()
	if err != nil {
		return err
	}
	serving := server.Config{
		MessageSizeMax: o.MessageSizeMax, Heartbeat: o.IceHeartbeat, FrameTimeout: o.IceReadTimeout,
		Connections: o.MaxConnections, PerAddress: o.MaxPerAddress, BadCertificate: n.gate.secure.forCertificate,
	}
	if o.Hooks.FirstStart != nil {
		serving.Hold = n.standing.holdRequests
		serving.AwaitStart = n.standing.keepEvents
		serving.HeldDropped = n.heldDrops.add
	}
	if n.iceTLS != nil {
		serving.Verify = n.iceTLS.Recognize
	}
	group := n.audited()
	if o.Hooks.Propose != nil {
		group.propose = o.Hooks.Propose
	}
	n.ice, err = ice.New(ice.Config{
		Node: n.cluster.ID(), Cluster: group, Hub: ice.FromHub(n.hub), Endpoints: n.sockets.published["ice"],
		Caller: n.sender, Dedupe: n.dedupe, InOrder: n.dedupe.InOrder, Failing: n.subscriberFails, Adapter: adapter,
		Standing: &n.standing, Removed: n.standing.refuses(standing.Routing),
		PublishEndpoints: n.sockets.published[ice.PublishListener],
		Manager:          o.IceService.Manager.AdapterOptions, Publish: o.IceService.Publish.AdapterOptions,
		Access: o.access, Certificates: n.iceTLS, Denied: n.denials.of("ice"), ManagerTakesEvents: shared,
		Leader: n.cluster.Reign, AwaitQuorum: o.Hooks.AwaitQuorum,
		Live: n.cluster.Alive, RoomElsewhere: n.room.Elsewhere,
		Server: serving, StrictQoS: o.IceService.Version.StrictQoS,
		Log: n.log.Named("ice"),
	})
	if err != nil {
		return err
	}
	return n.respondToDiscovery()
}

// findIceTopic looks up the target of a new link at the endpoints that the link would call.
func (n *Node) findIceTopic(ctx context.Context, target *proto.Proxy) (local bool, err error) {
	if direct, err := n.sender.LinkTarget(ctx, target); err == nil { // or else it may name an adapter of this cluster
		target = direct
	}
	return n.ice.FindTopic(ctx, target)
}

// probeIceLink reports whether the target of an Ice link is the topic to of another cluster.
func (n *Node) probeIceLink(ctx context.Context, target *proto.Proxy, to topics.Remote) (same bool, err error) {
	return n.ice.LeadsTo(ctx, target, to, n.sender.LinkTarget)
}

// newDiscovery creates the service's discovery plug-in, if it has one.
func (n *Node) newDiscovery() client.Discovery {
	if n.options.IceService.Discovery == nil {
		return nil
	}
	n.discovery = discovery.New(*n.options.IceService.Discovery)
	return n.discovery
}

// respondToDiscovery lets IceDiscovery's clients find the adapters that have an id.
func (n *Node) respondToDiscovery() error {
	o := n.options
	s, manager := &o.IceService, &o.IceService.Manager.Registration
	hasID := cmp.Or(manager.ID, s.Publish.Registration.ID, o.IceAdapterID) != ""
	if n.discovery == nil || !hasID && s.Replica == nil {
		return nil
	}
	return n.discovery.Respond(func(id proto.Identity) string {
		if manager.ID != "" && id == (proto.Identity{Name: "TopicManager", Category: o.IceInstance}) {
			return cmp.Or(manager.ReplicaGroup, manager.ID) // even before the cluster has formed
		}
		return n.ice.AdapterOf(id)
	}, func(p net.PacketConn) net.PacketConn { return n.sockets.gate.packets("udp", o.allowList("ice"), p) })
}

func locatorProxy(o *options) (proto.Proxy, error) {
	if o.IceLocator == "" {
		return proto.Proxy{}, nil
	}
	return proto.ParseProxy(o.IceLocator)
}

func adapterOf(o *options) (ice.Adapter, error) {
	locator, err := locatorProxy(o)
	if o.IceAdapterID == "" || err != nil {
		return ice.Adapter{}, err
	}
	id, group, _ := strings.Cut(o.IceAdapterID, "/")
	return ice.Adapter{ID: id, ReplicaGroup: group, Locator: locator}, nil
}

func (n *Node) iceServerTLS() adapterTLS { return n.communicator().incoming }

// AwaitRegistration waits for the first attempt to register the node's adapters.
func (n *Node) AwaitRegistration() { n.ice.AwaitRegistration() }
