package main

import "fmt"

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
	lookupTable = &table{title: "Looking up a message's route", metrics: []metric{perOp, allocs}}
	loadTable   = &table{title: "Loading routes", metrics: []metric{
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
	all := lookupRows()
	for _, nodes := range []int{1, 3} {
		all = append(all, loadRows(nodes)...)
	}
	all = append(all, forwardRows(seconds)...)
	for _, size := range []int{16, 256, 4096} {
		all = append(all, row{
			name: "call and reply, " + sizeText(size), table: callTable, floeOnly: true, short: size == 256,
			runner: roundTrip{size: size, calls: max(100, int(1000*seconds))},
		})
	}
	for _, c := range []routeChange{{1, 100}, {1, 1000}, {3, 100}, {3, 1000}} {
		r := row{
			name: counted(c.apps, "application") + ", " + counted(c.nodes, "node"), table: routeChangeTable,
			floeOnly: true, runner: c,
			short: c.apps == 100 && c.nodes == 1,
		}
		if c.apps == 1000 {
			r.targets = []target{{metric: worstAck, limit: 2000}}
		}
		all = append(all, r)
	}
	for _, apps := range []int{100, 1000} {
		all = append(all, row{
			name: counted(apps, "passive application"), table: listenerTable, floeOnly: true, runner: listeners{apps},
			targets: []target{{metric: reachP99, limit: 1000}, {metric: failoverP99, limit: 3000}},
		})
	}
	for _, apps := range []int{5, 50} {
		all = append(all, row{
			name: "subscriptions, " + counted(apps, "application"), table: subscriptionTable, floeOnly: true,
			runner: ricSubscriptions{apps}, targets: []target{{metric: lostIndications}},
		})
	}
	return all
}

func lookupRows() []row {
	types := []target{{metric: perOp, limit: 100}, {metric: allocs}}
	meids := []target{{metric: perOp, limit: 200}, {metric: allocs}}
	return []row{
		{name: "by type and subscription id", table: lookupTable, targets: types, floeOnly: true, runner: lookup{"^BenchmarkLookupType$/^exact$"}, short: true},
		{name: "by type alone", table: lookupTable, targets: types, floeOnly: true, runner: lookup{"^BenchmarkLookupType$/^fallback$"}},
		{name: "by type, with a member of the group", table: lookupTable, targets: types, floeOnly: true, runner: lookup{"^BenchmarkLookupType$/^exact_and_pick$"}},
		{name: "by MEID among 1,000,000", table: lookupTable, targets: meids, floeOnly: true,
			runner: lookup{"^BenchmarkLookupMEID$"}, short: true},
	}
}

// loadRows returns the rows that load routes. Only the large tables have targets.
func loadRows(nodes int) []row {
	var rows []row
	for _, entries := range []int{1000, 100_000} {
		r := row{
			name: fmt.Sprintf("%s routes, %s", groupDigits(int64(entries)), counted(nodes, "node")), table: loadTable,
			floeOnly: true,
			runner:   tableLoad{nodes: nodes, entries: entries},
		}
		if entries == 100_000 {
			r.short = nodes == 1
			r.targets = []target{{metric: readable, limit: 1000}, {metric: createDelay, limit: 50}}
		}
		rows = append(rows, r)
	}
	all := row{
		name: fmt.Sprintf("%s MEIDs, %s", groupDigits(mapSize), counted(nodes, "node")), table: loadTable,
		floeOnly: true, short: nodes == 3,
		runner:  tableLoad{nodes: nodes, meids: mapSize},
		targets: []target{{metric: readable, limit: 3000}, {metric: createDelay, limit: 50}, {metric: leaderRSS, limit: 250}},
	}
	if nodes > 1 {
		all.targets = append(all.targets, target{metric: followerRSS, limit: 250})
	}
	return append(rows, all)
}

func forwardRows(seconds float64) []row {
	var rows []row
	for _, to := range []int{1, 4} {
		for _, size := range []int{16, 256, 4096} {
			rows = append(rows, forwardRow(counted(to, "receiver")+", "+sizeText(size), forward{size: size,
				receivers: to, seconds: seconds}))
		}
	}
	return append(rows,
		forwardRow("1 receiver, 256 B, by MEID among 1,000,000", forward{size: 256, receivers: 1, byMEID: true,
			seconds: seconds}),
		forwardRow("4 receivers, 256 B, by MEID among 1,000,000", forward{size: 256, receivers: 4, byMEID: true,
			seconds: seconds}),
		forwardRow("1 receiver, 256 B, overloaded", forward{size: 256, receivers: 1, flood: true, seconds: seconds}),
	)
}

// forwardRow returns a forwarding row. It has a target of no loss, unless the sender floods floe.
func forwardRow(name string, w forward) row {
	r := row{name: name, table: forwardTable, runner: w, short: w.size == 256 && w.receivers == 1 && !w.flood}
	if w.size == 256 {
		r.targets = append(r.targets, target{metric: messages, atLeast: true, limit: 300_000})
	}
	if !w.flood {
		r.targets = append(r.targets, target{metric: loss})
	}
	return r
}
