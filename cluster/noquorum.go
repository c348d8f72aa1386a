package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// Impaired returns a *[NoQuorum] if this node cannot follow the leader while another node can, and nil otherwise. It
// does not block.
func (n *Node) Impaired() error {
	if q := n.impairment(); q != nil {
		return q
	}
	return nil
}

// AwaitImpaired is like [Node.Impaired]. If the local replica has a fault, it first waits for the other nodes to elect
// a leader, since Impaired returns nil until they have one.
func (n *Node) AwaitImpaired(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, min(8*n.cfg.Timing.Election, DefaultTimeout-replyMargin))
	defer cancel()
	for n.Impaired() == nil && n.health.ReplicaFault() != nil && n.health.MayDetour() {
		if !wake.After(ctx, rpc.RetryInterval) {
			break
		}
	}
	return n.Impaired()
}

func (n *Node) impairment() *NoQuorum {
	if leader, reason := n.health.Impairment(); reason != "" {
		return &NoQuorum{Leader: leader, LastLeader: leader, Reason: reason}
	}
	return nil
}

// awaitLeader returns the leader's id. The start parameter is when the caller's request began.
//
// If there is no leader, it waits for as long as an election may take, counted from the loss of the last leader, and
// for at least one election timeout. Then it polls the voters. If a majority responds, the election is merely slow and
// it keeps waiting; otherwise it returns a *NoQuorum. It returns within 5 s, even with --timing wan.
func (n *Node) awaitLeader(ctx context.Context, start time.Time) (string, error) {
	if n.joiner.AwaitsFormerCluster() { // that time does not count towards an election
		n.awaitFirstStart(ctx)
		start = time.Now()
	}

	t := n.cfg.Timing
	var extension time.Duration
	for {
		elected, self := n.leaders.Changed.Next(), n.life.Changed.Next()
		leader, _, lost := n.leaders.Get()
		if leader != "" {
			return leader, nil
		}
		if n.raft() == nil {
			startsSoon := n.health.Failure() == nil && (n.joiner.WillBootstrap() || n.life.State().IsMember())
			if !startsSoon {
				return "", n.noQuorum(ctx)
			}
		}
		patience := max(lost.Sub(start)+t.noLeaderAfter(), t.Election)
		remaining := min(patience, DefaultTimeout-replyMargin-t.pollTimeout()) + extension - time.Since(start)
		if remaining <= 0 {
			q := n.noQuorum(ctx)
			outOfTime := time.Since(later(lost, start)) > DefaultTimeout-2*t.pollTimeout()
			if q.Leader != "" || 2*q.Reachable <= q.Voters || outOfTime {
				return "", q
			}
			extension += t.Election
		} else if !wake.After(ctx, remaining, elected, self) {
			return "", n.timeoutError(ctx, "", nil)
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// reservePollTime shortens the deadline of ctx, so that a failing operation has time left to poll the voters and reply.
func reservePollTime(ctx context.Context, poll time.Duration) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok || time.Until(deadline) < 3*poll {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-poll-replyMargin))
}

// timeoutError returns the error for an operation whose ctx was done before Raft accepted it. lastLeader is the target
// of the last attempt, and lastErr is that attempt's error, which may be nil.
func (n *Node) timeoutError(ctx context.Context, lastLeader string, lastErr error) error {
	if errors.Is(context.Cause(ctx), context.Canceled) {
		return ctx.Err()
	}
	q := n.noQuorum(context.WithoutCancel(ctx))
	switch {
	case lastErr == nil || q.Reason != "":
	case lastLeader == "" || lastLeader != n.LeaderID(): // an error from a former leader explains nothing
	case 2*q.Reachable <= q.Voters:
		q.Reason = lastErr.Error()
	case !rpc.IsNotLeader(lastErr): // ErrNotLeader only means that a handover is in progress
		q.Reason = fmt.Sprintf("the request to leader %s failed, try again: %v", lastLeader, lastErr)
	}
	return q
}

// noQuorum polls the voters and describes why there is no leader.
func (n *Node) noQuorum(ctx context.Context) *NoQuorum {
	if q := n.impairment(); q != nil {
		return q
	}
	if n.life.State().Idle() {
		return &NoQuorum{Reason: n.errNoRaft().Error()} // do not count voters: the node's list may be out of date
	}
	_, last, _ := n.leaders.Get()
	voters := n.voters()
	q := &NoQuorum{LastLeader: last, Voters: len(voters)}
	for id, h := range n.peers.Poll(ctx, voters...) {
		runsRaft := id != n.ID() || n.raft() != nil
		if runsRaft && h.Role != discovery.RoleOutOfService && !h.Idle() {
			q.Reachable++
		}
	}
	if n.raft() == nil {
		q.Reason = n.errNoRaft().Error()
	} else if err := n.health.ReplicaFault(); err != nil {
		q.Reason = fmt.Sprintf("node %s: %v", n.ID(), err)
	} else if n.Outside() { // its list of voters is empty, or one from the cluster's past
		return &NoQuorum{LastLeader: last, Reason: n.describeJoin()}
	} else if err := membership.CheckBootstrapped(n.state.View()); err != nil {
		return &NoQuorum{LastLeader: last, Reason: err.Error()}
	} else {
		q.Reason = n.adviseAfterMove(q)
	}
	return q
}

// adviseAfterMove returns the remedy for a node that has moved and finds no majority, and "" for any other. If all nodes
// have moved, none knows where the others are.
func (n *Node) adviseAfterMove(q *NoQuorum) string {
	if 2*q.Reachable > q.Voters || !n.hasMoved() {
		return ""
	}
	return fmt.Sprintf("but node %s has a new address: if the others run at new ones too, run `floe join MEMBER --addr %s` "+
		"instead, with the peer address of one of them", n.ID(), shellescape.Quote(cmp.Or(n.memberRecord().Address("http"), "ADDRESS")))
}

// reachesMajority reports whether a majority of the voters responds. On a busy link a hello may time out, so recent
// contact between leader and follower is enough.
func (n *Node) reachesMajority(ctx context.Context) bool {
	if age, ever := n.LastContact(); ever && n.LeaderID() != "" && age < n.cfg.Timing.Election {
		return true
	}
	voters := n.voters()
	return 2*len(n.peers.Poll(ctx, voters...)) > len(voters)
}

// reportNoLeader records the lack of a leader as a problem. The text gives the remedy, and the number of voters that
// have responded with one of the hellos.
func (n *Node) reportNoLeader(hellos []discovery.Hello, raftUptime time.Duration) {
	cluster := n.life.Cluster()
	serving := map[string]bool{n.ID(): n.role() != discovery.RoleOutOfService}
	for _, h := range hellos {
		if h.Cluster == cluster && h.Leader != "" && h.Leader != n.ID() && h.Term >= n.Term() {
			// A joiner may simply have to wait its turn, because the leader adds nodes one at a time.
			if raftUptime >= DefaultTimeout || n.Identity().State != logstore.Joining {
				n.problems.Set("leader", n.describeUnheardLeader(h.Leader))
			}
			return
		}
		serving[h.ID] = serving[h.ID] || h.Serves(cluster)
	}
	if n.Outside() {
		n.problems.Set("leader", "no leader: "+n.describeJoin()+", and needs its leader for that")
		return
	}
	_, last, _ := n.leaders.Get()
	q := NoQuorum{LastLeader: last}
	for _, id := range n.voters() {
		q.Voters++
		if serving[id] {
			q.Reachable++
		}
	}
	q.Reason = n.adviseAfterMove(&q)
	effect := "changes are refused until one is elected, but events and messages still flow"
	if view := n.state.View(); awaitsRaise(view) {
		effect = describeRaise(view)
	}
	n.problems.Set("leader", "no leader: "+q.detail()+"; "+effect)
}

// describeUnheardLeader explains that only other nodes hear from the leader.
func (n *Node) describeUnheardLeader(leader string) string {
	text := fmt.Sprintf("no leader here: other nodes report that %s leads, but node %s cannot follow it", leader, n.ID())
	if n.health.ReplicaFault() != nil { // the address is not the cause
		return text
	}
	return text + "; " + advice.CheckAddress(n.self.Address)
}

func (n *Node) describeJoin() string {
	return fmt.Sprintf("node %s is still joining cluster %s", n.ID(), n.life.Cluster())
}
