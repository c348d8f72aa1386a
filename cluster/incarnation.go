package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
	"floe/cluster/logstore"
	"floe/fsm"
)

// fenceVersion is the cluster version from which Raft's configuration names incarnations. Older releases refuse a
// connection whose label has one. See "Incarnations" in DESIGN.md.
const fenceVersion = 5

// raftAddress returns the address of this incarnation in Raft's configuration.
func (n *Node) raftAddress() raft.ServerAddress {
	return raftnet.MemberAddress(n.id, incarnationOf(n.Identity()))
}

// addressFor returns the address to give a member in Raft's configuration.
func addressFor(view *fsm.View, m fsm.Member) raft.ServerAddress {
	if view.Version < fenceVersion {
		return raftnet.MemberAddress(m.ID, 0)
	}
	return raftnet.MemberAddress(m.ID, m.Incarnation)
}

// fenceVoters adds the incarnation to each voter's address that lacks it: after an upgrade, and for the first node of
// a new or recovered cluster once it has company. It reports whether any is left.
func (h *half) fenceVoters(ctx context.Context, view *fsm.View) (left bool) {
	select {
	case h.voting <- struct{}{}:
		defer func() { <-h.voting }()
	default:
		return true // the membership is changing
	}
	servers := h.servers()
	if view.Version < fenceVersion || len(servers) == 1 {
		return false
	}
	for _, s := range servers {
		if _, incarnation := raftnet.ParseMemberAddress(s.Address); s.Suffrage != raft.Voter || incarnation != 0 {
			continue
		}
		member, known := h.n.View().Member(string(s.ID))
		if !known {
			left = true
			continue
		}
		err := h.change(ctx, func(timeout time.Duration) raft.IndexFuture {
			return h.raft.AddVoter(s.ID, addressFor(view, member), 0, timeout)
		})
		if err != nil {
			return true
		}
		h.n.log.Debug("incarnation recorded in the Raft configuration", "node", s.ID, "incarnation", member.Incarnation)
	}
	return left
}

// newestIncarnation returns the newest incarnation of a node that the cluster is known to have admitted, or 0. A
// leader admits one only after the removal of its predecessor is committed, so all older ones are permanently out.
func (n *Node) newestIncarnation(id string) uint64 {
	member, _ := n.View().Member(id)
	var configured uint64
	if h := n.half.Load(); h != nil {
		address, _ := h.trans.Member(raft.ServerID(id))
		_, configured = raftnet.ParseMemberAddress(address)
	}
	return max(member.Incarnation, configured)
}

// checkReplaced ends this process if a hello shows that the cluster has admitted a newer incarnation of its id. A node
// that has left or was removed goes on idling, unless it is trying to rejoin.
func (n *Node) checkReplaced(from nodeInfo) {
	id := n.Identity()
	active := id.State == logstore.Member || id.State == logstore.Joining || id.State != logstore.New && n.mayRejoin.Load()
	if !active || from.Cluster != id.ClusterID || from.Admitted <= incarnationOf(id) {
		return
	}
	n.end(fmt.Errorf("node %q, data directory %s: was replaced: this is incarnation %d, and node %s knows that the cluster has since admitted "+
		"incarnation %d under that id; start the node with its newer data directory, or if that is lost, run `floe remove %[1]s` "+
		"on another node and join again",
		n.id, n.cfg.DataDir, incarnationOf(id), from.ID, from.Admitted))
}
