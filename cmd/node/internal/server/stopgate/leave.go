package stopgate

import (
	"context"
	"time"

	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// Leave configures how a node leaves its cluster before it stops.
type Leave struct {
	// Check returns an error if the node must stay a member.
	Check func(context.Context) error
	// Timeout limits the attempts, which fail during an election or while another member starts.
	Timeout time.Duration
}

const leaveInterval = 250 * time.Millisecond

// leave returns nil once the node has left, or if it has no cluster with other nodes to leave.
func (g *Gate) leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, g.config.Leave.Timeout)
	defer cancel()
	node := g.config.Node
	var cause error
	for node.Identity().State == logstore.Member && len(node.View().Servers) > 1 {
		err := g.config.Leave.Check(ctx)
		if err == nil {
			err = node.LeaveAtStop(ctx)
		}
		if err == nil {
			break
		}
		if cause == nil || ctx.Err() == nil { // a refusal explains more than the timeout
			cause = err
		}
		if !wake.After(ctx, leaveInterval) {
			return cause
		}
	}
	return nil
}
