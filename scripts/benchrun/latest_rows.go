package main

import "time"

const latestSuite = "latest"

func init() {
	suites[latestSuite] = suite{
		usage: `scripts/bench latest: topics with --latest on three nodes, compared with JetStream's key-value store;
  3 rounds; --seconds multiplies the number of updates
`,
		rows:    latestRows,
		prepare: (*bench).prepareNATS,
		rounds:  slowRounds,
	}
}

const (
	updateRate  metric = "updates/s"                // until every watcher has every last value
	skipped     metric = "% skipped"                // share of the updates that a watcher never got, averaged over the watchers
	cpuUpdate   metric = "CPU µs/update"            // of all servers together
	fillTime    metric = "writing all keys, ms"     // until every watcher has them
	catchUpTime metric = "a new subscriber, ms"     // from its subscription until it has every value
	nodeGrowth  metric = "node's memory growth, MB" // of the resident memory, on the node where it grew most

	crowdServed  metric = "% with all values"
	crowdMemory  metric = "node's peak memory, MB"
	slowestWait  metric = "slowest publish, ms" // until its receipt
	crowdArrival metric = "all have all values, ms"
)

var (
	latestRates   = &table{title: "Updates beside a key-value store", metrics: []metric{updateRate, skipped, cpuUpdate}}
	latestPaced   = &table{title: "A steady key", metrics: []metric{skipped}}
	latestDelays  = &table{title: "One update to all watchers", metrics: []metric{p50, p99}}
	latestGrowths = &table{title: "Many keys", metrics: []metric{fillTime, catchUpTime, nodeGrowth}}
	latestStalled = &table{title: "A crowd that reads late", metrics: []metric{crowdServed, crowdMemory}}
	latestCrowds  = &table{title: "A publisher beside a crowd", metrics: []metric{slowestWait, crowdArrival}}
)

// linearLimit is the factor by which ten times the keys may raise a cost. It allows a fifth for noise.
const linearLimit = 12

func latestRows(o *options) []row {
	scale := o.seconds
	if o.short {
		scale /= 5
	}

	noLater := func(m metric) []target { return []target{{metric: m, ratio: true, limit: 1}} }

	const fewKeys = "10,000 keys"
	var linear []target
	for _, m := range latestGrowths.metrics {
		linear = append(linear, target{metric: m, limit: linearLimit, of: []string{fewKeys}})
	}

	return []row{
		{name: "1,000 keys at full speed", table: latestRates, short: true,
			targets: []target{{metric: updateRate, ratio: true, atLeast: true, limit: 2}},
			runner:  latestRate{keys: 1000, passes: int(200 * scale)}},
		{name: "one key, 1,000 updates a second", table: latestPaced, runner: latestSteady{updates: int(2000 * scale)}},
		{name: "one update at a time", table: latestDelays, short: true, targets: noLater(p50),
			runner: latestDelay{keys: 1000, updates: int(1000 * scale)}},
		{name: fewKeys, table: latestGrowths, short: true, targets: noLater(catchUpTime), runner: latestKeys{keys: 10_000}},
		{name: "100,000 keys", table: latestGrowths, targets: linear, runner: latestKeys{keys: 100_000}},
		{name: "200 subscribers of ten values of 500 kB", table: latestStalled, floeOnly: true,
			targets: []target{{metric: crowdServed, atLeast: true, limit: 100}, {metric: crowdMemory, limit: 200}},
			runner:  stalledCrowd{subscribers: 200, keys: 10, size: 500_000, pause: 3 * time.Second}},
		{name: "500 subscribers of 10,000 keys", table: latestCrowds, floeOnly: true,
			targets: []target{{metric: slowestWait, limit: 300}}, runner: arrivingCrowd{subscribers: 500, keys: 10_000}},
	}
}
