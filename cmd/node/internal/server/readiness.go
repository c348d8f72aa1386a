package server

import (
	"context"
	"errors"
	"fmt"
	"time"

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
	case !n.inCluster():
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

// startPatience is how long a start may wait for other nodes before it counts as complete.
const startPatience = 3 * time.Second

// AwaitStarted waits until a service manager should count the running node as started, and reports false if ctx is
// done first or the start fails. That is when the node serves clients or, if it needs other nodes for that, after
// startPatience at the latest: they may be started only after this one, and restarting it would not help.
func (n *Node) AwaitStarted(ctx context.Context) bool {
	var patience <-chan time.Time
	if len(n.options.Join) > 0 || len(n.others()) > 0 || n.cluster.Outside() {
		patience = time.After(startPatience)
	}
	select {
	case <-n.caughtUp:
		if n.stopping.Load() {
			<-ctx.Done() // Run is about to return
		}
	case <-patience:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Condition describes in a few words whether the node serves clients.
func (n *Node) Condition() string {
	if err := n.serving(); err != nil {
		return "not ready: " + err.Error()
	}
	if n.cluster.LeaderID() == "" {
		return "delivering events; changes need a majority of the nodes"
	}
	return "serving"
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

// hasLeft reports whether this node left its cluster or was removed from it, and no cluster has accepted it since.
func (n *Node) hasLeft() bool {
	state := n.cluster.Identity().State
	return state == logstore.Left || state == logstore.Removed
}

// isRemoved reports whether this node serves the last state that it had as a member, which it does until it has
// copied a cluster's state again. Other nodes reject its events, so it must send its clients to them.
func (n *Node) isRemoved() bool {
	return n.hasLeft() || n.cluster.View().Index > 0 && n.cluster.Outside()
}

// inCluster reports whether this node is a member, and serves its cluster's state.
func (n *Node) inCluster() bool { return n.isMember() && !n.cluster.Outside() }

func (n *Node) checkNotRemoved() error {
	if !n.isRemoved() {
		return nil
	}
	return &cluster.NoQuorum{Reason: fmt.Sprintf("node %s is no longer a member of its cluster; use another node, or floe join", n.cluster.ID())}
}
