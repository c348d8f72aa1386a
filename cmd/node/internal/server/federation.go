package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/certs"
	"floe/transport/federation"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// EncryptLinksHint says how to encrypt the links to another cluster.
const EncryptLinksHint = "encryption needs TLS, --clusters-ca and a release after v0.3.0 on all nodes of both clusters"

func (n *Node) makeFederation() error {
	config := federation.Config{
		Group: n.cluster, Node: n.cluster.ID(), LinkProxy: n.linkProxy, Secure: n.secureProxy,
		MessageSizeMax: n.options.MessageSizeMax,
	}
	if n.options.encrypted("peer") {
		config.CertName = n.tls.Name().Cluster
	}
	n.federation = federation.New(config)
	n.federation.Register(n.cluster.HandleOpen)
	return nil
}

// serveLinks receives the events that other clusters send to the peer port. That needs node certificates.
func (n *Node) serveLinks() error {
	l := n.port.LinkListener()
	if !n.options.encrypted("peer") {
		return l.Close()
	}
	return n.ice.ServeClusterLinks(&awaited{l, n})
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

// remoteTopics implements client.Clusters and client.PeerPorts.
type remoteTopics struct {
	*federation.Federation
	node *Node
}

// LinkProxy requests a topic's link proxy from its cluster.
func (f remoteTopics) LinkProxy(ctx context.Context, clusterID string, id topics.ID) (proto.Proxy, error) {
	b, err := f.Federation.LinkProxy(ctx, clusterID, id)
	if errors.Is(err, federation.ErrNoTopic) {
		return proto.Proxy{}, fmt.Errorf("%w: %w", client.ErrGone, err)
	}
	if err != nil {
		return proto.Proxy{}, err
	}
	p, err := decodeProxy(b)
	if err == nil && len(p.Endpoints) == 0 && !f.AcceptsLinks(clusterID) {
		err = fmt.Errorf("cluster %s has no Ice listener: turn on its --ice, "+
			"or use TLS and a release after v0.3.0 in both clusters", clusterName(f.node.cluster.View(), clusterID))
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
	p := proto.NewProxy(proto.Identity{Name: t.Name + ".link", Category: v.Graph.Instance()})
	for _, m := range federation.Gateways(v, func(m fsm.Member) bool { return len(ice.EventEndpoints(m)) > 0 }) {
		for _, text := range ice.EventEndpoints(m) {
			endpoints, err := proto.ParseEndpoints(text)
			if err != nil {
				continue // written by a newer release
			}
			for _, e := range endpoints {
				if e.Type != proto.EndpointUDP {
					p.Endpoints = append(p.Endpoints, e)
				}
			}
		}
	}
	return proto.AppendProxy(nil, &p, proto.Encoding11)
}
