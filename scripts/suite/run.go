package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/operator"
	"floe/scripts/suite/replay"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
	"floe/scripts/suite/workload"
)

// run holds the state of a failure run in progress.
type run struct {
	options options
	// lab is nil if the user started the cluster.
	lab   *lab.Lab
	nodes []workload.Node
	// far holds the nodes of the second cluster, if there is one.
	far []workload.Node
	// maxGap limits each sample of an expectation. Only tests change it.
	maxGap time.Duration
	// patience is for symptom.Witness. Only tests set it.
	patience time.Duration
	log      *history.Log
	sent     *history.Log
	got      *history.Log
	// messages is the log of RMR messages.
	messages *history.Log
	// backlogLog, natsLog, relayLog, durableLog, programLog and pathLog hold the records of those workloads.
	backlogLog, natsLog, relayLog, durableLog, programLog, pathLog *history.Log
	// steeringLog holds the events on the topics that change.
	steeringLog *history.Log
	// linkSent and linkGot are like sent and got, for the federation workload.
	linkSent, linkGot *history.Log

	// watch polls the first cluster, and watchFar the second.
	watch, watchFar *watcher
	runInfo         runInfo
	// gathered accumulates the Raft log entries that were copied from the nodes during the run.
	gathered replay.Gather
	// gathering guards gathered and the scratch directory for copies of logs.
	gathering sync.Mutex

	graph      *workload.Graph
	routes     *workload.Routes
	meids      *workload.MEIDs
	apps       *workload.Apps
	events     *workload.Events
	steering   *workload.Steering
	members    *workload.Members
	bursts     *workload.Bursts
	bulk       *workload.Bulk
	backlogs   *workload.Backlogs
	nats       *workload.NATS
	relay      *workload.Relay
	durable    *workload.Durable
	probe      *workload.Probe
	federation *workload.Federation
	paths      *workload.Paths
	records    *workload.Records
	farRecords *workload.Records
	programs   *workload.Programs
	// operator is nil unless the run has programs. Its procedures change nodes and far.
	operator *operator.Operator
	// stopChanges ends the workloads' changes, and waits for those in flight.
	stopChanges func()
	// stopBalancer is nil unless the run has a balancer.
	stopBalancer func()
}

func newRun(o options, l *lab.Lab, nodes []workload.Node) (*run, error) {
	r := &run{options: o, lab: l, nodes: nodes, runInfo: newRunInfo(o, l), maxGap: maxGap}
	r.runInfo.Schedule, r.runInfo.Impossible = o.plan().Steps, o.impossible()
	if o.scenario != nil {
		r.runInfo.ScenarioName = filepath.Base(o.scenarioPath)
	}
	start := time.Now()
	r.runInfo.Date = start.UTC()
	for _, f := range []struct {
		log  **history.Log
		name string
	}{{&r.log, historyFile}, {&r.sent, sentFile}, {&r.got, gotFile}, {&r.messages, messageFile},
		{&r.backlogLog, backlogFile}, {&r.natsLog, natsFile}, {&r.linkSent, linkSentFile}, {&r.linkGot, linkGotFile},
		{&r.durableLog, durableFile}, {&r.programLog, programFile}, {&r.pathLog, pathFile}, {&r.steeringLog, steeringFile},
		{&r.relayLog, relayFile}} {
		log, err := history.Create(filepath.Join(o.Report, f.name), start)
		if err != nil {
			return nil, err
		}
		*f.log = log
	}
	if l != nil {
		l.OnProcess = r.log.NoteProcess
	}
	if l != nil && !o.hasNeighbor() {
		var err error
		if r.far, err = labNodes(l, l.Site(true)); err != nil {
			return nil, err
		}
	}
	r.watch = &watcher{log: r.log, nodes: r.nodes}
	r.watchFar = &watcher{log: r.log, nodes: r.far}
	if o.Workload.operated() {
		if err := r.createOperator(); err != nil {
			return nil, err
		}
	}
	if o.RoundTrip > 0 {
		setRoundTrip := l.SetRoundTrip
		if o.farNames() == nil {
			setRoundTrip = l.SetLocalRoundTrip
		}
		if err := setRoundTrip(o.RoundTrip); err != nil {
			return nil, fmt.Errorf("--round-trip: %w", err)
		}
	}
	if o.Balancer {
		stop, err := l.StartBalancer()
		if err != nil {
			return nil, err
		}
		r.stopBalancer = stop
	}
	if o.byHand() {
		r.watch.symptoms = &symptoms{printf: r.printProgress}
	}
	r.probe = &workload.Probe{Log: r.log}
	r.createWorkloads()
	return r, r.runInfo.save(o.Report)
}

// close stops the subscribers and RMR applications and closes the logs.
func (r *run) close() error {
	if r.stopBalancer != nil {
		r.stopBalancer()
	}
	if r.events != nil {
		r.events.Close()
		r.steering.Close()
	}
	if r.federation != nil {
		r.federation.Release()
		r.federation.Events.Close()
	}
	if r.bursts != nil {
		r.bursts.Close()
	}
	if r.apps != nil {
		r.apps.Close()
	}
	if r.backlogs != nil {
		r.backlogs.Close()
	}
	if r.nats != nil {
		r.nats.Close()
	}
	if r.relay != nil {
		r.relay.Close()
	}
	if r.durable != nil {
		r.durable.Close()
	}
	if r.paths != nil {
		r.paths.Close()
	}
	if r.records != nil {
		r.records.Close()
	}
	if r.farRecords != nil {
		r.farRecords.Close()
	}
	if r.programs != nil {
		r.programs.Close()
	}
	return errors.Join(r.log.Close(), r.sent.Close(), r.got.Close(), r.messages.Close(), r.backlogLog.Close(),
		r.natsLog.Close(), r.linkSent.Close(), r.linkGot.Close(), r.durableLog.Close(), r.programLog.Close(),
		r.pathLog.Close(), r.steeringLog.Close(), r.relayLog.Close())
}

// execute starts the cluster and runs the safety and liveness phases. An error means that the run is invalid and the
// guarantees were not tested.
func (r *run) execute(ctx context.Context) error {
	if err := r.start(ctx); err != nil {
		return err
	}
	var background sync.WaitGroup
	watching, stopWatching := context.WithCancel(ctx)
	r.watchNodes(watching, &background)
	background.Go(func() { watchMachine(watching, r.log) })
	if r.lab != nil && r.operator == nil {
		background.Go(func() { r.gather(watching) })
	}
	working, stopWorking := context.WithCancel(ctx)
	r.work(working, &background)

	err := r.phases(ctx)
	stopWorking()
	stopWatching()
	background.Wait()
	r.probe.Wait()
	if err == nil && ctx.Err() == nil {
		err = r.finish(ctx)
		if r.lab != nil {
			r.checkHealth(ctx)
		}
	}
	return errors.Join(err, ctx.Err(), r.runInfo.save(r.options.Report))
}

// watchNodes polls the nodes of both clusters in the background until ctx is done.
func (r *run) watchNodes(ctx context.Context, background *sync.WaitGroup) {
	background.Go(func() { r.watch.run(ctx) })
	background.Go(func() { r.watchFar.run(ctx) })
}

// phases runs the phases during which the workloads are active.
func (r *run) phases(ctx context.Context) error {
	if err := r.awaitDeliveries(ctx); err != nil {
		return err
	}
	if r.federation != nil {
		if err := r.awaitLinks(ctx); err != nil {
			return err
		}
	}
	began := r.log.Now()
	if err := r.safety(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if r.options.byHand() {
		return r.awaitCalm(ctx, began)
	}
	if err := r.steady(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	r.liveness(ctx)
	return nil
}

// start forms the cluster, unless the user has, and sets up the workloads.
func (r *run) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if r.lab != nil {
		err := r.formCluster(ctx)
		if _, exited := errors.AsType[*lab.StartError](err); exited && len(r.options.NodeFlags) > 0 {
			return &inputError{fmt.Errorf("with the node flags %s, %w", strings.Join(r.options.NodeFlags, " "), err)}
		}
		if err != nil {
			return err
		}
	} else {
		r.watch.pollOnce(ctx)
	}
	if err := r.setUp(ctx); err != nil {
		return err
	}
	// A slow start must not shorten the fault-free phase.
	r.options.Started = max(r.options.Started, time.Now().Add(-setUpTime).UnixNano())
	r.printProgress("the cluster is up: %d nodes, faults begin; times count from %s", len(r.everyNode()),
		r.runInfo.Date.Format("15:04:05.000 MST"))
	return r.runInfo.save(r.options.Report)
}

func (r *run) formCluster(ctx context.Context) error {
	if r.options.injects(schedule.Bootstrap) && r.operator == nil {
		if err := r.bootstrap(ctx); err != nil {
			return err
		}
	}
	if err := startNodes(ctx, r.lab, r.nodes); err != nil {
		return err
	}
	if r.far != nil {
		if err := startNodes(ctx, r.lab, r.far); err != nil {
			return err
		}
	}
	if r.lab.TLS && r.operator == nil { // a new cluster knows no token
		if err := r.useToken(ctx); err != nil {
			return err
		}
	}
	if r.deniesByDefault() {
		if err := r.denyByDefault(ctx); err != nil {
			return err
		}
	}
	if r.lab.Advertise {
		if err := checkAdvertised(ctx, r.nodes[0]); err != nil {
			return err
		}
	}
	r.watch.digests(ctx, r.nodes)
	for i := range r.nodes {
		r.gatherFrom(i) // before a large change causes the first entries to be compacted
	}
	return nil
}

// safety runs the phase in which the planned faults are injected.
func (r *run) safety(ctx context.Context) error {
	r.phase("safety")
	if r.options.scenario != nil || !r.options.byHand() {
		return r.play(ctx)
	}
	end := r.options.deadline().Add(-r.options.Time * 3 / 10)
	limit, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	r.printProgress("inject your faults during the next %s", time.Until(end).Round(time.Second))
	<-limit.Done()
	return nil
}

func (r *run) nemesis() *nemesis.Nemesis {
	n := &nemesis.Nemesis{Log: r.log, Leader: r.watch.leader, NonVoters: r.options.nonVoters(), Clients: r,
		Far: r.options.farNames(), Witness: &symptom.Witness{Nodes: r.everyNode(), Lab: r.lab, Patience: r.patience}}
	if r.lab != nil {
		n.Lab = nemesis.InLab(r.lab, r.options.size())
		if r.options.hasSpare() {
			n.Spare = r.lab.Nodes[r.options.size()].Name
		}
	} else {
		n.Hook = &r.options.user.hook
	}
	if r.federation != nil {
		n.Operator = operator.FarRecovery{Lab: r.lab, Nodes: r.options.cluster().Names}
	}
	if r.paths != nil {
		n.Operator = operator.NewPaths(r.lab)
	}
	if r.operator != nil {
		n.Operator, n.Far = followedOperator{r.operator, r}, r.options.machines()[lab.FarSite]
		n.Witness.Nodes = slices.Concat(r.watch.nodes, r.watchFar.nodes)
	}
	n.Progress = r.printProgress
	if r.options.scenario == nil {
		n.Deadline = r.options.deadline()
	}
	return n
}

// leaveOut lists faults for which a random run has no time left, in its output and in its report.
func (r *run) leaveOut(steps ...schedule.Step) {
	for _, s := range steps {
		omission := check.Omission{What: s.What(), Reason: "it would have started after --time"}
		r.printProgress("left out: %s (%s)", omission.What, omission.Reason)
		r.runInfo.Unchecked = append(r.runInfo.Unchecked, omission)
	}
}

// minSteadyTime returns how long a lasting fault must be in place for the majority's service to be checked. Disk faults
// need longer: floe takes a while to give up on a hung disk, and a slow disk may be the leader's.
func minSteadyTime(k schedule.Kind) time.Duration {
	if k == schedule.DiskHang || k == schedule.DiskSlow {
		return 15 * time.Second
	}
	return 4 * time.Second
}

// steady runs the first third of the liveness phase, in which a fault stays on a minority and the majority must serve.
func (r *run) steady(ctx context.Context) error {
	s := r.options.plan().Lasting
	if s == nil || r.runInfo.Flaws != nil {
		return nil
	}
	// A replaced node is ready before it votes. Until it votes, a fault on a minority of the nodes could cost the
	// quorum.
	waiting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := poll(waiting, "all nodes to be voters", func() error { return allVote(waiting, r.nodes) }); err != nil {
		r.runInfo.Flaws = []check.Omission{{What: "lasting " + s.What(), Reason: "could not run: " + err.Error()}}
		return nil
	}
	if r.options.scenario == nil && time.Now().After(r.options.deadline()) {
		r.leaveOut(*s)
		return nil
	}
	r.phase("steady fault")
	outcome, err := r.nemesis().Hold(ctx, *s, func(victims []string) {
		r.printProgress("lasting fault: %s", s.What())
		if s.Length >= minSteadyTime(s.Kind) { // otherwise too short to check
			r.runInfo.Steady = check.Span{Start: r.log.Now(), End: r.log.Now() + int64(s.Length)}
			r.runInfo.Majority = slices.DeleteFunc(slices.Clone(r.runInfo.servingNodes()),
				func(name string) bool { return slices.Contains(victims, name) })
		}
	})
	r.runInfo.add(outcome)
	return err
}

// minQuietTime is how long the workloads continue, at least, after all nodes are ready again.
const minQuietTime = 5 * time.Second

// liveness runs the fault-free phase, in which every node must serve. It extends the run if the faults ended so late
// that the nodes would not get the full recoveryLimit.
func (r *run) liveness(ctx context.Context) {
	r.phase("liveness")
	r.runInfo.Calm.Start = r.log.Now()
	r.printProgress("all faults are healed")
	waiting, cancel := context.WithDeadline(ctx, r.options.until(time.Now(), recoveryLimit))
	defer cancel()
	if err := awaitReady(waiting, r.everyNode()); err != nil {
		r.log.Note("phase", "", err.Error(), nil) // the checks report the failure
		r.runInfo.Flaws = append(r.runInfo.Flaws, check.Omission{What: "the final heal", Reason: err.Error()})
		return
	}
	r.runInfo.QuietFrom = r.log.Now()
	r.printProgress("all nodes are ready again, %s after the last heal",
		time.Duration(r.runInfo.QuietFrom-r.runInfo.Calm.Start).Round(time.Millisecond))
	if r.backlogs != nil {
		r.backlogs.Release()
	}
	if r.durable != nil {
		r.durable.Release()
	}
	quiet, cancel := context.WithDeadline(ctx, r.options.until(time.Now(), minQuietTime))
	defer cancel()
	if r.federation != nil {
		r.federation.Release()
		_ = r.awaitLinks(ctx) // the checks report a link that stays down
	}
	<-quiet.Done()
}

// finish waits for the last events and reads the final state.
func (r *run) finish(ctx context.Context) error {
	r.phase("final reads")
	r.runInfo.Calm.End = r.log.Now()
	r.runInfo.LeaderChanges = r.watch.changes()
	if r.paths != nil {
		r.finishPaths(ctx)
		return nil
	}
	if r.operator != nil {
		r.finishProcedures(ctx)
		return nil
	}
	if r.backlogs != nil {
		r.backlogs.Finish(ctx)
	}
	if r.nats != nil {
		r.nats.Settle(ctx, r.natsComplete)
	}
	if r.relay != nil {
		r.relay.Settle(ctx, r.relayComplete)
	}
	if r.bursts != nil {
		r.runInfo.Bursts = r.bursts.Finish()
	}
	if r.events != nil {
		settling, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		r.events.Settle(settling, r.complete)
	}
	if r.federation != nil {
		settling, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		r.federation.Events.Settle(settling, r.linksComplete)
	}
	if r.durable != nil {
		r.durable.Finish(ctx)
	}
	r.finishRecords(ctx)
	routes := ""
	for _, step := range []func(context.Context){
		func(ctx context.Context) { routes = workload.Final(ctx, r.log, r.serving()) },
		func(ctx context.Context) { r.watch.digests(ctx, r.serving()) },
		func(ctx context.Context) {
			if r.apps != nil {
				r.apps.Finish(ctx, routes)
			}
		},
	} {
		// Each step has its own timeout, so that one that times out does not make the next ones fail.
		within, cancel := context.WithTimeout(ctx, finalTime)
		step(within)
		cancel()
	}
	return nil
}

const (
	// settleTime limits the wait for late events, and finalTime each of the final reads. Both usually finish at once.
	settleTime = time.Minute
	finalTime  = 30 * time.Second
)

// complete reports whether every event that was published outside a fault has been delivered.
func (r *run) complete() bool {
	if r.options.Time > 2*time.Minute {
		return false // reading the logs would take longer than waiting for deliveries to stop
	}
	result, err := eventResult(r.runInfo, r.options.Report)
	return err == nil && result.LostAfterFaults == 0 && r.steeringComplete()
}

// natsComplete reports whether the NATS messages that have arrived so far pass all checks.
func (r *run) natsComplete() bool {
	records, err := natsRun(r.runInfo, r.options.Report)
	return err == nil && !slices.ContainsFunc(check.NATS(records), check.Verdict.IsBroken)
}

func (r *run) phase(name string) { r.log.Note("phase", "", name, nil) }

func (r *run) printProgress(format string, args ...any) {
	fmt.Printf("%6.1fs  %s\n", time.Duration(r.log.Now()).Seconds(), fmt.Sprintf(format, args...))
}
