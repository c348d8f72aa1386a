package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/certs"
	"floe/transport/federation"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/resolve"
	"floe/transport/standing"
)

func (n *Node) makeFederation() error {
	n.dedupe = client.NewDedupe(0)
	config := federation.Config{
		Cluster: n.cluster, Node: n.cluster.ID(), LinkProxy: n.linkProxy, Secure: n.secureProxy,
		MessageSizeMax: n.options.MessageSizeMax,
		Propose:        n.cluster.Propose, LookupHost: resolve.Host,
		Connect: n.port.Client().Connect, Redial: n.port.Client().Redial,
		IceAddresses: iceAddresses, Alive: n.cluster.Alive, Drained: n.drainedOfLinks(),
		Removed: n.standing.refuses(standing.Routing), Idle: n.dedupe.Idle,
	}
	if n.options.encrypted("peer") {
		config.CertName = n.tls.Name().Cluster
	}
	n.federation = federation.New(config)
	n.federation.Register(n.cluster.HandleOpen)
	return nil
}

// holdLinksFor limits how long the slow subscribers of a draining node delay the links from other clusters.
const holdLinksFor = time.Minute

// drainedOfLinks returns a function that reports whether links should move to another node. A draining node first
// delivers what it has, so that newer events do not overtake that.
func (n *Node) drainedOfLinks() func() bool {
	var mu sync.Mutex
	var first, last time.Time // the calls during the current drain
	return func() bool {
		if !n.cluster.Draining() {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last) > holdLinksFor/2 {
			first = time.Now()
		}
		last = time.Now()
		return time.Since(first) > holdLinksFor || !n.deliversLinkedEvents()
	}
}

// deliversLinkedEvents reports whether a reachable subscriber may still have events from a link in its queue.
func (n *Node) deliversLinkedEvents() bool {
	for _, t := range n.hub.Stats().Topics {
		for _, r := range t.Receivers {
			if t.Arrived > 0 && !r.Link && r.Queued > 0 && r.State == "active" {
				return true
			}
		}
	}
	return false
}

// serveLinks receives the events that other clusters send to the peer port. Without node certificates, they count
// as anonymous Ice clients.
func (n *Node) serveLinks() error {
	n.port.ServeRelays(n.routeRelay)
	l := n.admit(n.port.LinkListener(), standing.Connection)
	if !n.options.encrypted("peer") {
		return n.ice.ServeRole(l, server.Transport{Name: "link"}, ice.RolePublish)
	}
	return n.ice.ServeClusterLinks(l)
}

// routeRelay reports whether a link connection that came through a shared address is for this node or another member.
func (n *Node) routeRelay(clusterID, address string, sender net.Addr) (here bool, err error) {
	v := n.cluster.View()
	isMember := slices.ContainsFunc(v.Members, func(m fsm.Member) bool { return m.Address("peer") == address })
	switch {
	case clusterID != v.ClusterID || !isMember:
		return false, fmt.Errorf("node %s knows no such member", n.cluster.ID())
	case address != n.port.Advertised():
		return false, nil
	case n.options.encrypted("peer"):
		return true, nil
	}
	self, _ := v.Member(n.cluster.ID())
	if !slices.ContainsFunc(linkEndpoints(self), func(e proto.Endpoint) bool { return e.Type == proto.EndpointTCP }) {
		return false, fmt.Errorf("node %s takes no events in plaintext: turn on its --ice, or use TLS", self.ID)
	}
	if !n.gate.admits("link", "connection", n.options.allowList("ice"), net.TCPAddrFromAddrPort(n.port.Addr()), sender) {
		return false, fmt.Errorf("node %s does not admit %s: add that address to its --allow-from", self.ID, ipOf(sender))
	}
	return true, nil
}

func (n *Node) secureProxy(encoded []byte) bool {
	p, err := decodeProxy(encoded)
	return err == nil && n.sender.Encrypts(&p)
}

func decodeProxy(encoded []byte) (proto.Proxy, error) {
	d := proto.NewDecoder(encoded, proto.Encoding11)
	p := d.Proxy()
	return p, d.Err()
}

// remoteTopics implements client.Clusters, client.PeerPorts and client.Entrances.
type remoteTopics struct {
	*federation.Federation
	node *Node
}

// HomeFile implements client.Clusters.
func (f remoteTopics) HomeFile() string { return filepath.Join(f.node.options.DataDir, "links.json") }

// Target implements client.Clusters.
func (f remoteTopics) Target(from topics.ID, serial uint64) *topics.Remote {
	t := f.node.cluster.View().Graph.ByID(from)
	if t == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(t.Links, serial, func(l topics.Link, s uint64) int { return cmp.Compare(l.Serial, s) })
	if !found {
		return nil
	}
	return t.Links[i].Remote
}

// LinkProxy requests a topic's link proxy from its cluster.
func (f remoteTopics) LinkProxy(ctx context.Context, clusterID string, id topics.ID) (proto.Proxy, error) {
	b, err := f.Federation.LinkProxy(ctx, clusterID, id)
	if err != nil {
		return proto.Proxy{}, err
	}
	return decodeProxy(b)
}

// locate implements client.Config.Locate.
func (f remoteTopics) locate(ctx context.Context, from topics.ID, to topics.Remote) (proto.Proxy, error) {
	b, err := f.Locate(ctx, from, to)
	if errors.Is(err, federation.ErrNoTopic) {
		return proto.Proxy{}, fmt.Errorf("%w: %w", client.ErrGone, err)
	}
	if err != nil {
		return proto.Proxy{}, err
	}
	p, err := decodeProxy(b)
	if err == nil && len(p.Endpoints) == 0 && !f.AcceptsLinks(to.Cluster) {
		err = fmt.Errorf("cluster %s has no Ice listener: turn on its --ice, "+
			"or use TLS in both clusters", clusterName(f.node.cluster.View(), to.Cluster))
	}
	return p, err
}

// OpenLink authenticates a connection to the peer port of another cluster.
func (f remoteTopics) OpenLink(tcp net.Conn, clusterID, address string) (net.Conn, error) {
	nc, err := f.node.port.Client().OpenLink(tcp, address)
	if err != nil {
		return nil, err
	}
	peer, _ := nc.RemoteAddr().(certs.Addr) // the zero value names no cluster
	return nc, f.CheckCertificate(clusterID, peer.ClusterName())
}

// OpenRelay implements client.Entrances.
func (f remoteTopics) OpenRelay(tcp net.Conn, address, clusterID, node string) (net.Conn, string, error) {
	nc, via, err := f.node.port.Client().OpenRelay(tcp, address, clusterID, node)
	if err != nil {
		return nil, "", err
	}
	peer, _ := nc.RemoteAddr().(certs.Addr) // without TLS, no name is expected either
	return nc, via, f.CheckCertificate(clusterID, peer.ClusterName())
}

// clusterName returns the name under which another cluster is registered, or else its id.
func clusterName(v *fsm.View, id string) string {
	if i := slices.IndexFunc(v.Clusters, func(p fsm.Peer) bool { return p.ID == id }); i >= 0 {
		return v.Clusters[i].Name
	}
	return id
}

// linkProxy returns the encoded proxy through which other clusters send events to a topic. It names the topic's link
// object on each gateway node.
func (n *Node) linkProxy(t *topics.Topic) []byte {
	v := n.cluster.View()
	// On an open connection, the topic's name would lead to a later topic too.
	p := proto.NewProxy(proto.Identity{Name: strconv.FormatUint(uint64(t.ID), 10), Category: v.ClusterID})
	for _, m := range federation.Gateways(v, func(m fsm.Member) bool { return len(ice.EventEndpoints(m)) > 0 }) {
		p.Endpoints = append(p.Endpoints, linkEndpoints(m)...)
	}
	return proto.AppendProxy(nil, &p, proto.Encoding11)
}

// linkEndpoints returns the Ice endpoints at which a member receives the events of other clusters.
func linkEndpoints(m fsm.Member) (all []proto.Endpoint) {
	for _, text := range ice.EventEndpoints(m) {
		if endpoints, err := proto.ParseEndpoints(text); err == nil { // otherwise written by a newer release
			all = append(all, endpoints...)
		}
	}
	return slices.DeleteFunc(all, func(e proto.Endpoint) bool { return e.Type == proto.EndpointUDP })
}

func iceAddresses(m fsm.Member) (all []string) {
	for _, e := range linkEndpoints(m) {
		all = append(all, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
	}
	return all
}
