package server

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"floe/transport/latest"
)

// valueStream names the peer streams that carry latest values.
const valueStream = "latest.values"

// valuesPatience limits how long a start waits for the other nodes' values. Other topics must not wait for a slow line, and a
// subscriber gets the rest as it arrives.
const valuesPatience = 5 * time.Second

func (n *Node) makeValues() error {
	n.values = latest.NewExchange(latest.ExchangeConfig{
		Store: n.hub.Values(), Cluster: n.cluster, Dir: n.options.DataDir, Log: n.log.Named("latest"),
		Open: func(ctx context.Context, id string) (latest.Stream, error) { return n.openStream(ctx, id, valueStream) },
	})
	return nil
}

func (n *Node) awaitValues(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, valuesPatience)
	defer cancel()
	n.values.AwaitValues(ctx)
}

// stopValues hands the values over and saves them within half of the remaining time. The rest is for the spool.
func (n *Node) stopValues(ctx context.Context) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	n.values.Stop(ctx)
}

// valueMetrics collects the metrics of the latest values.
type valueMetrics struct{ store *latest.Store }

var (
	valuesHeld = prometheus.NewDesc("floe_latest_values", "Values of topics with --latest that this node holds.", nil, nil)
	valueBytes = prometheus.NewDesc("floe_latest_bytes", "Memory of those values. New keys are limited to a quarter of --queue-memory.", nil, nil)
	valueSkips = prometheus.NewDesc("floe_latest_skipped_total",
		"Values that were replaced before they were sent to a receiver (a subscriber or a link) or to another node.", []string{"to"}, nil)
	valueRefusals = prometheus.NewDesc("floe_latest_refused_total",
		"Events that a topic with --latest has refused, so that it keeps its former value.", []string{"reason"}, nil)
)

// Describe implements prometheus.Collector.
func (m valueMetrics) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, to) }

// Collect implements prometheus.Collector.
func (m valueMetrics) Collect(to chan<- prometheus.Metric) {
	s := m.store.Stats()
	to <- prometheus.MustNewConstMetric(valuesHeld, prometheus.GaugeValue, float64(s.Values))
	to <- prometheus.MustNewConstMetric(valueBytes, prometheus.GaugeValue, float64(s.Bytes))
	to <- prometheus.MustNewConstMetric(valueSkips, prometheus.CounterValue, float64(s.SkippedForReceivers), "receiver")
	to <- prometheus.MustNewConstMetric(valueSkips, prometheus.CounterValue, float64(s.SkippedForNodes), "node")
	for cause, count := range s.Refused {
		to <- prometheus.MustNewConstMetric(valueRefusals, prometheus.CounterValue, float64(count), latest.Cause(cause).String())
	}
}
