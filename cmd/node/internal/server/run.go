package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/tokenrequest"
	"floe/transport/standing"
)

// part is a component's goroutine, which runs until it is canceled.
type part struct {
	stop context.CancelFunc
	done chan struct{}
}

// Run runs the node until ctx is done, the node leaves its cluster, or a component fails. It returns the number of
// events left undelivered.
func (n *Node) Run(ctx context.Context) (left Undelivered, err error) {
	failed := make(chan error, 16)
	core := startPart(failed, n.runCluster)
	presence := startPart(failed, n.presence.Run)
	hook := startPart(failed, n.runHook)
	certs := startPart(failed, n.runTLS)
	hub := startPart(failed, n.hub.Run)
	values := startPart(failed, n.values.Run)
	refills := startPart(failed, n.ice.RefillValues)
	reports := startPart(failed, n.handover.Report)
	order := startPart(failed, n.handover.KeepOrder)
	departure := startPart(failed, n.handover.Watch)
	native := startPart(failed, n.native.Run)
	leaders := startPart(failed, n.countLeaders)
	gate := startPart(failed, n.awaitStop(ctx.Done()))
	joinToken := startPart(failed, func(ctx context.Context) error {
		return watchJoinToken(ctx, n.options.JoinTokenDir, n.cluster, n.log)
	})
	tokenRequests := startPart(failed, func(ctx context.Context) error {
		return tokenrequest.Serve(ctx, n.options.DataDir, n.audited(), n.log.Named("access"))
	})
	manager := startPart(failed, n.runManager)
	prober := startPart(failed, n.prober.Run)
	sources := startPart(failed, n.runSources)
	federation := startPart(failed, n.federation.Run)
	warnings := startPart(failed, n.logWarnings)
	growth := startPart(failed, n.watchLinkGrowth)
	setAside := startPart(failed, n.watchSetAside)
	drain := startPart(failed, n.followStanding)
	state := startPart(failed, n.awaitState)
	var listeners sync.WaitGroup
	n.serveListeners(&listeners, failed)

	leaving := false
	select {
	case <-gate.done:
		n.log.Info("stopping")
	case <-n.leave:
		leaving = true
		n.log.Info("stopping because the node left its cluster")
	case err = <-failed:
		if !errors.As(err, new(OutdatedReplicaError)) {
			n.log.Error("stopping because a component failed") // the caller prints the error
		}
	}
	gate.end()
	joinToken.end()
	tokenRequests.end()
	departure.end()
	drain.end()
	departed := n.handover.Departed()

	// Stop in reverse order: close the listeners, deliver what is queued, and only then stop Raft and close the data.
	timeout := n.options.StopTimeout
	limit, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	n.cluster.StopBy(time.Now().Add(timeout)) // Raft outlasts the listeners by seconds, but nothing may rely on it now
	before := n.native.Stats()
	state.end()
	var dropped int
	if leaving || departed { // HTTP stays open to report the progress, and the hand-over does not count towards the timeout
		n.handover.Begin()
		n.stopListeners(limit, n.stopRMR, n.nats.Shutdown, n.stopIce)
		dropped = n.stopSending(limit)
		deadline, _ := limit.Deadline()
		rest := time.Until(deadline)
		if n.options.LeaveOnStop { // the signal has requested this hand-over
			ctx = context.WithoutCancel(ctx)
		} else if !leaving { // a removed node may have accepted events since its last hand-over
			ctx, cancel = context.WithTimeout(context.Background(), rest/4)
			defer cancel()
			rest -= rest / 4
		}
		n.handover.Give(ctx)
		limit, cancel = context.WithTimeout(context.Background(), rest)
		defer cancel()
		n.stopListeners(limit, n.stopHTTP)
		listeners.Wait()
	} else {
		n.stopListeners(limit, n.stopRMR, n.nats.Shutdown, n.stopIce, n.stopHTTP)
		listeners.Wait()
		dropped = n.stopSending(limit)
	}
	n.stopValues(limit)
	order.end()
	reports.end()
	saved, lost := n.hub.Save(limit)
	left = Undelivered{Events: dropped + saved + lost, Saved: saved}
	left.Events += int(n.native.Stats().Dropped - before.Dropped)
	if n.standing.stage.Load() == stageAborted {
		left.Events += int(n.heldDrops.events.Load())
	}
	setAside.end()
	growth.end()
	warnings.end()
	federation.end()
	sources.end()
	prober.end()
	manager.end()
	native.end()
	refills.end()
	values.end()
	hub.end()
	leaders.end()
	certs.end()
	hook.end()
	presence.end()
	deadline, _ := limit.Deadline()
	n.cluster.StopBy(deadline)
	core.end()
	n.restoreSpoolOwner()
	n.held.release()
	if portErr := n.port.Shutdown(limit); portErr != nil {
		n.log.Warn("peer port shutdown timed out", "error", portErr)
	}
	// Closing the port drops the events that other nodes have not accepted. Drain waits until they are counted.
	left.Events += n.native.Drain(limit) + int(n.native.Stats().DroppedBetween-before.DroppedBetween)
	return left, errors.Join(err, firstError(failed, err))
}

// Close releases a node that will not be run.
func (n *Node) Close() { n.abandon() }

// firstError returns an error that a component reported during shutdown, unless there already is one.
func firstError(failed chan error, already error) error {
	select {
	case err := <-failed:
		if already == nil {
			return err
		}
	default:
	}
	return nil
}

func startPart(failed chan<- error, run func(context.Context) error) *part {
	ctx, cancel := context.WithCancel(context.Background())
	p := &part{stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if err := run(ctx); err != nil {
			failed <- err
		}
	}()
	return p
}

func (p *part) end() {
	p.stop()
	<-p.done
}

// awaitState makes the node accept events and messages once its replica has caught up. Before that, they would miss the
// latest subscribers and routes.
func (n *Node) awaitState(ctx context.Context) error {
	awaitCurrent := n.cluster.AwaitCurrent
	if n.options.IceService.Replica != nil {
		awaitCurrent = n.cluster.AwaitCurrentWhilePeersRun
	}
	if err := awaitCurrent(ctx); err != nil && ctx.Err() == nil {
		n.log.Warn("forwarding by the local replica, which may lack the latest changes", "why", err)
	}
	n.awaitReplicas(ctx)
	n.awaitReplicaVote(ctx)
	var lookups sync.WaitGroup
	lookups.Go(func() { n.handover.FindTakers(ctx) })
	lookups.Go(func() { n.awaitValues(ctx) })
	n.awaitSubscriptions(ctx)
	lookups.Wait()
	n.hangUpOnNonVoters()
	err := n.prepare(ctx)
	if err != nil || ctx.Err() != nil || n.standing.stopping() {
		n.ice.Drain(true) // waiting clients must not be told that their topics are gone
		n.standing.advance(stageStarting, stageAborted)
	} else {
		n.hub.Resume()
		n.standing.advance(stageStarting, stageStarted)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// awaitReplicas waits until a new replicated service accepts changes.
func (n *Node) awaitReplicas(ctx context.Context) {
	for n.options.IceService.Replica != nil && ctx.Err() == nil {
		changed := n.cluster.Changed()
		if v := n.cluster.View(); v.ClusterID != "" && v.ExpectedVoters == 0 {
			return
		}
		wake.On(ctx, changed)
	}
}

// awaitReplicaVote briefly delays the start of a replica that has no vote yet. IceGrid knows no readiness, so an operator
// may stop the next replica as soon as this one serves.
func (n *Node) awaitReplicaVote(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	for n.options.IceService.Replica != nil {
		changed := n.cluster.Changed()
		if !awaitsVote(n.cluster.View(), n.cluster.ID()) || !wake.On(ctx, changed) {
			return
		}
	}
}

// serveListeners serves all listeners.
func (n *Node) serveListeners(wg *sync.WaitGroup, failed chan<- error) {
	serve := func(f func() error) {
		wg.Go(func() {
			if err := f(); err != nil && !n.standing.stopping() {
				failed <- err
			}
		})
	}
	for _, l := range n.sockets.ice {
		admitted := n.admit(l.Listener, standing.Connection)
		admitted.firstStart = n.options.Hooks.FirstStart
		serve(func() error { return n.ice.ServeRole(admitted, l.transport, l.role) })
	}
	for _, p := range n.sockets.packets {
		serve(func() error {
			n.standing.awaitStart(context.Background()) // a stop ends the wait
			return n.ice.ServePacketRole(admittingPackets{p.PacketConn, n.standing.refuses(standing.Traffic)}, p.role)
		})
	}
	serve(n.serveLinks)
	n.starting.Release()
	for _, end := range n.httpResults {
		serve(func() error { return <-end })
	}
	n.serveRMR(serve)
	for _, l := range n.sockets.plain["nats"] {
		serve(func() error { return n.nats.Serve(n.admit(l, standing.Connection)) })
	}
	for _, l := range n.sockets.plain["nats-ws"] {
		serve(func() error { return n.nats.ServeWebSocket(n.admit(l, standing.Connection)) })
	}
	for _, l := range n.sockets.plain["nbi"] {
		serve(func() error { return n.nbi.Serve(l) })
	}
}

// stopListeners shuts down protocol adapters within half of the remaining time. A stalled client must not use up
// the time needed to deliver queued events.
func (n *Node) stopListeners(ctx context.Context, stops ...func(context.Context)) {
	n.standing.advance(stageStarted, stageStopping) // from now on an error from Serve is expected
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	var all sync.WaitGroup
	for _, stop := range stops {
		all.Go(func() { stop(ctx) })
	}
	all.Wait()
}

func (n *Node) stopHTTP(ctx context.Context) {
	if err := n.http.Shutdown(ctx); err != nil {
		n.log.Warn("http shutdown timed out", "error", err)
	}
}

func (n *Node) stopIce(ctx context.Context) {
	if err := n.ice.Shutdown(ctx); err != nil {
		n.log.Warn("ice shutdown timed out", "error", err)
	}
}

// leftCluster makes Run stop the node.
func (n *Node) leftCluster() { n.leaveOnce.Do(func() { close(n.leave) }) }
