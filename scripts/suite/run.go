package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/operator"
	"floe/scripts/suite/replay"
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
	// latestLog holds the records of the latest workload.
	latestLog *history.Log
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
	latest     *workload.Latest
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
		{&r.relayLog, relayFile}, {&r.latestLog, latestFile}} {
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
	if r.latest != nil {
		r.latest.Close()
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
		r.pathLog.Close(), r.steeringLog.Close(), r.relayLog.Close(), r.latestLog.Close())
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

func (r *run) phase(name string) { r.log.Note("phase", "", name, nil) }

func (r *run) printProgress(format string, args ...any) {
	fmt.Printf("%6.1fs  %s\n", time.Duration(r.log.Now()).Seconds(), fmt.Sprintf(format, args...))
}
