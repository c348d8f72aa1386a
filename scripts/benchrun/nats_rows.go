package main

import "fmt"

func init() {
	suites[natsSuite] = suite{
		usage:   "scripts/bench nats: nats.go clients, compared with nats-server; --seconds multiplies the number of events\n",
		rows:    natsRows,
		prepare: (*bench).prepareNATS,
	}
}

const (
	natsSubscribed metric = "subscriptions/s" // from the first SUB until the server has confirmed the last
	natsRequests   metric = "requests/s"      // completed requests, sent one at a time
)

var (
	natsRates   = &table{title: "Throughput", metrics: []metric{delivered, cpuEvent, loss, peak, cores}, noteClientLimit: true}
	natsLatency = &table{title: "Request and reply", metrics: []metric{natsRequests, p50, p99, cpuEvent}}
	natsMany    = &table{title: "One subscription to each of many topics", metrics: []metric{natsSubscribed, delivered, cpuEvent, loss, peak}}
)

func natsRows(o *options) []row {
	scale := o.seconds
	if o.short {
		scale /= 10
	}
	atLeast := func(m metric, times float64) target {
		return target{metric: m, ratio: true, atLeast: true, limit: times}
	}
	var all []row
	for _, s := range []struct {
		name                           string
		nodes, publishers, subscribers int
		share, goal                    float64 // events per publisher relative to 1->1; target ratio to nats-server's rate
	}{
		{"1->1", 1, 1, 1, 1, 1},
		{"1->8", 1, 1, 8, 0.2, 1.2},
		{"4->4", 1, 4, 4, 0.1, 1.2},
		{"two nodes", 2, 1, 1, 0.8, 1},
	} {
		for _, p := range []struct{ size, events int }{{16, 2_000_000}, {256, 1_000_000}, {4096, 150_000}} {
			all = append(all, row{
				name: fmt.Sprintf("%s %d B", s.name, p.size), table: natsRates, short: p.size == 256,
				targets: []target{atLeast(delivered, s.goal), noMoreCPU, noLoss},
				runner: natsLoad{
					nodes: s.nodes, publishers: s.publishers, subscribers: s.subscribers, topics: 1,
					size: p.size, events: int(float64(p.events) * s.share * scale),
				},
			})
		}
	}
	for _, nodes := range []int{1, 2} {
		all = append(all, row{
			name: "request 256 B, " + nodesText(nodes), table: natsLatency, short: nodes == 1,
			targets: []target{atLeast(natsRequests, 1), noMoreCPU},
			runner:  natsRequest{nodes: nodes, size: 256, count: int(8000 * scale)},
		})
	}
	topics := 100_000
	if o.short {
		topics = 1000
	}
	return append(all, row{
		name: groupDigits(int64(topics)) + " subscriptions", table: natsMany, short: true,
		targets: []target{atLeast(natsSubscribed, 1), atLeast(delivered, 1), noMoreCPU, noLoss},
		runner:  natsLoad{nodes: 1, publishers: 1, subscribers: 1, topics: topics, size: 256, events: int(500_000 * scale)},
	})
}
