package main

import "fmt"

const orderedSuite = "ordered"

func init() {
	suites[orderedSuite] = suite{
		usage:   "scripts/bench ordered: ordered Ice subscribers over tcp, ssl and ws, compared with IceStorm; needs two cores\n",
		rows:    func(o *options) []row { return orderedRows(o.seconds) },
		prepare: (*bench).prepareIce,
	}
}

var (
	orderedTable   = &table{title: "Ordered subscribers", metrics: throughputMetrics}
	transportTable = &table{title: "Ordered subscribers over ssl and ws", metrics: throughputMetrics}
)

// orderedRows returns the rows with ordered subscribers. Each event takes a round trip, whose time depends more on the
// kernel's placement of the two ends than on the server. So all processes are pinned, alike for both sides.
func orderedRows(seconds float64) []row {
	var all []row
	for _, s := range topologies {
		all = append(all, orderedRow(s, "tcp", 256, seconds))
		if s == oneToOne || s.link == linkSecond { // with large events, floe is behind
			all = append(all, orderedRow(s, "tcp", 4096, seconds))
		}
	}

	for _, transport := range []string{"ssl", "ws"} {
		all = append(all, orderedRow(oneToOne, transport, 256, seconds))
	}
	return all
}

func orderedRow(s topology, transport string, size int, seconds float64) row {
	r := throughputRow(s, "ordered", size, seconds)
	l := r.runner.(load)
	l.transport = transport
	l.placement = apart
	r.runner = l

	if transport != "tcp" {
		r.name = fmt.Sprintf("ordered over %s, %s", transport, sizeText(size))
		r.table = transportTable
	}
	return r
}
