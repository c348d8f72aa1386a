package native

import (
	"time"

	"floe/fsm"
)

// lastStreamTime limits how long the stream of a former member is read. Its clients move within a few seconds, but a
// removed node keeps running, and must not feed its former cluster indefinitely.
const lastStreamTime = 10 * time.Second

// followMembers applies the departures and returns of other nodes to their streams. A node that has left or was removed
// accepts events until its clients have moved, so its established stream is read to its end. n.mu must be held.
func (n *Native) followMembers(v *fsm.View) {
	for o := range n.outlets {
		if _, member := v.Member(o.node); !member {
			o.stall.abandon()
		}
	}

	for _, in := range n.inlets {
		_, member := v.Member(in.node)
		switch {
		case member && in.former: // another process may have that id now
			n.stopInlet(in)
		case member || in.former:
		case in.acked == 0:
			n.stopInlet(in)
		default:
			n.readToEnd(in)
		}
	}
}

// readToEnd makes an inlet's established stream its last one. n.mu must be held.
func (n *Native) readToEnd(in *inlet) {
	in.former = true
	in.stall.abandon()
	time.AfterFunc(lastStreamTime, in.stall.stream.Abort)
	n.stopWaiting()
}

// followCluster stops the inlets once this node has the state of another cluster, in which topic ids mean something else.
// The outlets may already serve that cluster's members, so the caller of Serve ends the former ones. n.mu must be held.
func (n *Native) followCluster(v *fsm.View) {
	previous := n.clusterID
	n.clusterID = v.ClusterID
	if previous == "" || previous == v.ClusterID {
		return
	}

	for _, in := range n.inlets {
		n.stopInlet(in)
	}
}
