package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/compaction"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/overlap"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/replica"
	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// half is the raft half of a node while it runs: one Raft instance with what
// belongs to it.
type half struct {
	n       *Node
	raft    *raft.Raft
	conf    raft.Config
	trans   *raftnet.Gate
	layer   raft.StreamLayer
	replica *replica.Replica
	disk    *storage.Disk
	gossip  atomic.Pointer[gossip.Gossip]
	stopBy  atomic.Pointer[time.Time] // see Node.StopBy

	transferFailed atomic.Pointer[time.Time] // when a try to transfer leadership last failed

	roleChanged wake.Broadcast // Raft's role or leader, or whether the gate is silent
	regrouped   wake.Broadcast // the members or servers in the state

	ready    atomic.Uint64 // the term whose barrier this leader has applied
	settled  atomic.Uint64 // the index of that barrier
	trailing atomic.Uint64 // how many entries fit the log's budget in bytes; 0: not known
	caughtUp atomic.Bool   // was once as far as a leader
	voting   chan struct{} // has an element while this leader changes the membership
	done     chan struct{} // closed by finish
	gone     chan struct{} // closed once Raft has stopped
	once     sync.Once
	wg       sync.WaitGroup
	mu       sync.Mutex
	stopped  bool
	tuning   sync.Mutex // one change of Raft's settings at a time
}

// spawn runs f as a goroutine that stop waits for, unless it is too late.
func (h *half) spawn(f func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return false
	}
	h.wg.Go(f)
	return true
}

// finish has the half stop; the phase then follows the identity.
func (h *half) finish() { h.once.Do(func() { close(h.done) }) }

func (n *Node) raftConfig() raft.Config {
	t := n.cfg.Timing
	c := *raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.id)
	// A millisecond over: startAlone lowers it, which wakes Raft's timer.
	c.HeartbeatTimeout = t.Election + time.Millisecond
	c.ElectionTimeout = t.Election + time.Millisecond
	if n.predatesJoin() { // until holdElections has seen the configuration
		c.HeartbeatTimeout, c.ElectionTimeout = never, never
	}
	c.LeaderLeaseTimeout = t.Election
	c.CommitTimeout = raftnet.CommitTimeout(t.Election)
	c.MaxAppendEntries = 512 // small entries have to fill a round trip; raftnet limits the bytes
	c.BatchApplyCh = true
	c.SnapshotThreshold = n.entries.Load()
	c.SnapshotInterval = n.cfg.SnapshotInterval
	c.TrailingLogs = c.SnapshotThreshold
	c.RestoreCommittedLogs = true
	c.NoSnapshotRestoreOnStart = true // Open did it, and replayed what is known to be committed
	c.Logger = n.raftLog
	return c
}

// startHalf starts Raft on the data directory.
func (n *Node) startHalf() (h *half, err error) {
	h = &half{n: n, conf: n.raftConfig(), disk: n.disk, done: make(chan struct{}), gone: make(chan struct{}), voting: make(chan struct{}, 1)}
	h.replica = replica.New(n.state, &n.marks, n.disk.Snaps.Newest())
	h.replica.Meter.Add(compaction.Cost{Work: n.disk.ReplayTime}) // Raft brings the entries again, but not the work
	h.layer = n.streams.ForRaft(n.raftAddress())
	transport := func(layer raft.StreamLayer) *raft.NetworkTransport {
		return raft.NewNetworkTransportWithLogger(layer, 4, max(5*n.cfg.Timing.Election, time.Second), n.raftLog)
	}
	store := n.disk.Store.ForRaft(n.disk.Snaps)
	h.trans = &raftnet.Gate{
		ID: n.id, State: n.state, MayVote: n.mayVote, HasRoom: n.space.Admit, Acked: n.witness.Acked, HasEntry: n.disk.HasEntry,
		Locate: n.streams.Locate, NewTransport: func() *raft.NetworkTransport { return transport(raftnet.DialOnly(h.layer)) },
	}
	log := &raftnet.Log{Log: overlap.New(store, h.trans.NeedsFollower), Snapshot: n.disk.Snaps.Newest}
	h.trans.Log = log
	h.trans.Open(transport(h.layer), n.cfg.Timing.Election)
	trans := h.trans
	defer func() {
		if err != nil {
			trans.Close()
		}
	}()
	if err := n.prepareLog(h); err != nil {
		return nil, err
	}
	err = store.Start(func() (err error) {
		h.raft, err = raft.NewRaft(&h.conf, h.replica, log, &orderedVotes{StableStore: log}, n.disk.Snaps, h.trans)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	h.trans.Attach(h.raft)
	return h, nil
}

// prepareLog ties the log to the identity, and founds a cluster where the
// identity says that this node does.
func (n *Node) prepareLog(h *half) error {
	id := n.Identity()
	if err := n.disk.Store.SetOwner(id); err != nil {
		return err
	}
	if err := n.disk.DropSupersededLog(); err != nil {
		return err
	}
	if id.State != logstore.Joining || id.PromisedTo != founding {
		return nil
	}
	servers := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(n.id), Address: raft.ServerAddress(n.id)}}}
	err := raft.BootstrapCluster(&h.conf, n.disk.Store, termless{n.disk.Store}, n.disk.Snaps, h.trans, servers)
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("found cluster: %w", err)
	}
	return nil
}

// startAlone has the only voter of a cluster campaign at once.
func (h *half) startAlone() {
	if servers := h.servers(); len(servers) == 1 && servers[0].ID == raft.ServerID(h.n.id) && !h.n.predatesJoin() {
		h.setElectionTimeout(h.n.cfg.Timing.Election)
	}
}

func (h *half) setElectionTimeout(d time.Duration) {
	if err := h.reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = d, d }); err != nil {
		h.n.log.Warn("election timeout not changed", "error", err)
	}
}

// serveGroup runs the raft half until ctx ends, or it has to stop.
func (n *Node) serveGroup(ctx context.Context) error {
	if n.stopped() != nil {
		return n.outOfService(ctx)
	}
	h, err := n.startHalf()
	if err != nil {
		return err
	}
	run, cancel := context.WithCancel(ctx)
	h.goAll(run)
	n.half.Store(h)
	if err := h.takeThreshold(); err != nil { // it may have been set since the start began
		n.log.Warn("cannot set the snapshot threshold", "error", err)
	}
	h.startAlone()
	n.poke.Fire()

	select {
	case <-ctx.Done():
	case <-h.done:
	case <-h.disk.Health.Done():
	case err = <-n.fatal:
	}
	h.handOver()
	n.half.Store(nil)
	n.leaders.Set("")
	cancel()
	h.stop()
	n.leaders.Set("") // who watches Raft may have named one until then
	return err
}

// goAll starts the half's background work; it ends with ctx.
func (h *half) goAll(ctx context.Context) {
	for _, work := range []func(context.Context){
		h.watchRaft, h.watchState, h.lookAround, h.announce, h.lead, h.hint, h.runGossip, h.watchDisk, h.enrol, h.catchUp, h.vouch, h.keepWitness, h.compare, h.removeDead,
		h.saveCommits, h.compactLog, h.forgetFormerMembers, h.timeElections, h.skipHeartbeatTimers,
	} {
		h.wg.Go(func() { work(ctx) })
	}
}

// stop ends Raft and waits for everything.
func (h *half) stop() {
	h.mu.Lock()
	h.stopped = true
	h.mu.Unlock()
	shutdown := h.raft.Shutdown()
	h.trans.Release()
	h.layer.Close() // wakes what waits for the network
	if !h.awaitShutdown(shutdown) {
		h.n.abandoned.Store(true)
		close(h.gone) // nobody answers any more
		return
	}
	h.trans.Close()
	close(h.gone)
	h.wg.Wait()
}

// leads tells whether this node is the leader, has applied all that went
// before its term, and may speak for the group.
func (h *half) leads() bool {
	term := h.ready.Load()
	return term != 0 && h.trans.LeadsIn(term)
}

// watchRaft tells the rest of the node of elections.
func (h *half) watchRaft(ctx context.Context) {
	events := make(chan raft.Observation, 64)
	o := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	h.raft.RegisterObserver(o)
	defer h.raft.DeregisterObserver(o)
	for {
		poked := h.n.poke.Next()
		h.n.leaders.Set(h.trans.Leader())
		h.roleChanged.Fire()
		select {
		case <-events: // one is dropped only while others wait here
		case <-poked:
		case <-ctx.Done():
			return
		}
	}
}

// reload changes some of what Raft can change while it runs; the rest stays.
func (h *half) reload(change func(*raft.ReloadableConfig)) error {
	h.tuning.Lock()
	defer h.tuning.Unlock()
	c := h.raft.ReloadableConfig()
	change(&c)
	return h.raft.ReloadConfig(c)
}

// timeElections keeps Raft's election timeout, and the patience with the leader, up to date.
func (h *half) timeElections(ctx context.Context) {
	n := h.n
	h.holdElections(ctx)
	for current := n.cfg.Timing.Election; ctx.Err() == nil; {
		regrouped, paced := h.regrouped.Next(), n.pace.changed.Next()
		h.trans.Progress.Follow(n.pace.electionOr(n.cfg.Timing.Election))
		if timeout := n.electionTimeout(); timeout != current {
			current = timeout
			h.setElectionTimeout(timeout)
		}
		wake.On(ctx, regrouped, paced)
	}
}
