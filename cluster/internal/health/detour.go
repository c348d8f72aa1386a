package health

import (
	"context"
	"fmt"
	"sync"
	"time"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
)

// Detour is a healthy peer that relays this node's requests to the leader when this node cannot reach or follow the
// leader itself. If a detour exists, the cluster has a quorum and the fault is at this node.
type Detour struct {
	Peer   string `json:"peer"`
	Leader string `json:"leader"`
	Index  uint64 `json:"index"` // a read index that the peer obtained from the leader
	// Withdrawn is the index of the latest withdrawal of access that the peer has applied.
	Withdrawn uint64 `json:"withdrawn,omitempty"`
}

// Detour returns the current detour, or nil if this node needs none or has found none.
func (m *Monitor) Detour() *Detour { return m.detour.Load() }

// DetourAfter returns the detour to use after a call to the leader has failed with err, or nil if there is none. A node
// may receive the leader's heartbeats and yet be unable to open a connection to the leader.
func (m *Monitor) DetourAfter(err error) *Detour {
	if !rpc.NotSent(err) {
		return nil
	}
	m.leaderUnreachable.Store(true)
	m.Suspect.Fire()
	return m.Detour()
}

// MayDetour reports whether the cluster has other nodes that could offer a detour.
func (m *Monitor) MayDetour() bool { return len(m.State.View().Servers) > 1 }

// Impairment returns the leader and a human-readable reason if this node cannot follow a leader that another node can
// follow. Otherwise both are "".
func (m *Monitor) Impairment() (leader, reason string) {
	d := m.Detour()
	if d == nil {
		return "", ""
	}
	why := "cannot reach it, or be reached: " + advice.CheckAddress(m.Address)
	if err := m.ReplicaFault(); err != nil {
		why = "cannot follow it: " + err.Error()
	} else if m.Leaders.ID() != "" {
		return "", ""
	}
	return d.Leader, fmt.Sprintf("%s leads, but node %s %s; use another node", d.Leader, m.ID, why)
}

// WatchDetour keeps the detour up to date while this node needs one, until ctx is done.
func (m *Monitor) WatchDetour(ctx context.Context) {
	var previous *Detour
	interval := min(m.Election/2, 250*time.Millisecond)
	for wake.After(ctx, interval) {
		suspect, elected := m.Suspect.Next(), m.Leaders.Changed.Next()
		faulty, unreachable := m.ReplicaFault() != nil, m.leaderUnreachable.Swap(false)
		cutOff := unreachable || m.Raft() != nil && m.Leaders.ID() == ""
		var found *Detour
		if (faulty || cutOff) && m.MayDetour() {
			cluster := m.Life.Cluster()
			found = m.findDetour(ctx)
			if found != nil { // a node whose Raft has stopped sends no hellos
				m.LearnWithdrawal(cluster, found.Withdrawn)
			}
		}
		if found != nil && m.clusterWaitsForDisk(found) {
			found = nil
		}
		// Just after an election, a peer may learn of the leader slightly before this node does. So unless the local
		// replica is faulty, a detour is used only after two rounds in a row have found one.
		if faulty || previous != nil {
			old := m.detour.Swap(found)
			if (old == nil) != (found == nil) {
				m.Life.ConditionChanged()
			}
		}
		previous = found
		if !faulty && !cutOff && m.Raft() != nil && m.Disk.Stalled() == 0 {
			wake.On(ctx, suspect, elected)
		} else if view := m.State.View(); found == nil && raftnet.NeverVotes(view, m.ID) {
			// Without a quorum, all non-voters look for a detour at once. Slow them down so that the voters can elect a
			// leader.
			wake.After(ctx, interval*time.Duration(len(view.Servers)/10), elected)
		}
	}
}

// clusterWaitsForDisk reports whether the local disk is slow, but the cluster has committed nothing that this node
// lacks. That happens when storage shared by all nodes stalls, and a detour would then not help.
func (m *Monitor) clusterWaitsForDisk(d *Detour) bool {
	r := m.Raft()
	return r != nil && m.Disk.Stalled() >= hangThreshold/2 && !r.Gate.Isolated.Load() && d.Index <= r.LastIndex()
}

// findDetour calls the other voters concurrently and returns the first offer, or nil.
func (m *Monitor) findDetour(ctx context.Context) (first *Detour) {
	ctx, cancel := context.WithTimeout(ctx, 2*m.PollTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var once sync.Once
	for _, id := range m.servers().Without(m.ID).Voters() {
		wg.Go(func() {
			if d, err := m.RequestDetour(ctx, id); err == nil && d.Leader != m.ID {
				once.Do(func() { first = &d; cancel() })
			}
		})
	}
	wg.Wait()
	return first
}

// RequestDetour requests a detour, and with it a fresh read index, from a peer.
func (m *Monitor) RequestDetour(ctx context.Context, peer string) (Detour, error) {
	return rpc.Invoke[Detour](ctx, m.Call, peer, "cluster.detour", struct{}{})
}

// ServeRelay forwards another node's command to the leader, without retrying.
func (m *Monitor) ServeRelay(ctx context.Context, _ string, command []byte) ([]byte, error) {
	leader := m.Leaders.ID()
	if leader == "" {
		return nil, rpc.ErrNotLeader
	}
	ctx, cancel := m.Leaders.During(ctx, leader)
	defer cancel()
	reply, err := m.Call(ctx, leader, "cluster.propose", command)
	if rpc.NotSent(err) {
		return nil, rpc.ErrNotLeader
	}
	return reply, err
}
