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
		for _, size := range []int{16, 256, 4096} {
			all = append(all, orderedRow(s, "tcp", size, apart, seconds))
		}
	}
	for _, size := range []int{256, 4096} {
		all = append(all, orderedRow(oneToOne, "tcp", size, together, seconds))
	}

	for _, transport := range []string{"ssl", "ws"} {
		for _, at := range []placement{apart, together} {
			for _, size := range []int{256, 4096} {
				all = append(all, orderedRow(oneToOne, transport, size, at, seconds))
			}
		}
	}
	return all
}

func orderedRow(s topology, transport string, size int, at placement, seconds float64) row {
	r := throughputRow(s, "ordered", size, seconds)
	l := r.runner.(load)
	l.transport = transport
	l.placement = at
	r.runner = l

	if transport != "tcp" {
		r.name = fmt.Sprintf("ordered over %s, %s", transport, sizeText(size))
		r.table = transportTable
	}
	if at == together {
		r.name += ", same core"
	}
	return r
}
