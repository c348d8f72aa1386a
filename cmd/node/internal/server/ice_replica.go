package server

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/cluster/wake"
	"floe/transport/ice"
	"floe/transport/ice/client"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
	"floe/transport/wire"
)

// adapterSuffix turns the id of a Node adapter into an entry of the join list, which must look like HOST:PORT. The Ice
// locator resolves such entries, never DNS.
const adapterSuffix = "@locator:1"

// FindReplicas fills in the join list and the peer address of a replicated service. Like IceStorm, it asks IceGrid if
// the configuration does not list the replicas.
func (c *Config) FindReplicas(ctx context.Context) (err error) {
	r := c.IceService.Replica
	if r == nil {
		return nil
	}
	adapters := r.PeerAdapters
	if len(r.Peers)+len(adapters) == 0 {
		if adapters, err = (&options{Config: *c}).gridReplicas(ctx); err != nil {
			return fmt.Errorf("find the replicas of %s in IceGrid: %w", c.IceService.Name, err)
		}
	}
	c.Join = slices.Clone(r.Peers)
	for _, id := range adapters {
		c.Join = append(c.Join, url.QueryEscape(id)+adapterSuffix)
	}
	c.BootstrapExpect = len(c.Join)
	return c.placePeerPort(ctx)
}

// gridReplicas returns the ids of all replicas' Node adapters.
func (o *options) gridReplicas(ctx context.Context) ([]string, error) {
	comm, err := o.openCommunicator(o.IceService.Communicator, nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	locator := o.IceService.Replica.Node.Registration.Locator
	caller := comm.newClient(client.Config{Locator: locator})
	defer caller.Close(ctx)
	manager := proto.NewProxy(proto.Identity{Name: "TopicManager", Category: o.IceInstance})
	manager.AdapterID = o.IceService.Manager.Registration.ReplicaGroup
	ids, err := (&ice.Registry{Caller: caller, Locator: locator}).Replicas(ctx, &manager)
	if err == nil && len(ids) < iceconfig.MinReplicas {
		err = fmt.Errorf("the replica group has %d members, and replication requires at least %d", len(ids), iceconfig.MinReplicas)
	}
	for i := range ids {
		ids[i] = iceconfig.NodeAdapterID(ids[i])
	}
	return ids, err
}

// registerPeerPort registers the peer port as the replica's Node adapter.
func (n *Node) registerPeerPort() error {
	r := n.options.IceService.Replica
	if r == nil {
		return nil
	}
	host, port, err := net.SplitHostPort(n.port.Advertised())
	if err != nil {
		return err
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err == nil {
		e := proto.Endpoint{Type: proto.EndpointTCP, Host: host, Port: int32(number), Timeout: proto.DefaultTimeout}
		n.ice.Register(r.Node.Registration, []proto.Endpoint{e})
	}
	return err
}

// replicaCaller resolves replicas through the Ice locator, so that their ports may change.
type replicaCaller struct {
	*wire.Client
	node *Node
}

// Resolve implements cluster.Resolver.
func (c replicaCaller) Resolve(ctx context.Context, address string) ([]string, error) {
	escaped, isAdapter := strings.CutSuffix(address, adapterSuffix)
	if !isAdapter {
		return c.Client.Resolve(ctx, address)
	}
	id, err := url.QueryUnescape(escaped)
	if err != nil {
		return nil, err
	}
	own := c.node.options.IceService.Replica.Node.Registration
	if id == own.ID { // a lookup during shutdown would make IceGrid restart this server
		return []string{c.node.port.Advertised()}, nil
	}
	if c.node.stopping.Load() {
		return nil, context.Canceled
	}
	endpoints, err := (&ice.Registry{Caller: c.node.sender, Locator: own.Locator}).FindAdapter(ctx, id)
	if err != nil {
		return nil, err
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("adapter %s is not active", id)
	}
	found := net.JoinHostPort(endpoints[0].Host, strconv.Itoa(int(endpoints[0].Port)))
	if hosts := c.node.options.replicaHosts; hosts != nil {
		hosts.learn(ctx, address, found)
	}
	return []string{found}, nil
}

// holdWhileForming delays a new replica's first clients until the cluster has formed. They may have triggered its
// activation by IceGrid, and would not retry.
func (n *Node) holdWhileForming() {
	if n.options.IceService.Replica != nil && n.cluster.Outside() {
		limit := time.Minute
		if n.options.IceBox {
			limit = iceQuorumWait
		}
		select {
		case <-n.caughtUp:
		case <-time.After(time.Until(n.started.Add(limit))):
		}
	}
}

// awaitReplicas waits until a new replicated service accepts changes.
func (n *Node) awaitReplicas(ctx context.Context) {
	for n.options.IceService.Replica != nil && ctx.Err() == nil {
		changed := n.cluster.Changed()
		if v := n.cluster.View(); v.ClusterID != "" && v.ExpectedVoters == 0 {
			return
		}
		wake.On(ctx, changed)
	}
}

// awaitServing delays a new client until the node has caught up. It reports false if the node is outside a cluster.
func (n *Node) awaitServing() bool {
	n.holdWhileForming()
	if n.cluster.Outside() || n.isRemoved() {
		return false
	}
	<-n.caughtUp
	return !n.aborted.Load()
}

func (n *Node) hasCaughtUp() bool {
	select {
	case <-n.caughtUp:
		return true
	default:
		return false
	}
}

// iceListener is like awaited. But during the first start in place of icebox it passes connections on, and holdRequests
// delays their requests: no other node could serve them, and an Ice 3.8 client waits only 10 s for a connection.
type iceListener struct {
	net.Listener
	node *Node
}

func (l iceListener) Accept() (net.Conn, error) {
	for n := l.node; ; {
		c, err := l.Listener.Accept()
		if err != nil || n.inFirstStart() || n.awaitServing() {
			return c, err
		}
		_ = c.Close()
	}
}

func (n *Node) inFirstStart() bool {
	o := n.options
	joins := o.IceService.Replica == nil && len(o.Join) > 0
	return o.IceBox && !joins && !n.hasCaughtUp() && !n.isRemoved() && needsImport(n.cluster.View())
}

// holdRequests implements the Ice server's Config.Hold.
func (n *Node) holdRequests(ctx context.Context) bool {
	wake.After(ctx, iceQuorumWait, n.caughtUp)
	return n.hasCaughtUp() && !n.aborted.Load()
}
