package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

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
		changed := n.leaders.changed.next()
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
		if !waitFor(ctx, changed, retryPause) {
			return nil, n.outOfTime(ctx, err)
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
	ctx, cancel := n.leaders.during(ctx, leader)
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
// up with it and is not draining, else the reason why not, in words.
func (n *Node) Ready() error {
	if n.Draining() {
		return errors.New("draining")
	}
	return n.following()
}

// following is Ready without regard to draining.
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
		if err := h.progress.lag(time.Now(), h.raft.AppliedIndex()); err != nil {
			return fmt.Errorf("catching up with leader %s: %w", leader, err)
		}
	}
	return n.bootstrapping()
}

// catchUp notes when the node has been as far as a leader since it started.
func (h *half) catchUp(ctx context.Context) {
	for ctx.Err() == nil {
		changed, poked := h.n.leaders.changed.next(), h.n.poke.next()
		if h.n.LeaderID() != "" && h.n.Identity().State == "member" {
			if _, err := h.n.Read(ctx); err == nil {
				h.n.mayRejoin.Store(false)
				h.caughtUp.Store(true)
				h.n.isCurrent()
				h.n.poke.fire()
				h.compactLong(ctx)
				return
			}
		}
		select {
		case <-changed:
		case <-poked:
		case <-time.After(lookLater):
		case <-ctx.Done():
		}
	}
}
