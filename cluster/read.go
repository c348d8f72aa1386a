package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/cluster/internal/health"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

// Read returns a View that has every change that any node acknowledged before the call. It gets a read index from the
// leader and waits for the local replica. If ctx has no deadline, DefaultTimeout applies.
//
// Errors: *[NoQuorum], *[Refused] with [CodeNoSpace], or ctx.Err().
func (n *Node) Read(ctx context.Context) (*fsm.View, error) {
	ctx, cancel := rpc.WithTimeout(ctx)
	defer cancel()
	index, err := n.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	view, err := n.awaitApplied(ctx, index)
	if err == nil {
		return view, nil
	}
	if elsewhere, full := n.health.CheckSpace(); full != nil {
		text := fmt.Sprintf("node %s has no changes since index %d: %v", n.ID(), n.state.View().Index, full)
		return nil, &Refused{Code: CodeNoSpace, Text: text, Elsewhere: elsewhere}
	}
	return nil, err
}

// readIndex gets a read index from the leader, and retries across elections.
func (n *Node) readIndex(ctx context.Context) (uint64, error) {
	ctx = fsm.WithAuthority(ctx, 0) // an outdated node needs the index to catch up
	ctx, cancel := reservePollTime(ctx, n.self.PollTimeout)
	defer cancel()
	for start := time.Now(); ; {
		changed := n.leaders.Changed.Next()
		leader, err := n.awaitLeader(ctx, start)
		if err != nil {
			return 0, err
		}
		index, err := n.readIndexAt(ctx, leader)
		if d := n.health.DetourAfter(err); d != nil {
			var fresh health.Detour
			fresh, err = n.health.RequestDetour(ctx, d.Peer)
			index = fresh.Index
		}
		if err == nil {
			return index, nil
		}
		if !wake.After(ctx, rpc.RetryInterval, changed) {
			return 0, n.timeoutError(ctx, leader, err)
		}
	}
}

// readIndexAt makes one attempt to get a read index from leader, which may be this node.
func (n *Node) readIndexAt(ctx context.Context, leader string) (uint64, error) {
	if leader == n.ID() {
		if r := n.raft(); r != nil && r.Leads() {
			return r.ReadIndex(ctx, n.leaders)
		}
		return 0, rpc.ErrNotLeader
	}
	ctx, cancel := n.leaders.During(ctx, leader)
	defer cancel()
	reply, err := n.rpc.Call(ctx, leader, "cluster.read", nil)
	if err != nil {
		return 0, err
	}
	if len(reply) != 8 {
		return 0, fmt.Errorf("read index reply has %d bytes, want 8", len(reply))
	}
	return binary.BigEndian.Uint64(reply), nil
}

func (n *Node) serveRead(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	index, err := n.readIndexAt(ctx, n.ID())
	return binary.BigEndian.AppendUint64(nil, index), err
}

// serveDetour offers this node as a detour if it is healthy and its leader has a quorum.
func (n *Node) serveDetour(ctx context.Context, _ string, _ struct{}) (health.Detour, error) {
	leader := n.LeaderID()
	if leader == "" || n.health.ReplicaFault() != nil {
		return health.Detour{}, rpc.ErrNotLeader
	}
	index, err := n.readIndexAt(ctx, leader)
	return health.Detour{Peer: n.ID(), Leader: leader, Index: index, Withdrawn: n.state.View().Access.Withdrawn}, err
}

// awaitApplied waits until the local replica has applied index, and has a cluster version that this node serves. It gives
// up if the node is impaired, has halted, or is no longer a member.
func (n *Node) awaitApplied(ctx context.Context, index uint64) (*fsm.View, error) {
	for {
		changed := n.Changed()
		if served := n.served.Load(); !served.joining && served.view.Index >= index && isServed(served.view) {
			return served.view, nil
		}
		if err := n.Impaired(); err != nil {
			return nil, err
		}
		if n.life.State().Idle() {
			return nil, n.noQuorum(ctx)
		}
		if halt := n.state.Halted(); halt != nil {
			return nil, halt
		}
		if !wake.After(ctx, 50*time.Millisecond, changed) {
			return nil, cmp.Or(n.checkRaised(), ctx.Err())
		}
	}
}

// AwaitCurrent waits until this node has caught up with a leader since it started. Until then its replica may lack
// changes that were acknowledged just before it stopped, because the stored commit index lags. An event that is routed
// by such a replica would miss the latest subscribers.
//
// It gives up with an error after five election timeouts without a leader, or after 30 s with one. On a node that has
// no state at all, it waits until ctx is done, because that node would tell clients that no topic exists. It does the same
// while its state is older than [fsm.OldestServed].
func (n *Node) AwaitCurrent(ctx context.Context) error {
	const catchUpLimit = 30 * time.Second
	errNoLeader := errors.New("no leader is known")
	leaderless, lagging := time.Tick(5*n.cfg.Timing.Election), time.Tick(catchUpLimit)
	for {
		select {
		case <-n.current:
			return nil
		case <-leaderless:
			if n.LeaderID() == "" && isServed(n.View()) {
				return errNoLeader
			}
		case <-lagging:
			if !isServed(n.View()) {
				continue
			}
			if leader := n.LeaderID(); leader != "" {
				return fmt.Errorf("not caught up with leader %s after %v", leader, catchUpLimit)
			}
			return errNoLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// AwaitCurrentWhilePeersRun is like [Node.AwaitCurrent], but goes on waiting while the other voters seem to run, for at
// most a minute. They may take that long to resolve this node's name to a new address.
func (n *Node) AwaitCurrentWhilePeersRun(ctx context.Context) error {
	limit, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := n.AwaitCurrent(ctx)
	ranBefore := false // peers that have only just admitted this node get one more round to elect a leader
	for err != nil && limit.Err() == nil && !n.life.State().Idle() {
		run := n.peersRun(limit)
		if !run && !ranBefore {
			break
		}
		ranBefore = run
		if n.AwaitCurrent(limit) == nil {
			return nil
		}
	}
	return err
}

// peersRun reports whether a voter names a leader, or closes the connection without a response.
func (n *Node) peersRun(ctx context.Context) bool {
	voters := n.voters()
	hellos, failed := rpc.Gather(ctx, n.peers.PollTimeout, voters, n.peers.HelloTo)
	return slices.ContainsFunc(voters, func(id string) bool { return hellos[id].Leader != "" || rpc.HungUp(failed[id]) })
}
