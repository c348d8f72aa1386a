package icebox

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"floe/transport/ice"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// adapterSuffix turns the id of a Node adapter into an entry of the join list, which must look like HOST:PORT. The Ice
// locator resolves such entries, never DNS.
const adapterSuffix = "@locator:1"

// findReplicas fills in the join list and the peer address of a replicated service. Like IceStorm, it asks IceGrid if
// the configuration does not list the replicas.
func (l *Launch) findReplicas(ctx context.Context) (err error) {
	c, r := &l.Config, l.service.Replica
	if r == nil {
		return nil
	}
	adapters := r.PeerAdapters
	if len(r.Peers)+len(adapters) == 0 {
		if adapters, err = l.gridReplicas(ctx); err != nil {
			return fmt.Errorf("find the replicas of %s in IceGrid: %w", c.IceService.Name, err)
		}
		l.replicas = gridList(adapters)
	} else if l.replicas == nil {
		l.replicas = l.configuredList()
	}
	c.Join = slices.Clone(r.Peers)
	for _, id := range adapters {
		c.Join = append(c.Join, url.QueryEscape(id)+adapterSuffix)
	}
	c.BootstrapExpect = len(c.Join)
	c.ReplaceMember = true // as in IceStorm, an empty replica catches up by itself
	return placePeerPort(ctx, c)
}

// inactiveAdapterError is the locator's word that a replica is not running. It matches a refused connection, which says
// the same of a replica with a fixed address.
type inactiveAdapterError string

func (e inactiveAdapterError) Error() string      { return "adapter " + string(e) + " is not active" }
func (inactiveAdapterError) Is(target error) bool { return target == syscall.ECONNREFUSED }

// gridReplicas returns the ids of all replicas' Node adapters.
func (l *Launch) gridReplicas(ctx context.Context) ([]string, error) {
	locator := l.service.Replica.Node.Registration.Locator
	caller, err := l.Config.NewIceClient(locator)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	defer caller.Close(ctx)
	manager := proto.NewProxy(proto.Identity{Name: "TopicManager", Category: l.Config.IceInstance})
	manager.AdapterID = l.service.Manager.Registration.ReplicaGroup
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
func (in *instance) registerPeerPort() error {
	r := in.service.Replica
	if r == nil {
		return nil
	}
	host, port, err := net.SplitHostPort(in.parts.Port.Advertised())
	if err != nil {
		return err
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err == nil {
		e := proto.Endpoint{Type: proto.EndpointTCP, Host: host, Port: int32(number), Timeout: proto.DefaultTimeout}
		in.parts.Ice.Register(r.Node.Registration, []proto.Endpoint{e})
	}
	return err
}

// resolve finds a replica through the Ice locator if the join list has its adapter id, so that its port may change.
func (in *instance) resolve(ctx context.Context, address string) ([]string, error) {
	escaped, isAdapter := strings.CutSuffix(address, adapterSuffix)
	if !isAdapter {
		return in.parts.Port.Client().Resolve(ctx, address)
	}
	id, err := url.QueryUnescape(escaped)
	if err != nil {
		return nil, err
	}
	own := in.service.Replica.Node.Registration
	if id == own.ID { // a lookup during shutdown would make IceGrid restart this server
		return []string{in.parts.Port.Advertised()}, nil
	}
	if in.parts.Stopping() {
		return nil, context.Canceled
	}
	endpoints, err := (&ice.Registry{Caller: in.parts.Sender, Locator: own.Locator}).FindAdapter(ctx, id)
	if err != nil {
		return nil, err
	}
	if len(endpoints) == 0 {
		return nil, inactiveAdapterError(id)
	}
	found := net.JoinHostPort(endpoints[0].Host, strconv.Itoa(int(endpoints[0].Port)))
	if in.hosts != nil {
		in.hosts.learn(ctx, address, found)
	}
	return []string{found}, nil
}
