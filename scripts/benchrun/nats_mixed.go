package main

import "fmt"

var natsMixed = &table{title: "NATS with mixed subjects", metrics: natsRates.metrics, noteClientLimit: true}

// mixedTopics is how many of a mixed row's subjects are topics in floe.
const mixedTopics = 1000

// mixedRows returns the rows in which the publisher changes the subject with each message.
func mixedRows(scale float64) (all []row) {
	one, two := natsCluster{nodes: 1}, natsCluster{nodes: 2}
	for _, r := range []struct {
		natsCluster
		name                  string
		subjects, subscribers int
		interest              natsInterest
		events                float64
	}{
		{one, "1 subscriber", 16, 1, wildcard, 700_000},
		{one, "1 subscriber", 100_000, 1, wildcard, 500_000},
		{one, "8 subscribers", 16, 8, wildcard, 150_000},
		{two, "2 nodes", 16, 1, wildcard, 500_000},
		{two, "2 nodes, 8 subscribers", 100_000, 8, wildcard, 120_000},
		{one, "queue group of 4", 16, 4, queueGroup, 700_000},
		{one, "a subscription to each", 1000, 1, literals, 700_000},
		{natsCluster{nodes: 1, grant: true}, "with a grant", 16, 1, wildcard, 700_000},
	} {
		all = append(all, row{
			name: fmt.Sprintf("%s subjects, %s", groupDigits(int64(r.subjects)), r.name), table: natsMixed, short: r.subjects == 16,
			targets: []target{
				{metric: delivered, ratio: true, atLeast: true, limit: 1.2}, {metric: cpuEvent, ratio: true, limit: 0.75}, noLoss,
			},
			runner: natsLoad{
				natsCluster: r.natsCluster, publishers: 1, subscribers: r.subscribers, interest: r.interest,
				subjects: r.subjects, topics: min(r.subjects, mixedTopics), size: 256, events: int(r.events * scale),
			},
		})
	}
	return all
}
