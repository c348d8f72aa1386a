package main

import "time"

const groupsSuite, groupName = "groups", "workers"

func init() {
	suites[groupsSuite] = suite{
		usage:   "scripts/bench groups: durable queue groups with nats.go on both sides, compared with JetStream\n",
		rows:    groupRows,
		prepare: (*bench).prepareNATS,
	}
}

const (
	goodEvents metric = "good events/s"    // of a drain
	goodDelay  metric = "median delay, µs" // of the good events at a steady rate, from the publisher's call to the worker
)

var (
	groupRates    = &table{title: "Queue groups beside JetStream", metrics: []metric{delivered, cpuEvent, peak}}
	groupFailures = &table{title: "Events that workers refuse", metrics: []metric{goodEvents, goodDelay}}
)

func groupRows(o *options) []row {
	scale := o.seconds
	if o.short {
		scale /= 20
	}
	one, two := natsCluster{nodes: 1, jetStream: true}, natsCluster{nodes: 2, jetStream: true}
	times := func(n float64) []target { return []target{{metric: delivered, ratio: true, atLeast: true, limit: n}} }
	drainTargets := times(1.3)
	if o.baseline != "" {
		drainTargets = times(0.95)
	}
	noWorse := []target{{metric: goodEvents, ratio: true, atLeast: true, limit: 1}, {metric: goodDelay, ratio: true, limit: 1}}
	// JetStream syncs each event, so storing a backlog takes most of the suite's time.
	length, stored := secondsToDuration(2*scale), int(50_000*scale)
	draining := "draining " + groupDigits(int64(stored)) + " events, "
	return []row{
		{name: "1 waiting publisher, 1 worker", table: groupRates, targets: times(1), short: true,
			runner: groupPublishing{natsCluster: one, connections: 1, workers: 1, length: length}},
		{name: "64 waiting publishers on 64 connections, 4 workers", table: groupRates, targets: times(4),
			runner: groupPublishing{natsCluster: one, connections: 64, workers: 4, length: length}},
		{name: "PublishAsync with 4,000 outstanding, 4 workers", table: groupRates, targets: times(4), short: true,
			runner: groupPublishing{natsCluster: one, outstanding: 4000, workers: 4, length: length}},
		{name: "jobs of 10 ms, 20 workers with a prefetch of 1", table: groupRates, targets: times(1), short: true,
			runner: groupDrain{natsCluster: one, workers: 20, good: int(4000 * scale), job: 10 * time.Millisecond,
				settings: groupSettings{prefetch: 1}}},
		{name: draining + "1 worker", table: groupRates, targets: drainTargets, short: true,
			runner: groupDrain{natsCluster: one, workers: 1, good: stored}},
		{name: draining + "1 worker on another node", table: groupRates, targets: drainTargets,
			runner: groupDrain{natsCluster: two, workers: 1, good: stored}},
		// A consumer of JetStream stops at 1,000 unacknowledged events.
		{name: "beside 1,000 waiting repeats, " + draining + "1 worker", table: groupRates, floeOnly: true, short: true,
			targets: []target{{metric: delivered, atLeast: true, limit: 0.7, of: []string{draining + "1 worker"}}},
			runner:  groupDrain{natsCluster: one, workers: 1, good: stored, bad: badEvents{every: 2, limit: 1000}, nakDelay: time.Hour}},
		{name: "10 % bad events, 4 workers", table: groupFailures, targets: noWorse, short: true,
			runner: groupRefusals{natsCluster: one, every: 10, good: int(20_000 * scale), length: length}},
	}
}
