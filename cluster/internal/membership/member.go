package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"floe/cluster/finding"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// Member routes membership requests to the leader, serves them while this node leads, and detects this node's own
// removal. Set the exported fields before the first use.
type Member struct {
	lifecycle.Process
	Life     *lifecycle.Machine
	Peers    *discovery.Service
	Leaders  *raftnet.LeaderWatch
	Problems *health.Problems
	// Call calls another node by id, and CallAddress by address.
	Call, CallAddress rpc.CallFunc
	// Running returns the running Raft instance and its Leader, or two nils.
	Running func() (*raftnet.Raft, *Leader)
	// AwaitLeader returns the leader's id, or an error if none is elected in time for a request that began at start.
	AwaitLeader func(ctx context.Context, start time.Time) (string, error)

	displaced atomic.Pointer[displacement]
}

// leading returns the Leader if this node leads, and nil otherwise.
func (m *Member) leading() *Leader {
	if r, l := m.Running(); r != nil && r.Leads() {
		return l
	}
	return nil
}

// ServeJoin decides on a join request, or forwards it to the leader.
func (m *Member) ServeJoin(ctx context.Context, caller string, r JoinRequest) (JoinReply, error) {
	switch id := m.Life.Identity(); {
	case r.ID != caller && !r.Forwarded:
		return JoinReply{}, rpc.Refuse(rpc.CodeInvalid, "node %s asks to join as node %s", caller, r.ID)
	case id.State != logstore.Member:
		return JoinReply{}, rpc.Refuse(rpc.CodeNoCluster, "node %s is in no cluster itself (%s)", m.ID, id.State)
	case r.Cluster != "" && r.Cluster != id.ClusterID:
		return JoinReply{}, rpc.Refuse(rpc.CodeOtherCluster, "this is cluster %s, not %s", id.ClusterID, r.Cluster)
	case !lifecycle.ValidID(r.ID) || discovery.CheckAddress(r.Address) != nil:
		return JoinReply{}, rpc.Refuse(rpc.CodeInvalid, "invalid id or address in the join request of node %q at %q", r.ID, r.Address)
	}
	if running, l := m.Running(); running != nil && running.Leads() {
		if r.Term != 0 && r.Term < running.CurrentTerm() { // a leader knows only its own removals
			return JoinReply{}, errLateJoin
		}
		return l.admit(ctx, r)
	}
	leader := m.Leaders.ID()
	if r.Forwarded || leader == "" || leader == m.ID {
		return JoinReply{}, rpc.Refuse(rpc.CodeNoQuorum, "cluster %s has no leader now", m.Life.Cluster())
	}
	r.Forwarded = true
	return rpc.Invoke[JoinReply](ctx, m.Call, leader, "cluster.join", r)
}

// ServeRemove removes a node if this node leads.
func (m *Member) ServeRemove(ctx context.Context, _ string, r RemoveRequest) (Removal, error) {
	l := m.leading()
	if l == nil {
		return Removal{}, rpc.ErrNotLeader
	}
	return l.remove(ctx, r)
}

// ServeTransfer transfers leadership if this node leads.
func (m *Member) ServeTransfer(ctx context.Context, caller string, r transferRequest) (struct{}, error) {
	l := m.leading()
	if l == nil {
		return struct{}{}, rpc.ErrNotLeader
	}
	m.Log.Info("leadership transfer requested",
		"to", cmp.Or(r.ID, "another node"), "from", cmp.Or(r.From, "node "+caller))
	return struct{}{}, l.transfer(ctx, r.ID)
}

// AnnounceStop tells the leader that this node is about to stop, if the leader may have to act to keep the quorum.
func (m *Member) AnnounceStop(ctx context.Context) {
	leader := m.Leaders.ID()
	if _, l := m.Running(); l == nil || leader == "" || !l.demotionHelpsStop(m.ID) {
		return
	}
	if _, err := m.Call(ctx, leader, "cluster.stopping", nil); err != nil {
		m.Log.Info("cannot announce the stop to the leader", "error", err)
	}
}

// ServeStopping prepares the cluster for the stop of the caller if this node leads.
func (m *Member) ServeStopping(ctx context.Context, caller string, _ []byte) ([]byte, error) {
	l := m.leading()
	if l == nil {
		return nil, rpc.ErrNotLeader
	}
	return nil, l.prepareStop(ctx, caller)
}

// Leave asks the leader to remove this node, and then moves to the state Left.
func (m *Member) Leave(ctx context.Context, request RemoveRequest) error {
	end, err := m.Life.BeginLeave()
	if err != nil {
		return rpc.Refuse(rpc.CodeNotMember, "%v", err)
	}
	defer end()
	request.ID = m.ID
	request.Incarnation = m.Life.Incarnation()
	request.Leave = true
	if _, err := m.Remove(ctx, request); err != nil {
		return err
	}
	if err := m.Life.Leave(); err != nil {
		return err
	}
	m.Log.Info("left the cluster", "cluster", m.Life.Cluster(), "from", request.From)
	return nil
}

// Remove asks the leader to remove a node, and retries if the leader changes.
func (m *Member) Remove(ctx context.Context, r RemoveRequest) (Removal, error) {
	ctx, cancel := rpc.WithTimeout(ctx)
	defer cancel()
	var inDoubt error // from the last attempt that may have taken effect
	fail := func(err error) (Removal, error) {
		if inDoubt != nil {
			err = &rpc.UnknownOutcome{Cause: errors.Join(inDoubt, err)}
		}
		return Removal{}, err
	}
	for start := time.Now(); ; {
		changed := m.Leaders.Changed.Next()
		leader, err := m.AwaitLeader(ctx, start)
		if err != nil {
			return fail(err)
		}
		removal, err := m.removeAt(ctx, leader, r)
		switch code := rpc.CodeOf(err); {
		case err == nil:
			return removal, nil
		case code == rpc.CodeUnknownNode && (inDoubt != nil || r.Leave):
			return Removal{}, nil // an earlier attempt succeeded
		case code == rpc.CodeNotMember && r.ID == m.ID:
			return Removal{}, nil // likewise
		case code == rpc.CodeNotMember, code == rpc.CodeOutdated:
			return fail(err)
		case code != rpc.CodeNotLeader && code != rpc.CodeUnknown && code != "":
			return Removal{}, err
		case code != rpc.CodeNotLeader && !rpc.NotSent(err):
			inDoubt = err
		}
		if !wake.After(ctx, 5*rpc.RetryInterval, changed) {
			return fail(err)
		}
	}
}

// removeAt sends r to a leader, and cancels the call if the leader changes. The exception is a request to remove this
// node: once removed, the node may lose contact with the leader before the reply arrives.
func (m *Member) removeAt(ctx context.Context, leader string, r RemoveRequest) (Removal, error) {
	if r.ID != m.ID && leader != m.ID {
		during, cancel := m.Leaders.During(ctx, leader)
		defer cancel()
		ctx = during
	}
	return rpc.Invoke[Removal](ctx, m.Call, leader, "cluster.remove", r)
}

// Transfer asks the leader to pass leadership to the node with the given id, or to the best voter if id is "". It then
// waits for the new leader.
func (m *Member) Transfer(ctx context.Context, id, from string) error {
	ctx, cancel := context.WithTimeout(ctx, TransferTimeout)
	defer cancel()
	old, err := m.requestTransfer(ctx, transferRequest{id, from})
	if err != nil {
		return err
	}
	for {
		changed := m.Leaders.Changed.Next()
		if now := m.Leaders.ID(); now != "" && now != old && (id == "" || now == id) {
			m.AwaitAgreement(ctx)
			return nil
		}
		if !wake.On(ctx, changed) {
			return rpc.Refuse(rpc.CodeUnchanged, "leadership did not pass to %s within %v; the leader is %s",
				cmp.Or(id, "another node"), TransferTimeout, m.Leaders.ID())
		}
	}
}

// requestTransfer retries until a leader accepts r, and returns that leader's id.
func (m *Member) requestTransfer(ctx context.Context, r transferRequest) (string, error) {
	for start := time.Now(); ; {
		changed := m.Leaders.Changed.Next()
		leader, err := m.AwaitLeader(ctx, start)
		if err != nil {
			return "", err
		}
		_, err = rpc.Invoke[struct{}](ctx, m.Call, leader, "cluster.transfer", r)
		retry := rpc.CodeOf(err) == rpc.CodeNotLeader || rpc.NotSent(err)
		if !retry || !wake.After(ctx, 5*rpc.RetryInterval, changed) {
			return leader, err
		}
	}
}

// AwaitAgreement waits for up to 2 s until all responsive nodes report the same leader, so that the user's next command
// finds a leader on whichever node it is sent to.
func (m *Member) AwaitAgreement(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for {
		leader := m.Leaders.ID()
		agreed := leader != ""
		for _, h := range m.Peers.Poll(ctx, raftnet.Applied(m.Peers.State.View()).IDs()...) {
			agreed = agreed && h.Leader == leader
		}
		if agreed || !wake.After(ctx, rpc.RetryInterval) {
			return
		}
	}
}

// belongsRequest asks the leader whether an incarnation of a node is still a member.
type belongsRequest struct {
	ID          string `json:"id"`
	Incarnation uint64 `json:"incarnation"`
	Forwarded   bool   `json:"forwarded,omitempty"`
}

// outlivedRequest is like belongsRequest, but is sent to a cluster that was recovered from the sender's cluster.
type outlivedRequest struct {
	Cluster     string `json:"group"`
	ID          string `json:"id"`
	Incarnation uint64 `json:"incarnation"`
}

type belongsReply struct {
	Member bool `json:"member"`
	// Removing is set for a member whose removal has begun.
	Removing bool `json:"removing,omitempty"`
}

// ServeBelongs reports whether a node is still a member. The leader responds after a quorum has confirmed its
// leadership, and any other node forwards the request to the leader.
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
	replaced := known && member.Incarnation > r.Incarnation
	if !listed || replaced {
		return belongsReply{}, nil
	}
	return belongsReply{Member: true, Removing: l.isRemoving(r.ID)}, nil
}

// ServeOutlived is like ServeBelongs, for a caller that still belongs to this cluster as it was before a recovery.
func (m *Member) ServeOutlived(ctx context.Context, from string, r outlivedRequest) (belongsReply, error) {
	if ours := m.Life.Cluster(); !lifecycle.RecoveredFrom(r.Cluster, ours) {
		return belongsReply{}, rpc.Refuse(rpc.CodeOtherCluster, "this is cluster %s, not %s", ours, r.Cluster)
	}
	return m.ServeBelongs(ctx, from, belongsRequest{ID: r.ID, Incarnation: r.Incarnation})
}

// CheckRemoved asks other nodes whether this node is still a member. If the leader replies that it is not, CheckRemoved
// moves to the state Removed and calls stopRaft, because a removed node must never start an election. If it is
// a member and its removal has not begun, any later removal applies to this process, which then does not rejoin.
func (m *Member) CheckRemoved(ctx context.Context, stopRaft func()) {
	if !m.Life.State().IsMember() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.PollTimeout)
	defer cancel()
	request := belongsRequest{ID: m.ID, Incarnation: m.Life.Incarnation()}
	if m.leading() != nil { // a sole voter has no other node to ask
		if reply, err := m.ServeBelongs(ctx, m.ID, request); err == nil && reply.Member {
			m.Life.Confirm()
			return
		}
	}
	// The join list is not needed here, because its nodes are in the address book once they have responded to a hello.
	denials := rpc.Parallel(m.Peers.SearchTargets(nil), func(address string) bool {
		reply, err := rpc.Invoke[belongsReply](ctx, m.CallAddress, address, "cluster.belongs", request)
		if err == nil {
			cancel() // one reply is enough
		}
		if err == nil && reply.Member && !reply.Removing {
			m.Life.Confirm()
		}
		return err == nil && !reply.Member
	})
	if slices.Contains(denials, true) && m.Life.State() != lifecycle.Leaving {
		m.recordRemoval(stopRaft)
	}
}

// CheckRecovered treats this node as removed if the hellos show that floe recover has rebuilt its cluster without it.
// The old cluster must not keep running beside the recovered one.
func (m *Member) CheckRecovered(ctx context.Context, hellos []discovery.Hello, stopRaft func()) {
	request := outlivedRequest{m.Life.Cluster(), m.ID, m.Life.Incarnation()}
	for _, h := range hellos {
		if !lifecycle.RecoveredFrom(request.Cluster, h.Cluster) {
			continue
		}
		reply, err := rpc.Invoke[belongsReply](ctx, m.CallAddress, h.Address, "cluster.outlived", request)
		if err != nil || reply.Member { // the recovered cluster has no leader yet, or lists this node
			m.Problems.SetAs(finding.Membership, "recovered", fmt.Sprintf("the node at %s reports that the cluster was recovered, "+
				"but this node was not: stop it; if it is one of the --members there, run the same floe recover on %s",
				h.Address, m.Dir))
			continue
		}
		m.Log.Warn("the cluster was recovered without this node", "seen at", h.Address, "group", h.Cluster)
		m.Problems.Set("recovered", "")
		m.recordDisplacement(h.Address)
		m.recordRemoval(stopRaft)
		return
	}
}

func (m *Member) recordRemoval(stopRaft func()) {
	switch err := m.Life.Remove(); {
	case err == nil:
		m.Log.Warn("this node was removed from its cluster", "cluster", m.Life.Cluster())
	case !errors.Is(err, lifecycle.ErrTransition): // it is still joining, has just left, or knows already
		m.Life.Fail(err)
		return
	}
	stopRaft()
}
