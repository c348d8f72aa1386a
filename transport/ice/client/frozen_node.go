package client

import (
	"errors"
	"slices"
	"time"
)

// The kernel of a frozen process, or a load balancer in front of a dead machine, still acknowledges data. A sender cannot
// tell that from a slow node, but the other nodes of the receiving cluster can.

// inquireAfter is how long a node of another cluster may owe a reply before its cluster is queried about it.
const inquireAfter = 2 * time.Second

var (
	errReceiverDown = errors.New("the receiving node is down, according to its cluster")
	errRelayDown    = errors.New("the relaying node is down, according to its cluster")
)

// startInquiry runs inquire in the background, if the connection carries only links to another cluster.
func (c *conn) startInquiry() {
	l := c.anyLink()
	if l == nil || !c.canRetryAll() || c.inquiring.Load() {
		return
	}
	c.inquiring.Store(true)
	c.client.start(func() {
		defer c.inquiring.Store(false)
		lastRead := c.lastRead.Load()
		if err := c.inquire(l.Cluster()); err != nil && c.lastRead.Load() == lastRead {
			c.fail(err)
		}
	})
}

func (c *conn) anyLink() *link {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.attached {
		if l, isLink := s.(*link); isLink {
			return l
		}
	}
	return nil
}

// inquire returns an error if the cluster reports that a node on which the connection depends is down.
func (c *conn) inquire(cluster string) error {
	clusters, node := c.client.config.Clusters, c.address.hostPort()
	down := func(hostPort string) bool {
		receives, known := clusters.Receives(c.client.ctx, cluster, hostPort)
		return known && !receives
	}
	// The cluster does not know which node is behind a peer address that only the operator gave.
	named := c.address.kind != endpointPeer || c.via != "" || slices.Contains(clusters.GatewayAddresses(cluster), node)
	switch {
	case named && down(node):
		return errReceiverDown
	case c.via != "" && c.via != node && down(c.via):
		return errRelayDown
	}
	return nil
}
