package client

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"floe/transport/ice/proto"
)

// PeerPorts lets links reach other floe clusters at their peer ports, over mutual TLS.
type PeerPorts interface {
	// AcceptsLinks reports whether a cluster is known to accept links at its peer ports. It must not block.
	AcceptsLinks(cluster string) bool
	// LinkAddresses returns the peer addresses (host:port) of a cluster, in the order in which to try them.
	LinkAddresses(cluster string) []string
	// OpenLink authenticates a new connection to a node of a cluster, and returns the encrypted stream.
	OpenLink(tcp net.Conn, cluster, address string) (net.Conn, error)
}

// Entrances lets links reach other floe clusters through a load balancer or NAT.
type Entrances interface {
	// Entrance returns the shared address of a cluster, or "" if its nodes are reachable at their own. relays reports
	// whether OpenRelay works there. It must not block.
	Entrance(cluster string) (address string, relays bool)
	// OpenRelay turns a new connection to that address into a stream to the member with the peer address node. via is the
	// peer address of the member that accepted the connection.
	OpenRelay(tcp net.Conn, address, cluster, node string) (stream net.Conn, via string, err error)
}

func (c *Client) entrance(cluster string) (address string, relays bool) {
	if c.config.Entrances == nil {
		return "", false
	}
	return c.config.Entrances.Entrance(cluster)
}

// endpointPeer is the kind of an address that is the peer port of another floe cluster, whose id is in resource. Ice
// has no negative endpoint types, and no proxy can lead to this one.
const endpointPeer proto.EndpointType = -2

// usesPeerPort reports whether the link must go to the peer port of its target's cluster.
func (s *link) usesPeerPort() bool {
	ports := s.client.config.PeerPorts
	if ports == nil || s.remote.Cluster == "" {
		return false
	}
	_, relays := s.client.entrance(s.remote.Cluster)
	return relays || ports.AcceptsLinks(s.remote.Cluster)
}

// peerRoute returns the route to the link object that the other cluster serves on its peer ports.
func (s *link) peerRoute() (route, error) {
	cluster := s.remote.Cluster
	id := proto.Identity{Category: cluster, Name: strconv.FormatUint(uint64(s.remote.Topic), 10)}
	gateways := appendPeerAddresses(nil, cluster, s.client.config.Clusters.GatewayAddresses(cluster))
	s.rank(gateways)
	r := route{target: proto.AppendTarget(nil, id, ""), addresses: gateways}
	if entrance, relays := s.client.entrance(cluster); !relays { // any address then has to stand for a node
		r.addresses = appendPeerAddresses(gateways, cluster, s.client.config.PeerPorts.LinkAddresses(cluster))
		preferNode(r.addresses, entrance)
	}
	if len(r.addresses) == 0 {
		return r, fmt.Errorf("peer ports of cluster %s: %w", cluster, ErrNoEndpoint)
	}
	return r, nil
}

// appendPeerAddresses appends the valid addresses that the list lacks.
func appendPeerAddresses(list []address, cluster string, hostPorts []string) []address {
	for _, text := range hostPorts {
		host, port, _ := net.SplitHostPort(text) // an error leaves port empty
		n, err := strconv.ParseUint(port, 10, 16)
		if a := (address{kind: endpointPeer, host: host, port: int32(n), resource: cluster}); err == nil && !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

// preferNode moves the address of the node at hostPort to the front. If the link has switched between the Ice port and
// the peer port, only the host matches.
func preferNode(list []address, hostPort string) {
	i := slices.IndexFunc(list, func(a address) bool { return a.hostPort() == hostPort })
	if host, _, err := net.SplitHostPort(hostPort); i < 0 && err == nil {
		i = slices.IndexFunc(list, func(a address) bool { return a.host == host })
	}
	if i > 0 {
		first := list[i]
		copy(list[1:], list[:i])
		list[0] = first
	}
}

// Encrypts reports whether the client would use only ssl and wss endpoints of p, and p has at least one.
func (c *Client) Encrypts(p *proto.Proxy) bool {
	list, err := c.config.Selection.usable(p)
	return err == nil && !slices.ContainsFunc(list, func(a address) bool { return !a.secure() })
}
