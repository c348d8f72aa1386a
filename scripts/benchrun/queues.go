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

func queuesRows(o *options) []row {
	return []row{{
		name: "queue group of 1,000", table: queuesTable, short: true,
		targets: []target{{metric: delivered, ratio: true, atLeast: true, limit: 1.2}, noMoreCPU, noLoss},
		runner: natsLoad{
			natsCluster: natsCluster{nodes: 1}, publishers: 1, subscribers: 1000, interest: queueGroup,
			subjects: 1, topics: 1, size: 256, events: int(500_000 * o.seconds),
		},
	}}
}
