package server

import (
	"errors"
	"fmt"

	"floe/cluster"
	"floe/cluster/logstore"
)

// serving returns why a load balancer should not send clients to this node, or
// nil. It needs no quorum, because delivery runs on the local replica.
func (n *Node) serving() error {
	switch {
	case n.stopping.Load():
		return errors.New("stopping")
	case n.cluster.Draining():
		return errors.New("draining")
	case !n.isMember() || n.cluster.Outside():
		return errors.New("not a member of a cluster")
	case n.cluster.View().ExpectedVoters > 0:
		return errors.New("the cluster is bootstrapping")
	}
	select {
	case <-n.caughtUp:
		return n.cluster.Impaired() // fails only while the other nodes have a leader
	default:
		return errors.New("starting: catching up with the cluster")
	}
}

// toleranceProblems warns when voters are down and the rest are a bare majority.
func toleranceProblems(members []cluster.MemberInfo) []string {
	voters, up := 0, 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if m.Role != "unreachable" && m.Role != "out of service" {
			up++
		}
	}
	if up == voters || up != voters/2+1 {
		return nil
	}
	return []string{fmt.Sprintf("no further failure can be tolerated: %d of %d voters are available; restart the others, or use `floe remove ID` if they are permanently gone", up, voters)}
}

// isRemoved reports whether this node left its cluster or was removed from it. Other nodes then reject its events, so
// it must send its clients to them.
func (n *Node) isRemoved() bool {
	state := n.cluster.Identity().State
	return state == logstore.Left || state == logstore.Removed
}

func (n *Node) errRemoved() error {
	return &cluster.NoQuorum{Reason: fmt.Sprintf("node %s is no longer a member of its cluster; use another node, or floe join", n.cluster.ID())}
}
