// Package metrics turns a snapshot of a node's counters into Prometheus metrics.
package metrics

import (
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"floe/cluster"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/native"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/relay"
)

// family is one metric: its name, help and labels, and whether it counts.
type family struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// families are all of them.
var families []family

// counter and gauge make a family. A counter's name ends in _total.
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

// Figures are what one scrape looks at. Each part is taken once, so that the
// sums hold in every scrape.
type Figures struct {
	Node, Version string
	Events        delivery.Stats
	Budget        delivery.BudgetStats
	Native        native.Stats
	Messages      relay.Stats
	Apps          []manager.AppStatus
	View          *fsm.View
	Cluster       cluster.Figures
	Standing      Standing
	Listeners     []Listener
	Refused       map[string]uint64
	Outsiders     map[string]uint64
	Errors        map[api.Kind]uint64
	OldCalls      nbi.Stats
	Secrets       Certificates
}

// gatherer turns a node's figures into metrics at each scrape; it keeps none.
// Safe for concurrent use.
type gatherer struct {
	look func() Figures
	// sizes remembers how large the graph of the last scrape was.
	sizes atomic.Pointer[graphSizes]
}

// NewCollector returns a collector that calls look once for each scrape.
func NewCollector(look func() Figures) prometheus.Collector { return &gatherer{look: look} }

// Describe names all families.
func (g *gatherer) Describe(out chan<- *prometheus.Desc) {
	for _, f := range families {
		out <- f.desc
	}
}

// Collect takes the figures as they are now.
func (g *gatherer) Collect(out chan<- prometheus.Metric) {
	s, now := samples{out}, g.look()
	s.events(now.Events)
	s.topics(now.Events, now.View)
	s.receivers(now.Events, now.View)
	s.links(now.Events, now.View)
	s.native(now.Native)
	s.budget(now.Budget)
	s.messages(now.Messages)
	s.apps(now.View, now.Apps)
	s.graph(now.View, g.measure(now.View.Graph), now.Node, now.Version)
	s.raft(now.Cluster, now.Standing)
	s.nodes(now.View, now.Cluster.Nodes, now.Node)
	s.store(now.Cluster)
	s.listeners(now.Listeners, now.Refused, now.Outsiders)
	s.calls(now.Errors, now.OldCalls)
	s.certificates(now.Secrets)
}

// samples is where the metrics of one scrape go.
type samples struct{ out chan<- prometheus.Metric }

// put adds a sample. What is no UTF-8 in a label is replaced: identities may
// hold any bytes, the format may not.
func (s samples) put(f family, value float64, labels ...string) {
	for i, l := range labels {
		labels[i] = strings.ToValidUTF8(l, "\uFFFD")
	}
	m, err := prometheus.NewConstMetric(f.desc, f.kind, value, labels...)
	if err != nil {
		m = prometheus.NewInvalidMetric(f.desc, err) // the scrape says so
	}
	s.out <- m
}

func yesNo(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// graphSizes are how many links and subscriptions a graph has.
type graphSizes struct {
	graph                *topics.Graph
	links, subscriptions int
}

// measure counts anew only where the graph has changed.
func (g *gatherer) measure(graph *topics.Graph) graphSizes {
	if last := g.sizes.Load(); last != nil && last.graph == graph {
		return *last
	}
	sizes := graphSizes{graph: graph}
	for t := range graph.All() {
		sizes.links += len(t.Links)
		sizes.subscriptions += len(t.Subscriptions)
	}
	g.sizes.Store(&sizes)
	return sizes
}
