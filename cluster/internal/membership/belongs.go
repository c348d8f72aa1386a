package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
)

// belongsRequest asks the leader whether an incarnation of a node is still a member.
type belongsRequest struct {
	ID          string `json:"id"`
	Incarnation uint64 `json:"incarnation"`
	Forwarded   bool   `json:"forwarded,omitempty"`
}

// outlivedRequest is a belongsRequest to a later generation of the sender's cluster.
type outlivedRequest struct {
	Cluster     string `json:"group"`
	ID          string `json:"id"`
	Incarnation uint64 `json:"incarnation"`
}

type belongsReply struct {
	Member bool `json:"member"`
}

// ServeBelongs responds after confirming this node's leadership with a quorum, or forwards the request to the leader.
func (m *Member) ServeBelongs(ctx context.Context, _ string, r belongsRequest) (belongsReply, error) {
	running, l := m.Running()
	if running == nil {
		return belongsReply{}, rpc.ErrNotLeader
	}
	if !running.Leads() {
		leader := m.Leaders.ID()
		if r.Forwarded || leader == "" || leader == m.ID || leader == r.ID {
			return belongsReply{}, rpc.ErrNotLeader
		}
		r.Forwarded = true
		return rpc.Invoke[belongsReply](ctx, m.Call, leader, "cluster.belongs", r)
	}
	if err := running.ConfirmTerm(ctx, running.BarrierTerm(), m.Leaders); err != nil {
		return belongsReply{}, err
	}
	view := l.View()
	member, known := view.Member(r.ID)
	listed := raftnet.Applied(view).Has(r.ID) || running.Servers().Has(r.ID)
	return belongsReply{Member: listed && (!known || member.Incarnation <= r.Incarnation)}, nil
}

// ServeOutlived is ServeBelongs for a node of an earlier generation of this cluster.
func (m *Member) ServeOutlived(ctx context.Context, from string, r outlivedRequest) (belongsReply, error) {
	if ours := m.Life.Cluster(); !lifecycle.RecoveredFrom(r.Cluster, ours) {
		return belongsReply{}, rpc.Refuse(rpc.CodeOtherCluster, "this is cluster %s, not %s", ours, r.Cluster)
	}
	return m.ServeBelongs(ctx, from, belongsRequest{ID: r.ID, Incarnation: r.Incarnation})
}

// CheckRemoved asks other members whether this node is still one. If a leader denies it, CheckRemoved moves to the state
// Removed and calls stopRaft, because a removed node must never campaign.
func (m *Member) CheckRemoved(ctx context.Context, stopRaft func()) {
	if !m.Life.State().IsMember() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.PollTimeout)
	defer cancel()
	request := belongsRequest{ID: m.ID, Incarnation: m.Life.Incarnation()}
	// Nodes of the join list are in the address book once they have responded to a hello.
	denials := rpc.Parallel(m.Peers.SearchTargets(nil), func(address string) bool {
		reply, err := rpc.Invoke[belongsReply](ctx, m.CallAddress, address, "cluster.belongs", request)
		if err == nil {
			cancel() // one reply is enough
		}
		return err == nil && !reply.Member
	})
	if slices.Contains(denials, true) && m.Life.State() != lifecycle.Leaving {
		m.recordRemoval(stopRaft)
	}
}

// CheckRecovered treats this node as removed if the hellos show that its cluster was recovered without it. The old
// generation must not keep running beside the new one.
func (m *Member) CheckRecovered(ctx context.Context, hellos []discovery.Hello, stopRaft func()) {
	request := outlivedRequest{m.Life.Cluster(), m.ID, m.Life.Incarnation()}
	for _, h := range hellos {
		if !lifecycle.RecoveredFrom(request.Cluster, h.Cluster) {
			continue
		}
		reply, err := rpc.Invoke[belongsReply](ctx, m.CallAddress, h.Address, "cluster.outlived", request)
		if err != nil || reply.Member { // the new generation has no leader yet, or expects this node
			m.Problems.Set("recovered", fmt.Sprintf("the cluster was recovered, as the node at %s shows, and this node was "+
				"not: stop it; if it is one of the --members there, run the same floe recover on %s", h.Address, m.Dir))
			continue
		}
		m.Log.Warn("the cluster was recovered without this node", "seen at", h.Address, "group", h.Cluster)
		m.Problems.Set("recovered", "")
		m.recordRemoval(stopRaft)
		return
	}
}

func (m *Member) recordRemoval(stopRaft func()) {
	// A node that is still joining, or has just left, keeps its state.
	if err := m.Life.Remove(); err != nil && !errors.Is(err, lifecycle.ErrTransition) {
		m.Life.Fail(err)
		return
	}
	m.Log.Warn("this node was removed from its cluster", "cluster", m.Life.Cluster())
	stopRaft()
}
