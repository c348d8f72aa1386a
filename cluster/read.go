package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
	"floe/fsm"
)

// Read returns a View that has every change acknowledged, on any node, before
// the call. It asks the leader how far that is and waits for the local copy.
// Errors: *[NoQuorum], or ctx's. Without a deadline ctx gets DefaultTimeout.
func (n *Node) Read(ctx context.Context) (*fsm.View, error) {
	whole, cancel := withTimeout(ctx)
	defer cancel()
	ctx, cancelAsk := n.leaveTimeToAsk(whole)
	defer cancelAsk()
	asked := time.Now()
	for {
		changed := n.leaders.Changed.Next()
		leader, err := n.awaitLeader(ctx, asked)
		if err != nil {
			return nil, err
		}
		index, err := n.readIndexAt(ctx, leader)
		if d := n.detourAfter(err); d != nil {
			var fresh detour
			fresh, err = askNode[detour](ctx, n, d.Peer, "cluster.detour", struct{}{})
			index = fresh.Index
		}
		if err == nil {
			return n.awaitIndex(whole, index)
		}
		if !wake.After(ctx, retryPause, changed) {
			return nil, n.outOfTime(ctx, leader, err)
		}
	}
}

// awaitIndex waits until this node's own copy is that far.
func (n *Node) awaitIndex(ctx context.Context, index uint64) (*fsm.View, error) {
	v, err := n.awaitReplica(ctx, index)
	if err == nil {
		return v, nil
	}
	if room, elsewhere := n.noRoom(); room != nil {
		return nil, &Refused{Code: CodeNoSpace, Text: fmt.Sprintf("node %s has no changes since index %d: %v", n.id, n.View().Index, room), Elsewhere: elsewhere}
	}
	return nil, err
}

func (n *Node) readIndexAt(ctx context.Context, leader string) (uint64, error) {
	if leader == n.id {
		return n.readIndexHere(ctx)
	}
	ctx, cancel := n.leaders.During(ctx, leader)
	defer cancel()
	reply, err := n.Call(ctx, leader, "cluster.read", nil)
	if err != nil {
		return 0, err
	}
	if len(reply) != 8 {
		return 0, fmt.Errorf("read index of %d bytes", len(reply))
	}
	return binary.BigEndian.Uint64(reply), nil
}

// readIndex answers a node that reads.
func (n *Node) readIndex(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	index, err := n.readIndexHere(ctx)
	return binary.BigEndian.AppendUint64(nil, index), err
}

func (n *Node) readIndexHere(ctx context.Context) (uint64, error) {
	h := n.half.Load()
	if h == nil || !h.leads() {
		return 0, errNotLeader
	}
	return h.readIndex(ctx)
}

// Ready returns nil while this node is a member that has a leader, has caught
// up with it, is not slow and is not draining, else the reason why not, in words.
func (n *Node) Ready() error {
	if n.Draining() {
		return errors.New("draining")
	}
	return cmp.Or(n.following(), n.pace.slow())
}

// following is Ready without regard to draining and speed.
func (n *Node) following() error {
	h := n.half.Load()
	if h == nil {
		return n.errOutOfService()
	}
	if halt := n.state.Halted(); halt != nil {
		return halt
	}
	switch leader := n.LeaderID(); {
	case n.Identity().State != "member":
		return errors.New("not a member yet")
	case leader == "":
		if q := n.impairment(); q != nil {
			return errors.New("no leader here: " + q.Reason)
		}
		return errors.New("no leader")
	case !h.caughtUp.Load():
		return fmt.Errorf("catching up with leader %s", leader)
	case h.raft.State() != raft.Leader:
		if err := h.trans.Progress.Lag(time.Now(), h.raft.AppliedIndex()); err != nil {
			return fmt.Errorf("catching up with leader %s: %w", leader, err)
		}
	}
	return n.bootstrapping()
}

// catchUp notes when the node has been as far as a leader since it started.
func (h *half) catchUp(ctx context.Context) {
	for ctx.Err() == nil {
		changed, poked := h.n.leaders.Changed.Next(), h.n.poke.Next()
		if h.n.LeaderID() != "" && h.n.Identity().State == "member" {
			if _, err := h.n.Read(ctx); err == nil {
				h.n.mayRejoin.Store(false)
				h.caughtUp.Store(true)
				h.n.isCurrent()
				h.n.poke.Fire()
				h.compactLong(ctx)
				return
			}
		}
		wake.After(ctx, lookLater, changed, poked)
	}
}

// readIndex returns an index that covers every change that any node had applied
// before the call. That is the commit index, because a follower can apply an
// entry before the leader does.
func (h *half) readIndex(ctx context.Context) (uint64, error) {
	term := h.ready.Load()
	index := h.raft.CommitIndex()
	if index <= h.settled.Load() { // Raft's barrier, which the state never sees
		index = h.n.View().Index
	}
	if halt := h.n.state.Halted(); halt != nil {
		return 0, refused(codeNotLeader, "node %s leads, but %v", h.n.id, halt)
	}
	return index, h.confirmTerm(ctx, term)
}

// confirmTerm waits until a majority of the voters has accepted requests that
// this node sent, as the leader of term, after the call began.
func (h *half) confirmTerm(ctx context.Context, term uint64) error {
	ticket, idle := h.trans.Reads.Draw(h.voters(), h.n.id)
	for _, id := range idle {
		h.spawn(func() { h.askVoter(id) })
	}
	for {
		answered, changed := h.trans.Reads.Answered.Next(), h.n.leaders.Changed.Next()
		confirmed := h.trans.Reads.Majority(h.voters(), h.n.id, term, ticket)
		if !h.trans.LeadsIn(term) {
			return errNotLeader
		}
		if confirmed {
			return nil
		}
		select {
		case <-answered:
		case <-changed:
		case <-h.gone:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// askVoter sends heartbeats to a voter, one at a time, while new reads arrive.
// It leaves retries and unreachable voters to Raft, whose requests count too.
func (h *half) askVoter(id string) {
	for {
		ticket, term := h.trans.Reads.Newest(), h.ready.Load()
		if !h.trans.Lost(id) && h.trans.LeadsIn(term) {
			_ = h.trans.SendHeartbeat(id, term) // the gate records the outcome
		}
		if !h.trans.Reads.AskAgain(id, ticket) {
			return
		}
	}
}
