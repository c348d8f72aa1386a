package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/cluster/internal/raftnet"
	"floe/cluster/wake"
	"floe/fsm"
)

// A node can answer clients while it cannot follow the leader: its disk is full,
// has failed or hangs, or the network between the two is broken. It then looks
// for a detour, a healthy peer that can. A detour proves that the fault is local.

// hangsAfter is how long a disk operation may take before clients are better
// served by another node.
const hangsAfter = 1500 * time.Millisecond

// detour is a healthy peer, the leader that it follows, and a read index.
type detour struct {
	Peer   string `json:"peer"`
	Leader string `json:"leader"`
	Index  uint64 `json:"index"`
}

// replicaFault says why the local replica cannot take changes, or nil if it can.
func (n *Node) replicaFault() error {
	if halt := n.state.Halted(); halt != nil {
		return halt
	}
	h := n.half.Load()
	if h == nil {
		return n.stopped()
	}
	if h.disk.Health.Stalled() >= min(hangsAfter, n.cfg.DiskStall) {
		return fmt.Errorf("a disk operation in %s hangs", n.cfg.DataDir)
	}
	return n.space.Room()
}

// Impaired returns a *[NoQuorum] if this node cannot follow the leader while
// another node can, and nil otherwise. It does not block.
func (n *Node) Impaired() error {
	if q := n.impairment(); q != nil {
		return q
	}
	return nil
}

// AwaitImpaired is [Node.Impaired], but after a fault of the local storage it
// gives the other nodes time to elect a leader.
func (n *Node) AwaitImpaired(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, min(8*n.cfg.Timing.Election, DefaultTimeout-answerMargin))
	defer cancel()
	for n.Impaired() == nil && n.replicaFault() != nil && n.mayDetour() && wake.After(ctx, retryPause) {
	}
	return n.Impaired()
}

func (n *Node) impairment() *NoQuorum {
	d := n.detour.Load()
	if d == nil {
		return nil
	}
	why := "cannot reach it"
	if err := n.replicaFault(); err != nil {
		why = "cannot follow it: " + err.Error()
	} else if n.LeaderID() != "" {
		return nil
	}
	return &NoQuorum{Leader: d.Leader, LastLeader: d.Leader, Reason: fmt.Sprintf("%s leads, but node %s %s; use another node", d.Leader, n.id, why)}
}

// mayDetour tells whether the cluster has voters that could offer a detour.
func (n *Node) mayDetour() bool {
	view := n.View()
	return view.Version >= fsm.Version4 && len(view.Servers) > 1
}

// watchDetour keeps n.detour current for as long as this node needs one.
func (n *Node) watchDetour(ctx context.Context) {
	var previous *detour
	pause := min(n.cfg.Timing.Election/2, 250*time.Millisecond)
	for wake.After(ctx, pause) {
		troubled, elected := n.troubled.Next(), n.leaders.Changed.Next()
		faulty := n.replicaFault() != nil
		cutOff := n.leaderUnreachable.Swap(false) || n.half.Load() != nil && n.LeaderID() == ""
		var found *detour
		if (faulty || cutOff) && n.mayDetour() {
			found = n.findDetour(ctx)
		}
		if found != nil && n.awaitedByCluster(found) {
			found = nil
		}
		// After an election a peer may know the leader a moment before this node
		// does, so a broken network has to be seen twice.
		if faulty || previous != nil {
			n.detour.Store(found)
		}
		previous = found
		if h := n.half.Load(); !faulty && !cutOff && h != nil && h.disk.Health.Stalled() == 0 {
			wake.On(ctx, troubled, elected)
		} else if view := n.View(); found == nil && raftnet.NeverVotes(view, n.id) {
			// Without quorum all non-voters ask, and must not crowd out the election.
			wake.After(ctx, pause*time.Duration(len(view.Servers)/10), elected)
		}
	}
}

// awaitedByCluster tells whether the local disk is slow but nothing has been
// committed without it. When shared storage stalls, no other node is better off.
func (n *Node) awaitedByCluster(d *detour) bool {
	h := n.half.Load()
	return h != nil && h.disk.Health.Stalled() >= hangsAfter/2 && !h.trans.Silent.Load() && d.Index <= h.raft.LastIndex()
}

// findDetour asks the other voters at once and returns the first offer, or nil.
func (n *Node) findDetour(ctx context.Context) (first *detour) {
	ctx, cancel := context.WithTimeout(ctx, 2*n.cfg.Timing.askTime())
	defer cancel()
	var asking sync.WaitGroup
	var once sync.Once
	for _, id := range except(n.voters(), n.id) {
		asking.Go(func() {
			if d, err := askNode[detour](ctx, n, id, "cluster.detour", struct{}{}); err == nil && d.Leader != n.id {
				once.Do(func() { first = &d; cancel() })
			}
		})
	}
	asking.Wait()
	return first
}

// offerDetour answers if this node is healthy and its leader has a majority.
func (n *Node) offerDetour(ctx context.Context, _ string, _ struct{}) (detour, error) {
	leader := n.LeaderID()
	if leader == "" || n.replicaFault() != nil {
		return detour{}, errNotLeader
	}
	index, err := n.readIndexAt(ctx, leader)
	return detour{Peer: n.id, Leader: leader, Index: index}, err
}

// detourAfter returns the detour to take after a call to the leader ended with
// err, or nil. A node may hear its leader and yet be unable to connect to it.
func (n *Node) detourAfter(err error) *detour {
	if !notSent(err) {
		return nil
	}
	n.leaderUnreachable.Store(true)
	n.troubled.Fire()
	return n.detour.Load()
}

// relay passes another node's command to the leader, once.
func (n *Node) relay(ctx context.Context, _ string, data []byte) ([]byte, error) {
	leader := n.LeaderID()
	if leader == "" {
		return nil, errNotLeader
	}
	ctx, cancel := n.leaders.During(ctx, leader)
	defer cancel()
	reply, err := n.Call(ctx, leader, "cluster.propose", data)
	if notSent(err) {
		return nil, errNotLeader
	}
	return reply, err
}

// graphChange tells whether op changes only topics, links or subscriptions. An
// impaired node can acknowledge these: their answers need no local replica.
func graphChange(op fsm.Op) bool {
	switch op := op.(type) {
	case fsm.CreateTopic, fsm.DestroyTopic, fsm.Link, fsm.Unlink, fsm.Subscribe, fsm.Unsubscribe:
		return true
	case fsm.Batch:
		return !slices.ContainsFunc(op.Ops, func(part fsm.Op) bool { return !graphChange(part) })
	}
	return false
}

// awaitReplica waits until the local replica has applied index. It gives up with
// the error of Impaired once there is one.
func (n *Node) awaitReplica(ctx context.Context, index uint64) (*fsm.View, error) {
	for {
		changed := n.Changed()
		if view := n.View(); view.Index >= index {
			return view, nil
		}
		if err := n.Impaired(); err != nil {
			return nil, err
		}
		if halt := n.state.Halted(); halt != nil {
			return nil, halt
		}
		if !wake.After(ctx, lookSoon, changed) {
			return nil, ctx.Err()
		}
	}
}
