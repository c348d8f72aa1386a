package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
)

// This file explains why a node serves no clients while its state is older than [fsm.OldestServed].

// isServed reports whether clients may be served by a state. The empty state has no cluster version.
func isServed(view *fsm.View) bool { return view.Version >= fsm.OldestServed }

// awaitsRaise reports whether a state is that of a cluster, but too old to be served.
func awaitsRaise(view *fsm.View) bool { return view.ClusterID != "" && !isServed(view) }

// checkRaised returns a *NoQuorum while the local replica is too old to be served.
func (n *Node) checkRaised() error {
	view := n.state.View()
	if !awaitsRaise(view) {
		return nil
	}
	return &NoQuorum{Reason: cmp.Or(n.heldVersionProblem(), describeRaise(view))}
}

func describeRaise(view *fsm.View) string {
	return fmt.Sprintf("the data is of cluster version %d, so this node serves no clients until a leader with this release is elected",
		view.Version)
}

// heldVersionProblem names a voter for which the leader waits before it raises the state to a version that this node
// serves, or returns "". Only a leader of the last release waits. One of this release raises the version at once.
func (n *Node) heldVersionProblem() string {
	view := n.state.View()
	if !awaitsRaise(view) {
		return ""
	}
	if leader, _ := view.Member(n.LeaderID()); leader.Supports != fsm.OldestPeer {
		return ""
	}

	i := slices.IndexFunc(view.Servers, func(s fsm.Server) bool {
		member, known := view.Member(s.ID)
		return s.Voter && known && member.Supports < fsm.OldestServed
	})
	if i < 0 {
		return ""
	}

	voter := view.Servers[i].ID
	return fmt.Sprintf("node %s serves no clients, because voter %s last ran a release before v0.16.0 and holds the cluster at version %d; "+
		"start it on v0.16.0 or, if it is permanently lost, run floe remove %s", n.ID(), voter, view.Version, shellescape.Quote(voter))
}
