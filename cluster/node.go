// Package cluster makes a process a node of a floe cluster: it runs Raft and gossip around the replicated state of
// package fsm.
//
// Start reading at [Open], which loads the data directory and serves the last applied state at once. [Node.Run] then
// bootstraps a cluster, joins one, resumes as a member, or idles if the node has left or was removed. [Node.Propose]
// submits a change on any node, and [Node.Read] is a linearizable read.
//
// A node is identified by its id. Raft's configuration holds ids instead of addresses, and an address book resolves
// them at each dial, so a node may return at any address. Gossip only supplies addresses and liveness, and never adds
// or removes a member.
//
// The package treats commands as opaque, and reaches other nodes through a [Network]. DESIGN.md describes its parts and
// invariants.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/recovery"
	"floe/cluster/internal/replica"
	"floe/cluster/internal/rpc"
	"floe/cluster/internal/storage"
	"floe/cluster/internal/survivor"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// Node is a member of a floe cluster, or a process that is to become one. Its methods are safe for concurrent use.
type Node struct {
	cfg     Config
	self    lifecycle.Process
	log     hclog.Logger
	raftLog hclog.Logger

	life     *lifecycle.Machine
	dir      *storage.Dir
	state    *fsm.State // the replica, which this package reads; other packages read served
	served   atomic.Pointer[servedState]
	restored atomic.Pointer[fsm.View] // see Restore; nil once the node is in a cluster
	marks    replica.Marks
	replayed bool // Open has applied the entries that the disk lists as committed
	leaders  *raftnet.LeaderWatch
	streams  *raftnet.Streams
	rpc      *rpc.Endpoint
	peers    *discovery.Service
	health   *health.Monitor
	problems *health.Problems
	joiner   *membership.Joiner
	member   *membership.Member
	survivor *survivor.Tracker
	keys     *gossip.Rotation
	gatherer gatherer

	instance          atomic.Pointer[raftInstance] // nil while Raft is not running
	snapshotThreshold atomic.Uint64
	listeners         atomic.Pointer[map[string][]string] // see SetAddresses
	draining          atomic.Bool
	formerContact     atomic.Pointer[time.Time] // when a Raft instance that has stopped last heard from a leader
	// current is closed, by markCurrent, once the node has caught up with a leader since it was opened.
	current     chan struct{}
	markCurrent func()
}

// Open locks and checks a data directory, creating it if necessary, and loads the last applied state, which View then
// returns. The caller must call Run, or else Close.
//
// Errors: *logstore.LockedError, *logstore.ForeignDataError, *[DamagedData], *[WrongID], and others of logstore.
func Open(cfg Config) (_ *Node, err error) {
	defer func() { err = explainFull(cfg.DataDir, err) }()
	cfg = cfg.withDefaults()
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if err := logstore.CheckDir(cfg.DataDir); err != nil {
		return nil, err
	}
	lock, err := logstore.Lock(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, log: cfg.Log.Named("cluster"), raftLog: raftnet.NewLog(cfg.Log.Named("raft")),
		leaders: raftnet.NewLeaderWatch(), current: make(chan struct{}),
	}
	n.gatherer.submit = n.submit
	n.markCurrent = sync.OnceFunc(func() { close(n.current) })
	n.snapshotThreshold.Store(cfg.SnapshotThreshold)
	n.listeners.Store(new(maps.Clone(cfg.Addresses)))
	if err := n.load(lock); err != nil {
		return nil, errors.Join(explainCorrupt(cfg.DataDir, err), n.Close())
	}
	n.registerMethods()
	return n, nil
}

// load reads the data directory and builds the node's parts.
func (n *Node) load(lock *logstore.DirLock) error {
	cfg, started := n.cfg, time.Now()
	space := health.NewSpace(cfg.DataDir, cfg.FreeSpace)
	n.life = lifecycle.NewMachine(cfg.DataDir, logstore.Identity{}, cfg.Rejoin)
	n.life.OnCondition = cfg.OnCondition
	n.dir = &storage.Dir{
		Path: cfg.DataDir, Log: n.log, Lock: lock, CheckSpace: space.CheckForSnapshot,
		Config: logstore.Config{Backend: cfg.Backend, OnVote: n.life.RecordVote},
	}
	restored, err := recovery.ReadRestored(cfg.DataDir)
	if err != nil {
		return err
	}
	n.restored.Store(restored)
	if err := recovery.Check(cfg.DataDir); err != nil {
		return err
	}
	if err := n.dir.Open(); err != nil {
		return err
	}
	if err := n.loadIdentity(); err != nil {
		return err
	}
	n.self = lifecycle.Process{
		ID: n.Identity().NodeID, Nonce: lifecycle.RandomHex(8), Address: cfg.Network.Address, Dir: cfg.DataDir,
		Started: started, Election: cfg.Timing.Election, PollTimeout: cfg.Timing.pollTimeout(), Log: n.log,
	}
	if err := n.loadSurvivor(); err != nil {
		return err
	}
	n.problems = health.NewProblems(n.log)
	n.problems.Reword = cfg.RewordProblem
	n.state = fsm.New(fsm.Config{Log: cfg.Log.Named("fsm"), BeforePublish: n.beforePublish, OnHalt: func(h *fsm.Halt) {
		n.problems.Set("state", h.Error())
		n.health.Suspect.Fire()
	}})
	book := discovery.NewBook(n.self.ID)
	n.rpc = &rpc.Endpoint{
		ID: n.self.ID, Log: n.log, Life: n.life, State: n.state, Transport: cfg.Network.Caller, Book: book, Admit: n.admitCall,
		Member: func() raft.ServerAddress { return raftnet.MemberAddress(n.self.ID, n.life.Incarnation()) },
	}
	n.streams = raftnet.NewStreams(cfg.Network.Raft, book, n.rpc)
	n.health = &health.Monitor{
		Process: n.self, DiskStall: cfg.DiskStall, State: n.state, Space: space, Problems: n.problems,
		Leaders: n.leaders, Call: n.rpc.Call, Raft: n.raft, Disk: n.dir, Life: n.life,
	}

	if err := n.dir.Disk().Load(n.state, n.Identity().CommitIndex); err != nil {
		return err
	}
	n.replayed = true
	n.health.LoadWithdrawal()
	book.SetReplicated(peerAddresses(n.state.View()))
	n.marks.SetCurrent(n.state.View())
	n.peers = &discovery.Service{
		Process: n.self, Join: cfg.Join, Life: n.life, State: n.state, Book: book, RPC: n.rpc,
		Witness: discovery.LoadWitness(cfg.DataDir, n.life.Cluster(), n.log), Pace: new(raftnet.LeaderPace),
		Raft: n.raft, Self: n.hello, StoredIndex: n.dir.LastIndex, OnWithdrawal: n.health.LearnWithdrawal,
		OnSurvivor: n.survivor.Learn,
	}
	ring, err := gossip.LoadRing(n.self.ID, cfg.DataDir, cfg.GossipKey, n.log)
	if err != nil {
		return err
	}
	n.keys = &gossip.Rotation{
		Ring: ring, Log: n.log, Call: n.rpc.Call,
		Nodes: func() []string { return raftnet.Applied(n.state.View()).IDs() },
	}
	n.joiner = &membership.Joiner{
		Process: n.self, Settings: cfg.membership(), Life: n.life, Peers: n.peers, Keys: ring, Problems: n.problems,
		CallAddress: n.rpc.CallAddress, Wipe: n.wipe, Acceptances: make(chan membership.Acceptance),
		InstallBackup: n.installRestored,
	}
	if restored != nil {
		n.joiner.Backup = restored.FromBackup
		n.joiner.Bring(restored.KeptAccess())
	}
	n.member = &membership.Member{
		Process: n.self, Life: n.life, Peers: n.peers, Leaders: n.leaders, Problems: n.problems,
		Call: n.rpc.Call, CallAddress: n.rpc.CallAddress, AwaitLeader: n.awaitLeader,
		Running: func() (*raftnet.Raft, *membership.Leader) {
			if ri := n.instance.Load(); ri != nil {
				return ri.raft, ri.leader
			}
			return nil, nil
		},
	}
	return nil
}

// loadIdentity reads the identity and checks it against the log, or creates it at the first start. The id may change
// only while the node has never been in a cluster, so that a node refused for a duplicate id can retry with another.
func (n *Node) loadIdentity() error {
	dir, disk := n.cfg.DataDir, n.dir.Disk()
	stored, readErr := logstore.ReadIdentity(dir)
	history, err := disk.Store.History(disk.Snaps.Newest())
	if err != nil {
		return err
	}
	if err := logstore.CheckHistory(dir, stored, readErr, history); err != nil {
		return err
	}
	switch {
	case errors.Is(readErr, fs.ErrNotExist):
	case n.cfg.ID == "" || n.cfg.ID == stored.NodeID:
		n.life.Reload(stored)
		return nil
	case stored.State != logstore.New || stored.PromisedTo != "" || history != (logstore.History{}):
		return &WrongID{Given: n.cfg.ID, Stored: stored.NodeID, Dir: dir}
	}
	id := cmp.Or(n.cfg.ID, "node-"+lifecycle.RandomHex(4))
	n.life.Reload(logstore.Identity{NodeID: id, Incarnation: "0", State: logstore.New})
	return logstore.WriteIdentity(dir, n.Identity())
}

// wipe deletes all Raft data and empties the replica, before the node enters a cluster.
func (n *Node) wipe() error {
	if err := n.dir.Wipe(); err != nil {
		return err
	}
	n.state.Reset()
	n.marks.Reset()
	return nil
}

func (n *Node) registerMethods() {
	n.rpc.HandleOpen("cluster.hello", rpc.JSON(n.serveHello))
	n.HandleOpen("cluster.promise", rpc.JSON(n.joiner.ServePromise))
	n.HandleOpen("cluster.join", rpc.JSON(n.member.ServeJoin))
	n.HandleOpen("cluster.outlived", rpc.JSON(n.member.ServeOutlived))
	n.Handle("cluster.belongs", rpc.JSON(n.member.ServeBelongs))
	n.Handle("cluster.remove", rpc.JSON(n.member.ServeRemove))
	n.Handle("cluster.stopping", n.member.ServeStopping)
	n.Handle("cluster.transfer", rpc.JSON(n.member.ServeTransfer))
	n.Handle("cluster.recheck", n.serveRecheck)
	n.Handle("cluster.propose", n.servePropose)
	n.Handle("cluster.read", n.serveRead)
	n.Handle("cluster.detour", rpc.JSON(n.serveDetour))
	n.Handle("cluster.relay", n.health.ServeRelay)
	n.Handle("cluster.keys", rpc.JSON(n.keys.Serve))
	n.cfg.Network.Server.Serve(n.rpc.Serve)
}

func (n *Node) serveHello(ctx context.Context, caller string, from discovery.Hello) (discovery.Hello, error) {
	reply, err := n.peers.ServeHello(ctx, caller, from)
	if err == nil {
		n.joiner.NoteHello(from)
	}
	return reply, err
}

// awaitFirstStart delays a request until a node that is about to bootstrap a cluster has done so, or has refused to.
func (n *Node) awaitFirstStart(ctx context.Context) {
	for {
		changed := n.life.Changed.Next()
		if !n.joiner.WillBootstrap() || !wake.On(ctx, changed) {
			return
		}
	}
}

// admitCall returns an error unless a node of this cluster may call a method. One that is not a member may only find that
// out, and finish its work.
func (n *Node) admitCall(node, method string) error {
	switch method {
	case "cluster.belongs", "cluster.recheck", "cluster.read", "cluster.detour":
		return nil
	}
	view := n.state.View()
	member := raftnet.Applied(view).Has(node) || raftnet.Latest(n.raft(), view).Has(node)
	if member || slices.Contains(n.cfg.FormerMemberCalls, method) {
		return nil
	}
	if q := n.impairment(); q != nil { // the caller may have joined since
		return rpc.Refuse(CodeNotMember, "node %s does not know node %s as a member, so its NATS and HTTP subscribers miss "+
			"the events published there: %s", n.ID(), node, q.Reason)
	}
	return rpc.Refuse(CodeNotMember, "node %s does not know node %s as a member of its cluster", n.ID(), node)
}

// Close releases the data directory of a node on which Run is not called. Run releases it when it returns.
func (n *Node) Close() error { return n.dir.Close() }

// ID returns the node's id.
func (n *Node) ID() string { return n.self.ID }

// Identity returns the identity that is stored in the data directory. It never waits for the disk.
func (n *Node) Identity() logstore.Identity { return n.life.Identity() }

// SetAddresses changes the listener addresses that the node advertises, apart from "peer". See fsm.Member.
func (n *Node) SetAddresses(addresses map[string][]string) {
	n.listeners.Store(new(maps.Clone(addresses)))
	n.life.Changed.Fire()
}

// SetSnapshotThreshold changes Config.SnapshotThreshold until the node is closed. It is checked every
// Config.SnapshotInterval.
func (n *Node) SetSnapshotThreshold(entries uint64) error {
	n.snapshotThreshold.Store(entries)
	if ri := n.instance.Load(); ri != nil {
		return ri.compactor.ApplyThreshold()
	}
	return nil // the next Raft instance starts with it
}

// PeerAddress returns the last known host:port of a node's peer port.
func (n *Node) PeerAddress(id string) (string, bool) { return n.peers.AddressOf(id) }

// Handler serves a call from another node. fromID is the caller's node id.
type Handler = func(ctx context.Context, fromID string, body []byte) ([]byte, error)

// Handle registers a method for the members of this cluster; see also Config.FormerMemberCalls. Names that begin with
// "cluster." are reserved.
func (n *Node) Handle(name string, handler Handler) { n.rpc.Handle(name, handler) }

// HandleOpen is like [Node.Handle], but nodes of other clusters may call the method too.
func (n *Node) HandleOpen(name string, handler Handler) {
	n.rpc.HandleOpen(name, func(ctx context.Context, from string, body []byte) ([]byte, error) {
		n.awaitFirstStart(ctx)
		return handler(ctx, from, body)
	})
}

// Call calls a method of the node with that id, which may be this node. It returns the errors of [Caller], or a
// *[Refused] if the handler's error has a code.
func (n *Node) Call(ctx context.Context, nodeID, name string, body []byte) ([]byte, error) {
	reply, err := n.rpc.Call(ctx, nodeID, name, body)
	return reply, publicError(err)
}

// Ask calls a method registered with [Node.HandleOpen] on whichever node listens at a peer address. Errors are as for
// [Node.Call].
func (n *Node) Ask(ctx context.Context, address, name string, body []byte) ([]byte, error) {
	reply, err := n.rpc.CallAddress(ctx, address, name, body)
	return reply, publicError(err)
}

// raft returns the running Raft instance, or nil.
func (n *Node) raft() *raftnet.Raft {
	if ri := n.instance.Load(); ri != nil {
		return ri.raft
	}
	return nil
}

func (n *Node) voters() []string { return n.peers.Voters() }

func peerAddresses(view *fsm.View) map[string]string {
	addresses := map[string]string{}
	for _, m := range view.Members {
		if a := m.Address("peer"); a != "" {
			addresses[m.ID] = a
		}
	}
	return addresses
}
