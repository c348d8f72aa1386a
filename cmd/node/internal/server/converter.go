package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"floe/transport/typed"
)

func (n *Node) makeConverter() error {
	n.converter = typed.New(n.cluster.View, n.log.Named("json"))
	return nil
}

// conversionFailures is the collector of a converter's counters.
type conversionFailures struct{ converter *typed.Converter }

var conversionFailuresDesc = prometheus.NewDesc("floe_json_failures_total",
	"Failed conversions of typed events, by `client`: for each plain `subscriber`, each attempt at a `worker`, and each refusal of a `publisher`.",
	[]string{"client"}, nil)

// Describe implements prometheus.Collector.
func (conversionFailures) Describe(out chan<- *prometheus.Desc) { out <- conversionFailuresDesc }

// Collect implements prometheus.Collector.
func (c conversionFailures) Collect(out chan<- prometheus.Metric) {
	stats := c.converter.Stats()
	for client, count := range map[string]uint64{"subscriber": stats.AtSubscribers, "worker": stats.AtWorkers, "publisher": stats.Refused} {
		out <- prometheus.MustNewConstMetric(conversionFailuresDesc, prometheus.CounterValue, float64(count), client)
	}
}
