package main

const queuesSuite = "queues"

func init() {
	suites[queuesSuite] = suite{
		usage: `scripts/bench queues: large plain queue groups of nats.go clients, compared with nats-server
  --seconds multiplies the number of events.
`,
		rows:    queuesRows,
		prepare: (*bench).prepareNATS,
	}
}

var queuesTable = &table{title: "Large plain queue groups", metrics: natsRates.metrics, noteClientLimit: true}

func queuesRows(o *options) (all []row) {
	for _, members := range []int{100, 1000} {
		all = append(all, row{
			name: "queue group of " + groupDigits(int64(members)), table: queuesTable, short: members == 100,
			targets: []target{{metric: delivered, ratio: true, atLeast: true, limit: 1.2}, noMoreCPU, noLoss},
			runner: natsLoad{
				natsCluster: natsCluster{nodes: 1}, publishers: 1, subscribers: members, interest: queueGroup,
				subjects: 1, topics: 1, size: 256, events: int(500_000 * o.seconds),
			},
		})
	}
	return all
}
