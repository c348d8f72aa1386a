package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"floe/cluster/logstore"
)

// outOfTime is the error of an operation whose ctx ended before it was handed
// to Raft. last is what came of asking the leader named asked; may be nil.
func (n *Node) outOfTime(ctx context.Context, asked string, last error) error {
	if errors.Is(context.Cause(ctx), context.Canceled) {
		return ctx.Err()
	}
	q := n.noQuorum(context.WithoutCancel(ctx))
	if last == nil || q.Reason != "" || asked == "" || asked != n.LeaderID() {
		return q // what a former leader did says nothing of the present one
	}
	switch {
	case 2*q.Reachable <= q.Voters:
		q.Reason = last.Error()
	case !strings.HasSuffix(last.Error(), errNotLeader.Text): // with that answer it is just taking over, or handing over
		q.Reason = fmt.Sprintf("leader %s can't be asked, try again: %v", asked, last)
	}
	return q
}

// leaveTimeToAsk returns a context that ends so much earlier that there is
// time left to count who can be reached, and to answer.
func (n *Node) leaveTimeToAsk(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	ask := n.cfg.Timing.askTime()
	if !ok || time.Until(deadline) < 3*ask {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-ask-answerMargin))
}

// noQuorum counts who can be reached.
func (n *Node) noQuorum(ctx context.Context) *NoQuorum {
	if q := n.impairment(); q != nil {
		return q
	}
	if state := n.Identity().State; state == logstore.Left || state == logstore.Removed {
		return &NoQuorum{Reason: n.errOutOfService().Error()} // the voters that it remembers may have changed
	}
	_, last, _ := n.leaders.Get()
	q := &NoQuorum{LastLeader: last}
	voters := n.voters()
	reachable := n.askAround(ctx, voters)
	if n.half.Load() == nil {
		q.Reason = n.errOutOfService().Error()
	} else if err := n.replicaFault(); err != nil {
		q.Reason = fmt.Sprintf("node %s: %v", n.id, err)
	}
	maps.DeleteFunc(reachable, func(id string, info nodeInfo) bool { // they do not vote
		return info.Role == roleOutOfService || id == n.id && n.half.Load() == nil
	})
	if err := n.bootstrapping(); err != nil && q.Reason == "" {
		return &NoQuorum{LastLeader: last, Reason: err.Error()}
	}
	q.Voters, q.Reachable = len(voters), len(reachable)
	return q
}
