package backup

import (
	"context"
	"slices"

	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
	"floe/transport/resolve"
)

// bridgeEnd holds the proxies of one topic on one side of a bridge.
type bridgeEnd struct {
	published proto.Proxy // as its server returns it
	called    proto.Proxy // for this command's calls
	stored    proto.Proxy // for the other side's link
}

// stormAddress is where the user said that IceStorm is. By default, IceStorm publishes every address of its host, and
// one of those may lead to floe instead, such as that of Docker's bridge.
type stormAddress struct {
	endpoints []proto.Endpoint
	// hosts are the names and IP addresses to which links are limited. It is empty for a replicated IceStorm,
	// because a link must be able to use every replica.
	hosts []string
}

func newStormAddress(ctx context.Context, caller icestorm.Caller, manager *proto.Proxy) stormAddress {
	a := stormAddress{endpoints: manager.Endpoints}
	if isReplica(ctx, caller, manager) {
		return a
	}

	for _, e := range manager.Endpoints {
		ips, _ := resolve.Host(ctx, e.Host) // an unknown name matches only itself
		a.hosts = append(a.hosts, e.Host)
		a.hosts = append(a.hosts, ips...)
	}
	return a
}

// isReplica reports whether a topic manager is known to be one of several replicas.
func isReplica(ctx context.Context, caller icestorm.Caller, manager *proto.Proxy) bool {
	reply, err := caller.Call(ctx, manager, "getReplicaNode", proto.ModeIdempotent, nil, nil)
	if err != nil || reply.Err() != nil {
		return false
	}

	d, err := proto.OpenEncapsulation(reply.Encaps)
	if err != nil {
		return false
	}
	node := d.Proxy()
	return !node.IsNull()
}

// end returns the proxies for a topic of the IceStorm. A link gets the published endpoints on the hosts that the user
// named. If there are none, it gets all: the nodes may not be able to use the user's address, such as localhost.
func (a stormAddress) end(topic proto.Proxy) bridgeEnd {
	end := bridgeEnd{published: topic, called: topic, stored: topic}
	if len(topic.Endpoints) == 0 { // an indirect proxy
		return end
	}
	end.called.Endpoints = a.endpoints

	named := slices.DeleteFunc(slices.Clone(topic.Endpoints), func(e proto.Endpoint) bool {
		return !slices.Contains(a.hosts, e.Host)
	})
	if len(named) > 0 {
		end.stored.Endpoints = named
	}
	return end
}
