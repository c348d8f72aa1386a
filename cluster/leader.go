package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/membership"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

// maxDutyDelay is the longest time before the leader returns to work that is left.
const maxDutyDelay = 250 * time.Millisecond

// lead runs the leader's periodic duties whenever this node leads.
func (ri *raftInstance) lead(ctx context.Context) {
	n := ri.n
	var maintained time.Time
	defer n.problems.Set("promotion", "")
	for ctx.Err() == nil {
		changed, role := n.Changed(), ri.raft.RoleChanged.Next()
		if ri.raft.State() != raft.Leader {
			n.problems.Set("promotion", "")
			wake.On(ctx, role)
			continue
		}
		if first := ri.raft.ApplyBarrier(ctx); first {
			n.log.Info("leading", "term", ri.raft.BarrierTerm())
			n.life.Changed.Fire()
		}
		var retry <-chan time.Time
		if more := !ri.raft.Leads() || ri.runDuties(ctx, &maintained); more {
			retry = time.After(min(n.cfg.Timing.Election, maxDutyDelay))
		}
		select {
		case <-changed:
			wake.After(ctx, debounce)
		case <-role:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// runDuties does one round of the leader's work, and reports whether some is left. maintained is when it last checked the
// membership.
func (ri *raftInstance) runDuties(ctx context.Context, maintained *time.Time) (more bool) {
	n, view := ri.n, ri.n.state.View()
	if view.ClusterID == "" {
		_, err := n.Propose(ctx, n.joiner.InitCommand(), "node "+n.ID())
		if err != nil && !errors.Is(err, fsm.ErrInitialised) && ctx.Err() == nil {
			n.log.Warn("cluster not initialized yet", "error", err)
		}
		return true
	}
	// A leader can send commit hints only for an entry of its term.
	if last := ri.replica.Latest.Load(); last != nil && last.Term < ri.raft.BarrierTerm() && len(ri.raft.Servers()) > 1 {
		_, err := n.Propose(ctx, fsm.Barrier{}, "node "+n.ID())
		more = err != nil
	}
	if time.Since(*maintained) < n.cfg.Timing.Election/4 {
		return true
	}
	*maintained = time.Now()
	return ri.leader.Maintain(ctx, view) || more
}

// sendHints sends commit hints, which tell followers about new commits at once, whenever this node is the leader. See
// "Visibility of a change" in DESIGN.md.
func (ri *raftInstance) sendHints(ctx context.Context) {
	for ctx.Err() == nil {
		changed := ri.raft.RoleChanged.Next()
		if term := ri.raft.CurrentTerm(); ri.raft.Gate.LeadsIn(term) {
			ri.sendHintsInTerm(ctx, term)
		}
		wake.On(ctx, changed)
	}
}

func (ri *raftInstance) sendHintsInTerm(ctx context.Context, term uint64) {
	n, gate, election := ri.n, ri.raft.Gate, ri.n.cfg.Timing.Election
	patience := raftnet.Patience(election)
	n.peers.Pace.Record(election, 0) // a leader follows its own timing
	v := raftnet.NewVisibility(term, patience)
	defer v.End()
	trackFollowers := func(since time.Time) {
		for _, f := range v.Track(ri.raft.Servers().Without(n.ID()).IDs(), since) {
			ri.raft.Go(func() { gate.HintFollower(v, f) })
		}
	}
	// Treat the followers as silent since this node last heard from the previous leader. If that leader is dead,
	// changes then do not wait the full patience for it. Every node still gets half an election timeout to respond.
	servers := n.state.View().Servers
	trackFollowers(later(gate.Progress.LastHeard(), time.Now().Add(election/2-patience)))
	gate.Visibility.Store(v)
	timer := time.NewTimer(patience)
	defer timer.Stop()
	var reported time.Time
	for changed := ri.raft.RoleChanged.Next(); gate.LeadsIn(term); {
		if time.Since(reported) >= patience {
			for id := range v.Slow(time.Now()) {
				reported = time.Now()
				ri.raft.Go(func() { n.peers.Poll(ctx, id) }) // the hello tells the follower that it is slow
			}
		}
		last := ri.replica.Latest.Load()
		if now := n.state.View().Servers; !slices.Equal(now, servers) {
			servers = now
			trackFollowers(time.Now())
		}
		if last != nil && last.Term == term {
			v.Committed(last.Index, time.Now())
		}
		timer.Reset(v.Advance(time.Now()))
		select {
		case <-ri.replica.Advanced:
		case <-v.Wake:
		case <-timer.C:
		case <-changed:
			changed = ri.raft.RoleChanged.Next()
		case <-ctx.Done():
			return
		}
	}
}

// servePropose applies the commands that another node forwarded.
func (n *Node) servePropose(ctx context.Context, _ string, data []byte) ([]byte, error) {
	commands, err := decodeConvoy(data)
	if err != nil {
		return nil, rpc.Refuse(rpc.CodeInvalid, "%v", err)
	}
	results, err := n.applyAsLeader(ctx, commands)
	if err != nil {
		return nil, err
	}
	return encodeResults(results)
}

// applyAsLeader submits commands to this node's Raft and waits for their results. After an error with rpc.CodeUnknown
// any of them may still take effect. After any other error, none is in the log.
func (n *Node) applyAsLeader(ctx context.Context, c convoy) ([]fsm.Result, error) {
	op := c[0].op // a convoy of several has only changes of clients
	r := n.raft()
	if r == nil || r.State() != raft.Leader {
		return nil, rpc.ErrNotLeader
	}
	followers := r.Gate.Visibility.Load()
	if fromClient(op) && (followers == nil || !r.Gate.LeadsIn(followers.Term)) {
		return nil, rpc.ErrNotLeader // just elected, or isolated
	}
	if _, first := op.(fsm.Init); !first && n.state.View().ClusterID == "" {
		return nil, rpc.ErrNotLeader // the cluster is not initialized yet
	}
	if halt := n.state.Halted(); halt != nil {
		return nil, rpc.Refuse(rpc.CodeNotLeader, "node %s leads, but %v", n.ID(), halt)
	}
	if err := membership.CheckBootstrapped(n.state.View()); err != nil && fromClient(op) {
		return nil, rpc.Refuse(rpc.CodeNotLeader, "%v", err)
	}
	if err := n.health.Space.Admit(c.size()); err != nil {
		return nil, rpc.Refuse(CodeNoSpace, "node %s: %v", n.ID(), err)
	}
	if err := checkQuorumHasSpace(r); err != nil {
		return nil, err
	}
	if err := c.try(n.state.View()); err != nil {
		return nil, rpc.Refuse(rpc.CodeInvalid, "refused: it would halt every node: %v", err)
	}
	commands := make([][]byte, len(c))
	for i, e := range c {
		commands[i] = e.data
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(DefaultTimeout)
	}
	applied, err := r.ApplyAll(ctx, commands, deadline)
	if raftnet.NotAppended(err) {
		return nil, rpc.ErrNotLeader
	}
	if err != nil {
		return nil, rpc.Refuse(rpc.CodeUnknown, "%v", err)
	}
	results := make([]fsm.Result, len(c))
	for i, future := range applied {
		switch response := future.Response().(type) {
		case fsm.Result:
			results[i] = response
		case *fsm.Halt:
			return nil, rpc.Refuse(rpc.CodeUnknown, "%v", response)
		default:
			return nil, rpc.Refuse(rpc.CodeUnknown, "no result from the state machine")
		}
	}
	// Wait for the followers for only half of the remaining time. An unresponsive follower would otherwise make the
	// caller time out, and report an unknown outcome for a committed change.
	last := len(c) - 1
	if fromClient(op) && !followers.Await(ctx, applied[last].Index(), time.Until(deadline)/2) {
		at := fmt.Sprintf("at index %d", results[last].Index)
		if last > 0 {
			at = fmt.Sprintf("at or before index %d", applied[last].Index())
		}
		return nil, rpc.Refuse(rpc.CodeUnknown, "it was committed %s, but not all nodes confirmed it", at)
	}
	return results, nil
}

// checkQuorumHasSpace refuses a change if so many followers have full disks that it could not be committed.
func checkQuorumHasSpace(r *raftnet.Raft) error {
	voters, full, example := r.Servers().Voters(), 0, ""
	for _, id := range voters {
		if cause := r.Gate.NoSpaceCause(id); cause != "" {
			full++
			example = fmt.Sprintf("node %s: %s", id, cause)
		}
	}
	if 2*(len(voters)-full) <= len(voters) {
		return rpc.Refuse(CodeNoSpace, "%d of %d voters have no disk space for changes; %s", full, len(voters), example)
	}
	return nil
}
