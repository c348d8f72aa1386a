package server

import (
	"context"
	"net"
	"time"

	"floe/cluster/wake"
)

// IceQuorumWait is how long an Ice call waits for a majority of the nodes, in place of icebox. IceStorm has no limit.
const IceQuorumWait = 5 * time.Minute

// holdWhileForming delays a new replica's first clients until the cluster has formed. They may have triggered its
// activation by IceGrid, and would not retry.
func (n *Node) holdWhileForming() {
	if n.options.IceService.Replica != nil && n.cluster.Outside() {
		limit := time.Minute
		if n.options.IceBox {
			limit = IceQuorumWait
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
	first := n.options.Hooks.FirstStart
	return first != nil && !n.hasCaughtUp() && !n.isRemoved() && first()
}

// holdRequests implements the Ice server's Config.Hold.
func (n *Node) holdRequests(ctx context.Context) bool {
	wake.After(ctx, IceQuorumWait, n.caughtUp)
	return n.hasCaughtUp() && !n.aborted.Load()
}
