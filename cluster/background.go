package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// This file has the background loops that run for as long as a raftInstance does.

// debounce is how long a loop waits after a change, so that it handles a burst of changes at once.
const debounce = 10 * time.Millisecond

// watchState reacts to membership changes in the applied state. It updates the address book, marks this node as a
// member once the state lists it, and checks whether it was removed once the state no longer does.
func (ri *raftInstance) watchState(ctx context.Context) {
	n := ri.n
	seen, listed := &fsm.View{}, false
	for {
		changed := n.Changed()
		view := n.state.View()
		if !sameSlice(view.Members, seen.Members) || !sameSlice(view.Servers, seen.Servers) ||
			view.ClusterID != seen.ClusterID {
			listed = raftnet.Applied(view).Has(n.ID())
			n.peers.Book.SetReplicated(peerAddresses(view))
			ri.membersChanged.Fire()
		}
		seen = view
		switch id := n.Identity(); {
		case id.State == logstore.Joining && listed && view.ClusterID == lifecycle.ClusterUUID(id.ClusterID):
			if err := n.life.Admit(view.Index); err == nil {
				n.log.Info("member of the cluster", "cluster", id.ClusterID, "index", view.Index)
				n.life.Changed.Fire()
			} else if !errors.Is(err, lifecycle.ErrTransition) { // ErrTransition: Node.Join has just detached the node
				n.life.Fail(err)
			}
		case id.State == logstore.Member && len(view.Servers) > 0 && !listed:
			n.member.CheckRemoved(ctx, ri.requestStop)
		}
		if !wake.On(ctx, changed) {
			return
		}
	}
}

// sameSlice reports whether two immutable slices share their memory.
func sameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// watchPeers exchanges hellos with the other nodes. While there is no leader, it records that as a problem and checks
// whether this node was removed from the cluster.
func (ri *raftInstance) watchPeers(ctx context.Context) {
	n := ri.n
	defer n.problems.Set("leader", "")
	defer n.problems.Set("join list", "")
	n.peers.Watch(ctx, discovery.Watch{
		Raft: ri.raft, Leaders: n.leaders, Alive: n.Alive,
		OnRound:  func(hellos []discovery.Hello) { n.member.CheckRecovered(ctx, hellos, ri.requestStop) },
		OnLeader: func() { n.problems.Set("leader", "") },
		OnNoLeader: func(hellos []discovery.Hello, raftUptime time.Duration) {
			n.reportNoLeader(hellos, raftUptime)
			n.member.CheckRemoved(ctx, ri.requestStop)
		},
		OnJoinProblem: func(text string) { n.problems.Set("join list", text) },
	})
}

// announce proposes this node's member record whenever the replicated one is out of date.
func (ri *raftInstance) announce(ctx context.Context) {
	n := ri.n
	backoff := wake.Backoff{Min: 2 * discovery.MinInterval, Max: discovery.MaxInterval}
	for ctx.Err() == nil {
		members, self, elected := ri.membersChanged.Next(), n.life.Changed.Next(), n.leaders.Changed.Next()
		view, record, retry := n.state.View(), n.memberRecord(), never
		stored, _ := view.Member(n.ID())
		if view.ClusterID != "" && raftnet.Applied(view).Has(n.ID()) && n.LeaderID() != "" && !stored.Equal(record) {
			retry = backoff.Next()
			if _, err := n.Propose(ctx, fsm.SetMember{Member: record}, "node "+n.ID()); err == nil {
				backoff.Reset()
			} else if errors.Is(err, fsm.ErrStale) {
				n.member.CheckRemoved(ctx, ri.requestStop)
			}
		}
		wake.After(ctx, retry, members, self, elected)
	}
}

// catchUp waits until this member has caught up with a leader for the first time, and then marks the node as current.
func (ri *raftInstance) catchUp(ctx context.Context) {
	n := ri.n
	for ctx.Err() == nil {
		elected, self := n.leaders.Changed.Next(), n.life.Changed.Next()
		if n.LeaderID() != "" && n.life.State().IsMember() && ri.settleRejoin(ctx) {
			// A leader serves reads to former members too, and its last entries may reach one.
			if view, err := n.Read(ctx); err == nil && raftnet.Applied(view).Has(n.ID()) {
				ri.caughtUp.Store(true)
				n.markCurrent()
				n.life.Changed.Fire()
				ri.compactor.CompactAtStart(ctx)
				return
			}
		}
		wake.After(ctx, discovery.MaxInterval, elected, self)
	}
}

// settleRejoin finds out whether a node that would rejoin was removed before it started. It reports whether the node
// is past that point, so that a removal of a ready node is final.
func (ri *raftInstance) settleRejoin(ctx context.Context) bool {
	n := ri.n
	if !n.life.MayRejoin() {
		return true
	}
	if _, err := n.readIndex(ctx); err != nil { // waits until a new leader serves
		return false
	}
	n.member.CheckRemoved(ctx, ri.requestStop)
	return !n.life.MayRejoin()
}

// forgetFormerMembers closes Raft's connections to former members. While this node follows a leader, it also removes
// non-members from the address book. Without a leader the node may have missed joins, so it keeps every address.
func (ri *raftInstance) forgetFormerMembers(ctx context.Context) {
	n := ri.n
	defer n.peers.Book.SetMembers(nil)
	for wake.After(ctx, debounce) {
		changed, self, elected := ri.membersChanged.Next(), n.life.Changed.Next(), n.leaders.Changed.Next()
		var members map[string]bool
		if leader := n.LeaderID(); leader != "" && ri.caughtUp.Load() {
			members = map[string]bool{leader: true}
			for _, s := range ri.raft.Servers() {
				members[s.ID] = true
			}
		}
		n.peers.Book.SetMembers(members)
		ri.raft.Gate.DropFormerMembers()
		wake.On(ctx, changed, self, elected)
	}
}

// tuneElections adapts this node's election timeout. The leader may run with a slower --timing, so a follower uses the
// longer of the two timeouts. A permanent non-voter waits longer still, because the leader contacts it less often.
func (ri *raftInstance) tuneElections(ctx context.Context) {
	n, own := ri.n, ri.n.cfg.Timing.Election
	ri.holdElections(ctx)
	for current := own; ctx.Err() == nil; {
		members, paced := ri.membersChanged.Next(), n.peers.Pace.Changed.Next()
		leaders := n.peers.Pace.ElectionOr(own)
		ri.raft.Gate.Progress.Follow(leaders)
		timeout := max(own, leaders)
		if raftnet.NeverVotes(n.state.View(), n.ID()) {
			timeout = raftnet.Patience(timeout)
		}
		if timeout != current {
			current = timeout
			ri.raft.SetElectionTimeout(timeout)
		}
		wake.On(ctx, members, paced)
	}
}

// holdElections disables Raft's election timer while this node has only an old part of the log, in which an earlier
// node with the same id was the only voter. A sole voter elects itself without sending a vote request, so raftnet.Gate
// could not prevent that election.
func (ri *raftInstance) holdElections(ctx context.Context) {
	n, timeout := ri.n, ri.n.cfg.Timing.Election
	for changed := n.Changed(); n.peers.LogPredatesJoin(); changed = n.Changed() {
		if slices.Equal(ri.raft.Servers().Voters(), []string{n.ID()}) {
			ri.raft.SetElectionTimeout(never)
		} else {
			ri.raft.SetElectionTimeout(timeout)
		}
		if !wake.After(ctx, timeout/4, changed) {
			return
		}
	}
	if ri.raft.ReloadableConfig().ElectionTimeout == never {
		ri.raft.SetElectionTimeout(timeout)
	}
}

// runGossip runs memberlist, which cannot change the IP address that it advertises. So gossip starts only once this
// node's advertised host name resolves, and restarts when the name resolves to a different address.
func (ri *raftInstance) runGossip(ctx context.Context) {
	n := ri.n
	if n.cfg.Network.Gossip == nil {
		return
	}
	for began := time.Now(); ctx.Err() == nil; wake.After(ctx, discovery.MaxInterval/4) {
		addresses, err := n.peers.Resolve(ctx, n.self.Address)
		if err == nil {
			err = ri.gossipAt(ctx, addresses[0])
		}
		if err != nil && ctx.Err() == nil && time.Since(began) > gossip.MeetTime {
			n.problems.Set("gossip", "gossip is not running: "+rpc.Explain(err))
		}
	}
}

// gossipAt runs one memberlist that advertises an ip:port.
func (ri *raftInstance) gossipAt(ctx context.Context, address string) error {
	n := ri.n
	g, err := gossip.Start(ctx, address, gossip.Config{
		ID: n.ID(), Cluster: n.life.Cluster(), Address: n.self.Address, WAN: n.cfg.Timing.Gossip == "wan",
		Transport: n.cfg.Network.Gossip, Keys: n.keys.Ring, Book: n.peers.Book, State: n.state,
		Log: n.cfg.Log.Named("gossip"), SelfChanged: &n.life.Changed, LivenessChanged: &n.peers.LivenessChanged,
		Resolve: n.peers.Resolve, Problem: n.problems.Set,
		Self: func() gossip.Meta {
			id, record := n.Identity(), n.memberRecord()
			return gossip.Meta{
				Cluster: id.ClusterID, Incarnation: record.Incarnation, Address: n.self.Address,
				Program: record.Program, Supports: fsm.ProgramVersion, State: id.State,
				NonVoter: record.NonVoter, Draining: n.Draining(),
			}
		},
		Conflict: func(other string) {
			ri.raft.Go(func() {
				if err := n.peers.CheckDuplicateAt(ctx, other); err != nil {
					n.life.Fail(err)
				}
			})
		},
	})
	if err != nil {
		return err
	}
	ri.gossip.Store(g)
	n.problems.Set("gossip", "")
	g.Run()
	return g.Leave(ri.stopBudget(n.self.PollTimeout))
}
