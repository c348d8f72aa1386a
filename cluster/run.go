package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/finding"
	"floe/cluster/internal/advice"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/cluster/logstore"
)

// Run does the node's work until ctx is done, and then returns nil. Any error must stop the process: *[DuplicateID],
// *[OtherCluster], *[OlderData], a *[Refused] from the cluster to join, or an error of the data directory. Call it
// once.
//
// Run stops in this order: it transfers leadership, stops Raft, leaves gossip, waits for background work, closes the
// store and releases the lock. The caller stops its protocol adapters before that, and its peer port afterwards. If a
// disk operation hangs, Run skips the remaining steps and returns an error.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(n.streams.Run)
	wg.Go(func() { n.health.WatchDetour(ctx) })
	wg.Go(func() { n.health.WatchWithdrawals(ctx) })
	wg.Go(func() {
		n.health.WatchSpace(ctx, func(ctx context.Context) {
			if ri := n.instance.Load(); ri != nil {
				ri.leader.Yield(ctx)
			}
		})
	})
	diskHangs, err := n.runStates(ctx)
	err = explainFull(n.cfg.DataDir, fatalError(n.self, err))
	cancel()
	n.streams.Stop()
	if g := n.cfg.Network.Gossip; g != nil {
		g.Shutdown()
	}
	if diskHangs {
		return errors.Join(err, fmt.Errorf("node %s, data directory %s: a disk operation hangs; "+
			"stopped without waiting for it", n.ID(), n.cfg.DataDir))
	}
	wg.Wait()
	n.saveWitness()
	if err := n.life.RecordCommit(n.state.View().Index); err != nil {
		n.log.Warn("cannot store the applied index", "error", err)
	}
	return errors.Join(err, n.Close())
}

// runStates does the work of the current lifecycle state, then that of the next, until the node has to stop.
func (n *Node) runStates(ctx context.Context) (diskHangs bool, err error) {
	id, index := n.Identity(), n.state.View().Index
	n.log.Info("node starting", "node", id.NodeID, "state", id.State, "cluster", id.ClusterID, "index", index)
	n.member.LoadDisplacement()
	if n.life.State().RunsRaft() {
		expectsByFlag := n.cfg.BootstrapExpect > 0 && !n.cfg.ReplaceMember // an IceStorm replica counts its list
		if expectsByFlag || n.cfg.NonVoter {
			n.log.Info("the node is already initialized: --bootstrap-expect and --non-voter are ignored",
				"dir", n.cfg.DataDir)
		}
		if err := n.peers.CheckStart(ctx); err != nil {
			return false, err
		}
	}
	for err == nil && !diskHangs && ctx.Err() == nil {
		switch state := n.life.State(); {
		case state == lifecycle.New:
			err = n.joiner.Begin(ctx)
		case state.Idle():
			code := finding.Node
			if n.member.DisplacedBy() != "" {
				code = finding.Membership
			}
			n.problems.SetAs(code, "idle", n.errNoRaft().Error())
			err = n.joiner.Idle(ctx)
		case n.unsettled() != nil:
			err = n.compareSurvivors(ctx)
		case n.health.Failure() != nil:
			err = n.runOutOfService(ctx)
		default:
			diskHangs, err = n.runRaft(ctx)
		}
	}
	if ctx.Err() != nil {
		err = nil
	}
	return diskHangs, err
}

// runRaft runs one Raft instance until ctx is done, a stop is requested, or the storage or the node fails.
func (n *Node) runRaft(ctx context.Context) (diskHangs bool, err error) {
	if err := n.dropRestored(); err != nil {
		return false, err
	}
	ri, err := newRaftInstance(n)
	if err != nil {
		return false, err
	}
	background, cancel := context.WithCancel(ctx)
	ri.startBackground(background)
	n.instance.Store(ri)
	if err := ri.compactor.ApplyThreshold(); err != nil { // it may have changed while Raft was starting
		n.log.Warn("cannot set the snapshot threshold", "error", err)
	}
	if servers := ri.raft.Servers(); len(servers) == 1 && servers.Has(n.ID()) && !n.peers.LogPredatesJoin() {
		ri.raft.SetElectionTimeout(n.cfg.Timing.Election) // a sole voter campaigns at once; see raftConfig
	}
	n.life.Changed.Fire()
	select {
	case <-ctx.Done():
		ri.announceStop()
	case <-ri.stopRequested:
	case <-ri.disk.Health.Done():
	case err = <-n.life.Failed():
	}
	ri.handOver()
	if age, ever := n.LastContact(); ever {
		n.formerContact.Store(new(time.Now().Add(-age)))
	}
	n.instance.Store(nil)
	n.leaders.Set("")
	cancel()
	stopped := ri.raft.Stop(ri.layer, ri.disk.Health.Stalled, n.cfg.DiskStall)
	n.leaders.Set("") // WatchLeader may have set a leader again before it returned
	return !stopped, err
}

// runOutOfService waits while Raft must not run, and the node keeps serving its last View. If the cause was a full disk
// or a lack of file descriptors, it reopens and checks the storage once that is possible.
func (n *Node) runOutOfService(ctx context.Context) error {
	failure := n.health.Failure()
	if n.dir.Err() != nil {
		n.problems.Set("disk", failure.Error())
		if n.cfg.ExitOnDiskError {
			return failure
		}
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-n.life.Failed():
			return err
		case <-time.After(time.Second):
		}
		if !logstore.IsFull(failure) || n.health.Space.CheckNow() != nil {
			continue
		}
		if err := n.reopenStorage(); !logstore.IsFull(err) {
			return err
		}
	}
}

// reopenStorage closes and reopens the log and the snapshots. The state in memory stays valid, because it contains only
// committed entries.
func (n *Node) reopenStorage() error {
	n.log.Info("disk space is available: reopening the storage", "dir", n.cfg.DataDir)
	if err := n.dir.Disk().Store.Close(); err != nil {
		return err
	}
	if err := n.dir.Open(); err != nil {
		return explainCorrupt(n.cfg.DataDir, err)
	}
	if err := n.loadIdentity(); err != nil {
		return err
	}
	n.problems.Set("disk", "")
	return nil
}

func (n *Node) saveWitness() { n.peers.SaveWitness(n.dir.Err() == nil && !n.health.Space.Full.Load()) }

// errNoRaft explains why Raft is not running on this node.
func (n *Node) errNoRaft() error {
	const remedy = "floe join HOST:PORT joins a cluster again"
	switch id := n.Identity(); {
	case id.State == logstore.Left:
		return fmt.Errorf("node %s left cluster %s; %s", n.ID(), id.ClusterID, remedy)
	case id.State == logstore.Removed && n.member.DisplacedBy() != "":
		return fmt.Errorf("node %s was removed from cluster %s, which was recovered without it, and may have changes that "+
			"the recovered cluster lacks. floe join %s joins that cluster, and keeps this node's state in "+
			"backup-before-join-TIME in its data directory. %s",
			n.ID(), id.ClusterID, shellescape.Quote(n.member.DisplacedBy()), advice.UndoRecovery("the old node with the newest state"))
	case id.State == logstore.Removed:
		return fmt.Errorf("node %s was removed from cluster %s; %s", n.ID(), id.ClusterID, remedy)
	case id.State == logstore.New && len(n.cfg.Join) > 0:
		return fmt.Errorf("node %s is in no cluster yet; it is contacting %s, and floe status shows the progress",
			n.ID(), strings.Join(n.cfg.Join, ", "))
	case n.joiner.AwaitsFormerCluster():
		return fmt.Errorf("node %s is in no cluster yet; it bootstraps one after %v, unless a cluster has a member at its address",
			n.ID(), membership.FormerClusterWait)
	case id.State == logstore.New:
		return fmt.Errorf("node %s is in no cluster yet", n.ID())
	}
	if r := n.unsettled(); r != nil {
		return errors.New(n.survivor.Wait(r))
	}
	return cmp.Or(n.health.Failure(), fmt.Errorf("node %s is starting or stopping", n.ID()))
}

// StopBy sets a deadline for Run to return by, once its context is done. It shortens the optional steps of the
// shutdown: the leadership transfer and gossip's leave message. Call it before cancelling Run's context. From the first
// call on, no removal counts on this node for a quorum, and no leader chooses it as its successor.
func (n *Node) StopBy(deadline time.Time) {
	if ri := n.instance.Load(); ri != nil {
		ri.stopBy.Store(&deadline)
	}
}
