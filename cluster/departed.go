package cluster

import (
	"context"
	"fmt"
	"strings"

	"floe/cluster/internal/membership"
)

// LeaveAtStop is like [Node.Leave] for a node that was only told to stop. If fewer than three voters remain, the cluster
// reports that as a problem.
func (n *Node) LeaveAtStop(ctx context.Context) error {
	return n.leave(ctx, membership.RemoveRequest{From: "node " + n.ID() + ", as it was stopped", Unplanned: true})
}

// shrinkProblems reports a cluster that has shrunk below three voters without an operator's leave or remove.
func (n *Node) shrinkProblems() []string {
	v := n.state.View()
	if len(v.Departed) == 0 || !n.life.State().IsMember() {
		return nil
	}
	return []string{fmt.Sprintf("the cluster has shrunk to %d of 3 voters, and tolerates no failure; gone without floe leave or "+
		"floe remove: %s. Let nodes join, each with a token from floe token join if the cluster has TLS or tokens, "+
		"or accept this size with floe remove for each of those ids", v.Voters(), strings.Join(v.Departed, ", "))}
}
