package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
	"floe/fsm"
)

// Join makes this node join the cluster of the node at a peer address, and returns once it is a member that has caught
// up. The from parameter names the requester in that cluster's history.
//
// This node must be in no cluster, have an incomplete join, or be the only node of a cluster that no client has changed.
// Otherwise Join returns a *[Refused]. If no node responds at the address, it returns an *[Unreachable]. This node's old
// data is deleted only after the other cluster has accepted it.
//
// A member whose cluster has not recorded its new address yet may also join that cluster, which reconnects them.
func (n *Node) Join(ctx context.Context, address, from string) error {
	if err := CheckAddress(address); err != nil {
		return err
	}
	n.awaitFirstStart(ctx)
	address = n.peers.ResolveMember(ctx, address)
	if err := n.beginJoin(ctx, address, from); err != nil {
		return err
	}
	for {
		changed, self, elected := n.Changed(), n.life.Changed.Next(), n.leaders.Changed.Next()
		err := n.checkFollowing()
		if err == nil {
			return nil
		}
		if !wake.On(ctx, changed, self, elected) {
			reason := cmp.Or(strings.Join(n.recordedFindings().Problems(), "; "), err.Error())
			return fmt.Errorf("accepted, but not caught up yet (%s); the node keeps trying: %w", reason, ctx.Err())
		}
	}
}

// beginJoin returns once the cluster at address has accepted this node.
func (n *Node) beginJoin(ctx context.Context, address, from string) error {
	state := n.life.State()
	if state.RunsRaft() {
		moved := n.hasMoved() // the hello may lead to an update of the record
		other, err := n.peers.HelloAt(ctx, address, n.self.PollTimeout+time.Second)
		if err != nil {
			return joinError(address, err)
		}
		if state == lifecycle.Joining && other.Cluster == n.life.Cluster() {
			// The leader may have added this incarnation, and would then refuse a new one as a duplicate.
			n.joiner.Resume(address, from)
			return nil
		}
		if moved && other.Cluster == n.life.Cluster() && other.ID != n.ID() {
			return nil // the hello has told the other node where this one is
		}
		if err := n.checkMayJoin(state, address, other); err != nil {
			return err
		}
	}
	if view := n.state.View(); state.IsMember() && view.FromBackup != "" {
		n.joiner.Bring(view.KeptAccess())
	}
	accepted, err := n.joiner.Apply(ctx, address, from)
	if err != nil {
		return joinError(address, err)
	}
	if state == lifecycle.Joining {
		if err := n.life.Abandon(); err != nil {
			return fmt.Errorf("give up the earlier join, which may have completed meanwhile: %w", err)
		}
	}
	if ri := n.instance.Load(); ri != nil {
		if err := n.life.Detach(); err != nil {
			return err
		}
		ri.requestStop()
	}
	return n.joiner.Enter(ctx, accepted)
}

// hasMoved reports whether this node's peer address differs from the one in its member record.
func (n *Node) hasMoved() bool {
	record, known := n.state.View().Member(n.ID())
	return known && record.Address("peer") != n.self.Address
}

// checkMayJoin refuses to join the cluster of the node at address if this node, which runs Raft, would lose data.
func (n *Node) checkMayJoin(state lifecycle.State, address string, other discovery.Hello) error {
	cluster, view := n.life.Cluster(), n.state.View()
	// A member that replays its log passes through the state in which its cluster had one node.
	alone := len(view.Servers) == 1 && !n.predatesJoin(view)
	switch {
	case state == lifecycle.Joining:
		return nil
	case other.Cluster == cluster:
		return refused(CodeAlready, "node %s is a member of cluster %s already", n.ID(), cluster)
	case state.IsMember() && alone && view.Replaceable(other.Backup):
		return nil
	}

	self, _ := view.Member(n.ID())
	reverse := fmt.Sprintf("To add that node to this cluster, run `floe join %s --addr ADDRESS` with that node's HTTP address",
		shellescape.Quote(cmp.Or(self.Address("peer"), "MEMBER")))
	if other.Cluster == "" {
		return refused(CodeOtherCluster, "node %s belongs to cluster %s, %s to no cluster; nothing was changed. %s",
			n.ID(), cluster, address, reverse)
	}

	remedy := "run `floe leave` first, or"
	if len(view.Servers) < 2 {
		remedy = "save its graph with `floe graph`, if it is still needed, and"
	}
	return refused(CodeOtherCluster, "node %s belongs to cluster %s, %s to cluster %s; nothing was changed. %s. "+
		"To move node %[1]s to that cluster instead, %[6]s stop it; its data is in %s: %s, and start with --join %s",
		n.ID(), cluster, address, other.Cluster, reverse, remedy, n.cfg.DataDir, advice.MoveAside, shellescape.Quote(address))
}

// UseJoinToken replaces Config.JoinToken for later join requests.
func (n *Node) UseJoinToken(token string) { n.joiner.UseToken(token) }

// Leave takes this node out of its cluster. The node transfers leadership if it has it, is removed, and then idles with
// its data intact. Leave returns a *[Refused] on the last node, or if no majority of the remaining voters can store
// changes. The from parameter names the requester in the history.
func (n *Node) Leave(ctx context.Context, from string) error {
	return n.leave(ctx, membership.RemoveRequest{From: from})
}

func (n *Node) leave(ctx context.Context, request membership.RemoveRequest) error {
	ri := n.instance.Load()
	if ri == nil || !n.life.State().IsMember() {
		return refused(CodeNotMember, "%v", n.errNoRaft())
	}
	if len(n.state.View().Servers) == 1 {
		return refused(CodeLastNode,
			"node %s is the last of its cluster and can't leave; stop it instead, its data stays", n.ID())
	}
	if err := n.member.Leave(ctx, request); err != nil {
		return publicError(err)
	}
	ri.requestStop()
	return nil
}

// Removal is the result of [Node.Remove].
type Removal struct {
	// Online reports whether the node was running; it now idles.
	Online bool `json:"online"`
	// Voter reports whether the node was a voter.
	Voter bool `json:"voter"`
}

// Remove takes a node out of the cluster, whether it is running or not. It returns a *[Refused] if the node is unknown,
// or if no majority of the remaining voters can store changes. With force, it waits up to 3 s for those voters. Without
// force, removing this node itself is the same as Leave. The from parameter names the requester in the history.
func (n *Node) Remove(ctx context.Context, id string, force bool, from string) (Removal, error) {
	if n.raft() == nil {
		return Removal{}, refused(CodeNotMember, "%v", n.errNoRaft())
	}
	if id == n.ID() && !force {
		return Removal{Online: true, Voter: true}, n.Leave(ctx, from)
	}
	incarnation, err := n.newestIncarnation(ctx, id)
	if err != nil {
		return Removal{}, publicError(err)
	}
	removal, err := n.member.Remove(ctx, membership.RemoveRequest{ID: id, Incarnation: incarnation, Force: force, From: from})
	return Removal(removal), publicError(err)
}

// newestIncarnation returns a bound that a node's current incarnation does not exceed, and any later one does. If the
// local record may be old, the bound comes from the leader's commit index.
func (n *Node) newestIncarnation(ctx context.Context, id string) (uint64, error) {
	member, known := n.state.View().Member(id)
	if known && (n.checkStoring() == nil || n.LeaderID() == n.ID()) {
		return member.Incarnation, nil
	}
	ctx, cancel := rpc.WithTimeout(ctx)
	defer cancel()
	index, err := n.readIndex(ctx)
	return max(member.Incarnation, lifecycle.MaxIncarnation(index)), err
}

// serveRecheck makes this node check its membership. The leader calls it on a node that it has just removed.
func (n *Node) serveRecheck(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if ri := n.instance.Load(); ri != nil {
		ri.raft.Go(func() { n.member.CheckRemoved(context.WithoutCancel(ctx), ri.requestStop) })
	}
	return nil, nil
}

// Transfer makes the voter with the given id the leader. If id is "", it picks the healthy voter with the highest
// applied index. A *[Refused] means that the leader is unchanged, and a *[NoQuorum] that there is no leader. The from
// parameter names the requester in the leader's log.
func (n *Node) Transfer(ctx context.Context, id, from string) error {
	if n.raft() == nil {
		return refused(CodeNotMember, "%v", n.errNoRaft())
	}
	return publicError(n.member.Transfer(ctx, id, from))
}

// Drain prepares this node for a stop. The node stays a member, but reports that it is draining. If it is the leader,
// Drain returns once another node has taken over. If undo is true, Drain ends the draining instead. The from parameter
// names the requester in the log.
func (n *Node) Drain(ctx context.Context, undo bool, from string) error {
	n.draining.Store(!undo)
	n.life.ConditionChanged()
	n.log.Info(map[bool]string{false: "draining", true: "no longer draining"}[undo], "from", from)
	n.life.Changed.Fire()
	ri := n.instance.Load()
	if undo || ri == nil || !ri.raft.Leads() || len(ri.raft.Servers()) == 1 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, membership.TransferTimeout)
	defer cancel()
	if err := ri.leader.TransferToBest(ctx); err != nil {
		return publicError(err)
	}
	n.member.AwaitAgreement(ctx)
	return nil
}

// AnnounceStop tells the leader that this node is about to stop. The leader demotes a dead voter if that keeps the quorum.
// [Node.Run] does this itself when it stops.
func (n *Node) AnnounceStop(ctx context.Context) {
	ctx, cancel := rpc.WithTimeout(ctx)
	defer cancel()
	n.member.AnnounceStop(ctx)
}

// Draining reports whether the node is draining; see [Node.Drain].
func (n *Node) Draining() bool { return n.draining.Load() }

// memberRecord returns what the replicated state should record about this node.
func (n *Node) memberRecord() fsm.Member {
	m := fsm.Member{
		ID: n.ID(), Incarnation: n.life.Incarnation(), Addresses: map[string][]string{}, Program: n.cfg.Program,
		Supports: fsm.ProgramVersion, NonVoter: n.cfg.NonVoter,
	}
	maps.Copy(m.Addresses, *n.listeners.Load())
	m.Addresses["peer"] = []string{n.self.Address}
	// Keep the stored NonVoter setting, unless the record is from an earlier node with this id, as during a log replay.
	if stored, known := n.state.View().Member(m.ID); known && stored.Incarnation == m.Incarnation {
		m.NonVoter = stored.NonVoter
	}
	return m
}
