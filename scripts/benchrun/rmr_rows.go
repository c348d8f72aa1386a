package main

import "slices"

const rmrSuite = "rmr"

func init() {
	suites[rmrSuite] = suite{
		usage:   "scripts/bench rmr: route tables and RMR messages\n",
		rows:    func(o *options) []row { return rmrRows(o.seconds) },
		prepare: (*bench).prepareRMR,
		rounds:  slowRounds,
	}
}

var (
	loadTable = &table{title: "Loading routes", metrics: []metric{
		readable, acked, loadCPU, createDelay, controlDelay, leaderRSS, leaderAnon, followerRSS, followerAnon,
	}}
	forwardTable     = &table{title: "Forwarding messages", metrics: []metric{messages, cpuMessage, loss, cores}, noteClientLimit: true}
	callTable        = &table{title: "RMR calls", metrics: []metric{p50, p99, directP50, directP99}}
	routeChangeTable = &table{title: "Distributing a route change", metrics: []metric{lastAck, worstAck}}
	listenerTable    = &table{title: "Distributing a route change to passive applications",
		metrics: []metric{reachP99, failoverP99}}
)

// rmrRows returns all RMR rows in table order. seconds is how long each sender runs.
func rmrRows(seconds float64) []row {
	all := slices.Concat(loadRows(), forwardRows(seconds))
	return append(all,
		row{
			name: "call and reply, 256 B", table: callTable, floeOnly: true, short: true,
			runner: roundTrip{size: 256, calls: max(100, int(1000*seconds))},
		},
		row{
			name: "1,000 applications, 3 nodes", table: routeChangeTable, floeOnly: true, short: true,
			runner: routeChange{3, 1000}, targets: []target{{metric: worstAck, limit: 2000}},
		},
		row{
			name: "1,000 passive applications", table: listenerTable, floeOnly: true, runner: listeners{1000},
			targets: []target{{metric: reachP99, limit: 1000}, {metric: failoverP99, limit: 3000}},
		},
		row{
			name: "subscriptions, 50 applications", table: subscriptionTable, floeOnly: true,
			runner: ricSubscriptions{50}, targets: []target{{metric: lostIndications}},
		})
}

func loadRows() []row {
	unhindered := target{metric: createDelay, limit: 50}
	return []row{
		{
			name: "100,000 routes, 3 nodes", table: loadTable, floeOnly: true, short: true,
			runner:  tableLoad{nodes: 3, entries: 100_000},
			targets: []target{{metric: readable, limit: 1000}, unhindered},
		},
		{
			name: groupDigits(mapSize) + " MEIDs, 3 nodes", table: loadTable, floeOnly: true, short: true,
			runner: tableLoad{nodes: 3, meids: mapSize},
			targets: []target{
				{metric: readable, limit: 3000}, unhindered, {metric: leaderRSS, limit: 250}, {metric: followerRSS, limit: 250},
			},
		},
	}
}

func forwardRows(seconds float64) []row {
	return []row{
		forwardRow("1 receiver, 256 B", forward{size: 256, receivers: 1, seconds: seconds}),
		forwardRow("4 receivers, 256 B", forward{size: 256, receivers: 4, seconds: seconds}),
		forwardRow("1 receiver, 256 B, by MEID among 1,000,000", forward{size: 256, receivers: 1, byMEID: true,
			seconds: seconds}),
		forwardRow("1 receiver, 256 B, overloaded", forward{size: 256, receivers: 1, flood: true, seconds: seconds}),
	}
}

// forwardRow returns a forwarding row. It has a target of no loss, unless the sender floods floe.
func forwardRow(name string, w forward) row {
	r := row{name: name, table: forwardTable, runner: w, short: w.receivers == 1 && !w.flood}
	r.targets = []target{{metric: messages, atLeast: true, limit: 300_000}}
	if !w.flood {
		r.targets = append(r.targets, target{metric: loss})
	}
	return r
}
