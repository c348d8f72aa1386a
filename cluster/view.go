package cluster

import (
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/fsm"
)

// servedState is the state by which the node serves clients.
type servedState struct {
	view *fsm.View
	// joining is set while the replica predates the node's join. The view is then the last one before that, or empty.
	joining bool
}

// View returns the local replica of the state. It never goes back in time: while a joining node copies the cluster's
// history, View returns the state that the node had before, which is empty on a new node.
func (n *Node) View() *fsm.View { return n.served.Load().view }

// Changed returns a channel that is closed at the next change of the View. Call it before View.
func (n *Node) Changed() <-chan struct{} { return n.state.Changed() }

// Outside reports whether this node lacks the state of a cluster, and is not about to bootstrap one. It is new, or is
// still copying the state of the cluster that it joins, and either may last a long time.
func (n *Node) Outside() bool { return n.served.Load().joining && !n.joiner.WillBootstrap() }

// FirstStart reports whether this node has found, while it was new, that its cluster is yet to be bootstrapped. It has
// not if a member reported a completed bootstrap, or if half of the join list kept rejecting it or stayed unreachable.
// Both results are false while it is finding out, and on a node that did not start as a new one with a join list.
// Config.OnCondition signals a change.
func (n *Node) FirstStart() (first, decided bool) {
	finding := n.joiner.Finding()
	return finding == membership.FirstStart, finding != membership.Undecided
}

// beforePublish makes the replica's next view the served one, unless it predates the join. Such a view lacks topics
// and subscribers that the node's clients use, and has tokens and grants that were withdrawn long ago.
func (n *Node) beforePublish(next *fsm.View) {
	n.saveCriticalChange(next)
	served := servedState{view: next, joining: n.predatesJoin(next)}
	last := n.served.Load()
	if served.joining && last != nil {
		served.view = last.view
	}
	n.served.Store(&served)
	if last == nil || last.joining != served.joining || last.view.ExpectedVoters != served.view.ExpectedVoters {
		n.life.ConditionChanged()
	}
}

// predatesJoin reports whether a view is empty, or older than the request by which this incarnation joined.
func (n *Node) predatesJoin(view *fsm.View) bool {
	incarnation := n.life.Incarnation()
	if !lifecycle.IssuedAfter(incarnation, view.Index) {
		return view.Index == 0
	}
	member, _ := view.Member(n.ID())
	return member.Incarnation != incarnation
}

// Outdated returns an error while this node knows of a withdrawal of access that it has failed to apply in time. Its View
// would then admit clients that the cluster refuses. Outdated does not block.
func (n *Node) Outdated() error { return n.health.Outdated() }
