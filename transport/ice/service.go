// Package ice implements the objects of an IceStorm service, so that unmodified Ice applications and icestormadmin can
// use a floe cluster. Start with [Service] and [Service.Locate]; DESIGN.md has the invariants.
//
// The objects run on package server: the TopicManager, topics, publishers, link objects, the Finder, the Node object
// behind "icestormadmin replica", and a locator. They make changes through [Cluster], read from its local replica, and
// pass events to [Hub].
//
// # Consistency
//
// Successful lookups are served from the local replica, with or without a quorum. A "not found" response is first
// confirmed with the leader, if one is reachable, so that a topic created through one node is visible through all
// others.
//
// # Addresses
//
// Proxies carry the endpoints of this node, followed by those of up to four other voters. Objects are identified by
// name alone, and a listener's [Role] determines which of them it serves. The topic "x.publish" has the same identity
// as the publisher of the topic "topic.x"; in that case the topic wins.
package ice

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics"
	"floe/transport/certs"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/standing"
)

// Config configures a [Service]. Cluster, Hub, Node and Endpoints are required.
type Config struct {
	// Node is this node's id in the cluster.
	Node string
	// Cluster is the replicated state.
	Cluster Cluster
	// Hub receives the published events.
	Hub Hub
	// Endpoints are this node's advertised endpoints in Ice's string form, such as "tcp -h 10.0.0.1 -p 10000".
	Endpoints []string
	// PublishEndpoints, if set, belong to a separate Publish adapter, and Endpoints to the TopicManager adapter.
	PublishEndpoints []string
	// Manager and Publish configure the two object adapters.
	Manager, Publish AdapterOptions
	// ManagerTakesEvents makes listeners with RoleManager also serve publishers and links.
	ManagerTakesEvents bool
	// StrictQoS checks a subscriber's QoS as IceStorm 3.8 does.
	StrictQoS bool
	// Caller calls other Ice servers. If it is nil, links to them cannot be created.
	Caller Caller
	// Dedupe, if set, detects duplicate forward requests.
	Dedupe Dedupe
	// InOrder, if set, reports whether Dedupe has recorded the predecessor of a forward request. Other floe clusters may
	// then send without waiting for each reply.
	InOrder func(context proto.Context) bool
	// Failing, if set, reports whether a subscription may be taken over because it is durable, and either its subscriber does
	// not take events or the caller has the same proxy.
	Failing func(ctx context.Context, topic topics.ID, s *topics.Subscription, sameProxy bool) bool
	// RoomElsewhere, if set, reports whether another node can store durable events. Twoway publishers and Ice links are
	// then sent away while this node's disk refuses theirs.
	RoomElsewhere func(ctx context.Context) bool
	// Standing, if set, lets the node catch up before it denies a call.
	Standing standing.Source
	// Removed, if set, reports whether this node is no longer a member. Links from other clusters then leave it.
	Removed func() bool
	// Leader, if set, returns the leader's id ("" if unknown) and the Raft term.
	Leader func() (id string, term uint64)
	// AwaitQuorum, if set, is called before a client is told that a topic does not exist. It may wait for a
	// leader that can confirm this.
	AwaitQuorum func(ctx context.Context)
	// Live reports whether a node is reachable. If it is nil, all nodes count as reachable.
	Live func(id string) bool
	// Access restricts operations to certain clients. The zero value allows everything.
	Access Access
	// Certificates, if set, has the CAs that must keep vouching for the certificates of open connections.
	Certificates *certs.Source
	// Denied, if set, is told of each request that a grant denies.
	Denied func(peer string, denial error)
	// Adapter configures registration at an IceGrid registry.
	Adapter Adapter
	// Server sets the limits of connections and messages. New overwrites its Objects and Log.
	Server server.Config
	// ConfirmTimeout limits the read from the leader that precedes a "not found" response. The default is 1s.
	ConfirmTimeout time.Duration
	// Log may be nil.
	Log hclog.Logger
}

// Service is the Ice protocol adapter: it serves IceStorm's objects. All methods are safe for concurrent use.
type Service struct {
	config    Config
	log       hclog.Logger
	cluster   Cluster
	hub       Hub
	own       []proto.Endpoint
	ownEvents []proto.Endpoint
	sizeMax   int
	servers   [roles]*server.Server
	addresses atomic.Pointer[addresses]
	manager   server.Servant
	finder    server.Servant
	locator   server.Servant
	topicType *server.Interface[*topic]
	refusals  refusals
	missing   missingTopics
	// forwarding serializes the forward requests of each origin, by its hash.
	forwarding [256]sync.Mutex

	running     context.Context // canceled by Shutdown
	registering sync.WaitGroup
	stop        context.CancelFunc
	background  sync.WaitGroup
}

// New returns a Service without listeners. It keeps any configured adapters registered until Shutdown. It fails if an
// endpoint cannot be parsed.
func New(config Config) (*Service, error) {
	svc := &Service{config: config, log: config.Log, cluster: config.Cluster, hub: config.Hub}
	if svc.log == nil {
		svc.log = hclog.NewNullLogger()
	}
	svc.config.ConfirmTimeout = cmp.Or(config.ConfirmTimeout, time.Second)
	own, err := parseEndpoints(config.Endpoints)
	if err != nil {
		return nil, fmt.Errorf("published endpoints: %w", err)
	}
	svc.own, svc.ownEvents = own, own
	if len(config.PublishEndpoints) > 0 {
		if svc.ownEvents, err = parseEndpoints(config.PublishEndpoints); err != nil {
			return nil, fmt.Errorf("published endpoints: %w", err)
		}
	}
	svc.sizeMax = cmp.Or(config.Server.MessageSizeMax, proto.DefaultMaxSize)
	svc.manager, svc.finder, svc.locator = managerType.Bind(svc), finderType.Bind(svc), locatorType.Bind(svc)
	svc.topicType = newTopicType()
	config.Server.Objects, config.Server.Log = svc, svc.log
	config.Server.Allow = svc.authorize
	config.Server.Missing = svc.noteMissing
	config.Server.Authorizer = server.NewAuthorizer(config.Cluster, config.Certificates)
	config.Server.NewSession = func() server.Session { return new(delivery.Burst) }
	svc.servers[RoleAll] = server.New(config.Server)
	svc.servers[RoleManager] = svc.newRoleServer(config.Server, RoleManager, &config.Manager)
	svc.servers[RolePublish] = svc.newRoleServer(config.Server, RolePublish, &config.Publish)
	svc.running, svc.stop = context.WithCancel(context.Background())
	svc.Register(config.Adapter, svc.own)
	svc.Register(config.Manager.Registration, svc.own)
	svc.Register(config.Publish.Registration, svc.ownEvents)
	return svc, nil
}

// Serve accepts connections until Shutdown. It closes l.
func (svc *Service) Serve(l net.Listener, t server.Transport) error {
	return svc.ServeRole(l, t, RoleAll)
}

// ServePacket receives events as datagrams until Shutdown. It closes p.
func (svc *Service) ServePacket(p net.PacketConn) error { return svc.ServePacketRole(p, RoleAll) }

// Drain(true) closes all connections gracefully and sends new clients to other nodes. Drain(false) accepts them again.
func (svc *Service) Drain(on bool) {
	for _, s := range svc.servers {
		s.Drain(on)
	}
}

// Shutdown unregisters the adapters, completes the requests in flight, closes all connections gracefully and waits for
// all goroutines. If ctx is done first, the remaining connections are aborted.
func (svc *Service) Shutdown(ctx context.Context) error {
	svc.stop()
	svc.background.Wait()
	var errs [roles]error
	var all sync.WaitGroup
	for i, s := range svc.servers {
		all.Go(func() { errs[i] = s.Shutdown(ctx) })
	}
	all.Wait()
	return cmp.Or(errs[:]...)
}

// Stats returns the statistics of every listener.
func (svc *Service) Stats() []server.Stats {
	var all []server.Stats
	for _, s := range svc.servers {
		all = append(all, s.Stats()...)
	}
	return all
}

// PublishedEndpoints returns this node's endpoints as strings, for the "ice" entry of its member addresses.
func (svc *Service) PublishedEndpoints() []string {
	out := make([]string, len(svc.own))
	for i := range svc.own {
		out[i] = svc.own[i].String()
	}
	return out
}

// propose applies op and converts any error to the exception for the client of r.
func (svc *Service) propose(ctx context.Context, r *server.Request, op fsm.Op) (fsm.Result, error) {
	result, err := svc.change(ctx, r, op)
	return result, wireError(r, err)
}

// fresh returns a view that contains every change acknowledged before the call. It falls back to the local replica if
// no leader responds in time.
func (svc *Service) fresh(ctx context.Context) *fsm.View {
	if svc.cluster.Impaired() != nil {
		return svc.cluster.View()
	}
	ctx, cancel := context.WithTimeout(ctx, svc.config.ConfirmTimeout)
	defer cancel()
	if v, err := svc.cluster.Read(ctx); err == nil {
		return v
	}
	return svc.cluster.View()
}
