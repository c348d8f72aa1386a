package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/gossip"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/replica"
	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// raftInstance is one run of Raft, with the background work that starts and stops with it. A node starts a new instance
// after it has joined another cluster or reopened its storage.
type raftInstance struct {
	n         *Node
	raft      *raftnet.Raft
	layer     raft.StreamLayer
	disk      *storage.Disk
	replica   *replica.Replica
	compactor *replica.Compactor
	leader    *membership.Leader
	gossip    atomic.Pointer[gossip.Gossip]

	membersChanged wake.Broadcast // fires when the members or the servers in the state change
	caughtUp       atomic.Bool    // set once the instance has caught up with a leader

	requestStop   func() // closes stopRequested
	stopRequested chan struct{}
	stopBy        atomic.Pointer[time.Time] // see Node.StopBy
}

// never is a timeout that does not expire.
const never = 100_000 * time.Hour

func (n *Node) raftConfig() *raft.Config {
	election := n.cfg.Timing.Election
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.ID())
	// On a sole voter, runRaft removes the extra millisecond. Lowering the timeout makes Raft check its timer at once,
	// so the node elects itself without waiting.
	c.HeartbeatTimeout = election + time.Millisecond
	if n.peers.LogPredatesJoin() { // holdElections restores the timeout when an election is safe
		c.HeartbeatTimeout = never
	}
	c.ElectionTimeout = c.HeartbeatTimeout
	c.LeaderLeaseTimeout = election
	c.CommitTimeout = raftnet.CommitTimeout(election)
	c.MaxAppendEntries = 512 // enough small entries to fill a round trip; raftnet limits the bytes
	c.BatchApplyCh = true
	c.SnapshotThreshold = n.snapshotThreshold.Load()
	c.SnapshotInterval = n.cfg.SnapshotInterval
	c.TrailingLogs = c.SnapshotThreshold
	c.RestoreCommittedLogs = true
	c.NoSnapshotRestoreOnStart = true // Open has restored it, and replayed the entries known to be committed
	c.Logger = n.raftLog
	return c
}

// newRaftInstance starts Raft on the node's data directory.
func newRaftInstance(n *Node) (_ *raftInstance, err error) {
	config, disk, space := n.raftConfig(), n.dir.Disk(), n.health.Space
	ri := &raftInstance{
		n: n, disk: disk, layer: n.streams.ForRaft(n.rpc.Member()), stopRequested: make(chan struct{}),
		replica: replica.New(n.state, &n.marks, disk.Snaps.Newest(), disk.ReplayTime),
	}
	ri.requestStop = sync.OnceFunc(func() { close(ri.stopRequested) })
	transport := func(layer raft.StreamLayer) *raft.NetworkTransport {
		return raft.NewNetworkTransportWithLogger(layer, 4, max(5*n.cfg.Timing.Election, time.Second), n.raftLog)
	}
	store := disk.Store.ForRaft(disk.Snaps)
	gate := &raftnet.Gate{
		ID: n.ID(), State: n.state, MayVote: n.peers.MayVote, HasSpace: space.Admit, Acked: n.peers.Witness.Acked,
		HasEntry: disk.HasEntry, Locate: n.streams.Locate,
		NewTransport: func() *raft.NetworkTransport { return transport(raftnet.DialOnly(ri.layer)) },
	}
	gate.Log = &raftnet.Log{AsyncLog: raftnet.NewAsyncLog(store, gate.NeedsFollower), Snapshot: disk.Snaps.Newest}
	gate.Open(transport(ri.layer), n.cfg.Timing.Election)
	defer func() {
		if err != nil {
			gate.Close()
		}
	}()
	if err := prepareLog(disk, n.Identity(), config, gate); err != nil {
		return nil, err
	}
	var r *raft.Raft
	err = store.Start(func() (err error) {
		stable := &raftnet.OrderedVotes{StableStore: gate.Log}
		r, err = raft.NewRaft(config, ri.replica, gate.Log, stable, disk.Snaps, gate)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	ri.raft = raftnet.Wrap(r, gate, n.log)
	ri.compactor = &replica.Compactor{
		Raft: ri.raft, Replica: ri.replica, Snapshots: disk.Snaps, Threshold: &n.snapshotThreshold,
		FreeBytes: space.Usable, Reclaiming: &space.Reclaiming,
	}
	ri.leader = &membership.Leader{
		Halted:  func() bool { return n.state.Halted() != nil },
		Process: n.self, Settings: n.cfg.membership(), Cluster: n.life.Cluster(), Raft: ri.raft, Followers: gate,
		Peers: n.peers, Book: n.peers.Book, Keys: n.keys.Ring, Problems: n.problems, CallAddress: n.rpc.CallAddress,
		View: n.state.View, Propose: n.Propose, Changing: make(chan struct{}, 1),
	}
	return ri, nil
}

// prepareLog records the identity as the log's owner, drops a log that a snapshot has superseded, and bootstraps Raft
// if the node is in the state Bootstrapping. It is idempotent.
func prepareLog(disk *storage.Disk, id logstore.Identity, config *raft.Config, transport raft.Transport) error {
	if err := disk.Store.SetOwner(id); err != nil {
		return err
	}
	if err := disk.DropSupersededLog(); err != nil || lifecycle.StateOf(id) != lifecycle.Bootstrapping {
		return err
	}
	servers := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: raft.ServerAddress(id.NodeID)}}}
	stable := raftnet.Termless{StableStore: disk.Store}
	err := raft.BootstrapCluster(config, disk.Store, stable, disk.Snaps, transport, servers)
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("bootstrap the cluster: %w", err)
	}
	return nil
}

// startBackground starts the instance's goroutines, which return when ctx is done.
func (ri *raftInstance) startBackground(ctx context.Context) {
	n, r := ri.n, ri.raft
	for _, work := range []func(context.Context){
		ri.watchState, ri.watchPeers, ri.announce, ri.lead, ri.sendHints, ri.runGossip, ri.catchUp, ri.saveCommitIndex,
		ri.forgetFormerMembers, ri.tuneElections, n.joiner.Enrol, n.peers.VerifyDataIsCurrent,
	} {
		r.Go(func() { work(ctx) })
	}
	r.Go(func() { r.WatchLeader(ctx, n.leaders, &n.life.Changed) })
	r.Go(func() { n.health.WatchDisk(ctx, r, ri.disk.Health, &n.life.Changed) })
	r.Go(func() { ri.compactor.Run(ctx, &n.health.Suspect) })
	r.Go(func() { ri.leader.AutoRemove(ctx, n.cfg.AutoRemove.After, n.cfg.AutoRemove.Min, &r.RoleChanged) })
	r.Go(func() {
		if diverged := n.health.CompareStates(ctx, r, &n.marks, n.peers); diverged {
			ri.requestStop()
		}
	})
	r.Go(func() {
		for wake.After(ctx, 10*time.Second) {
			n.saveWitness()
		}
	})
}

// announceStop gives the leader the time for two polls and a commit, in case the quorum depends on this node.
func (ri *raftInstance) announceStop() {
	self := ri.n.self
	ctx, cancel := context.WithTimeout(context.Background(), ri.stopBudget(2*self.PollTimeout+2*self.Election))
	defer cancel()
	ri.n.member.AnnounceStop(ctx)
}

// handOver tries to transfer leadership before Raft stops; if that fails, the others hold an election. It does not try
// after a write to the local log has failed, because the transfer would wait for entries that were lost.
func (ri *raftInstance) handOver() {
	if ri.raft.State() != raft.Leader || len(ri.raft.Servers()) == 1 || ri.raft.Gate.Log.Failed() {
		return
	}
	self := ri.n.self
	ctx, cancel := context.WithTimeout(context.Background(), ri.stopBudget(self.PollTimeout+2*self.Election))
	defer cancel()
	if err := ri.leader.TransferToBest(ctx); err != nil {
		ri.n.log.Info("leadership transfer failed", "reason", err)
	}
}

// stopBudget returns how long one step of the shutdown may take: the wanted duration, shortened to fit the deadline
// from StopBy. It returns at least 100 ms, because memberlist treats zero as no limit, and because a quick leadership
// transfer is worth a slightly late stop.
func (ri *raftInstance) stopBudget(wanted time.Duration) time.Duration {
	if deadline := ri.stopBy.Load(); deadline != nil {
		wanted = min(wanted, time.Until(*deadline)*3/4)
	}
	return max(wanted, 100*time.Millisecond)
}
