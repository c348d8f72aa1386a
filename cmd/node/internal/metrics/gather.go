// Package metrics turns a snapshot of a node's counters into Prometheus metrics. Start with [NewCollector].
// docs/reference/metrics.md is generated from the help texts in this package.
package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"floe/cluster"
	"floe/cluster/finding"
	"floe/fsm"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/native"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/relay"
)

// family is the descriptor and type of one metric.
type family struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// families lists every metric, for Describe.
var families []family

// counter and gauge register a metric. A counter's name must end in _total.
func counter(name, help string, labels ...string) family {
	return newFamily(prometheus.CounterValue, name, help, labels)
}

func gauge(name, help string, labels ...string) family {
	return newFamily(prometheus.GaugeValue, name, help, labels)
}

func newFamily(kind prometheus.ValueType, name, help string, labels []string) family {
	f := family{prometheus.NewDesc(name, help, labels, nil), kind}
	families = append(families, f)
	return f
}

// Snapshot holds the input of one scrape. Each component is read once, so that its counters add up in every scrape.
type Snapshot struct {
	Node, Version string
	Findings      finding.List
	Events        delivery.Stats
	HeldDropped   uint64 // events that waited in vain for the node's start
	WithoutTopic  uint64 // oneway Ice events for topics that did not exist
	Budget        delivery.BudgetStats
	Native        native.Stats
	Workers       func(topic, group string) int // of a durable queue group
	Messages      relay.Stats
	Apps          []manager.AppStatus
	View          *fsm.View
	Cluster       cluster.Figures
	LeaderStatus  LeaderStatus
	Listeners     []Listener
	Refused       map[string]uint64 // by --ice-allow, per kind of request
	NotAllowed    map[string]uint64 // by --allow-from, per listener
	Errors        map[api.Kind]uint64
	NBI           nbi.Stats
	Certificates  Certificates
}

// gatherer converts a fresh Snapshot to metrics at each scrape. It is safe for concurrent use.
type gatherer struct {
	snapshot func() Snapshot
}

// NewCollector returns a collector that calls snapshot once per scrape.
func NewCollector(snapshot func() Snapshot) prometheus.Collector {
	return &gatherer{snapshot: snapshot}
}

// Describe implements prometheus.Collector.
func (g *gatherer) Describe(out chan<- *prometheus.Desc) {
	for _, f := range families {
		out <- f.desc
	}
}

// Collect implements prometheus.Collector.
func (g *gatherer) Collect(out chan<- prometheus.Metric) {
	s, now := samples{out}, g.snapshot()
	s.findings(now.Findings)
	s.events(now.Events, now.HeldDropped, now.WithoutTopic)
	s.topics(now.Events, now.View)
	s.receivers(now.Events, now.View, now.Workers)
	s.links(now.Events, now.View)
	s.native(now.Native)
	s.budget(now.Budget)
	s.messages(now.Messages)
	s.apps(now.View, now.Apps)
	s.graph(now.View, now.Node, now.Version)
	s.raft(now.Cluster, now.LeaderStatus)
	s.nodes(now.View, now.Cluster.Nodes, now.Node)
	s.store(now.Cluster)
	s.listeners(now.Listeners, now.Refused, now.NotAllowed)
	s.calls(now.Errors, now.NBI)
	s.certificates(now.Certificates)
}

// samples receives the metrics of one scrape.
type samples struct{ out chan<- prometheus.Metric }

// put exports one sample. It replaces invalid UTF-8 in labels, which Ice identities allow and Prometheus does not.
func (s samples) put(f family, value float64, labels ...string) {
	for i, l := range labels {
		labels[i] = strings.ToValidUTF8(l, "\uFFFD")
	}
	m, err := prometheus.NewConstMetric(f.desc, f.kind, value, labels...)
	if err != nil {
		m = prometheus.NewInvalidMetric(f.desc, err) // makes the scrape report the error
	}
	s.out <- m
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
