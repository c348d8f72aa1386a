package http

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"floe/topics/access"
	"floe/transport/http/api"
)

// maxScrapes limits concurrent scrapes, because a scrape of many topics uses a few megabytes. Further scrapes get a 503
// and are counted as limit errors.
const maxScrapes = 4

// newMetrics returns the handler of GET /metrics. It serves the given collectors and the standard Go runtime and
// process metrics in the Prometheus text format. Each server has its own registry, so that several nodes can run in one
// process. A metric that fails to collect is logged and omitted. newMetrics panics if two collectors use the same
// metric name.
func newMetrics(extra []prometheus.Collector, callers *accessControl,
	failures *errorCounter, log hclog.Logger) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(extra...)
	options := promhttp.HandlerOpts{ErrorLog: scrapeLog{log}, ErrorHandling: promhttp.ContinueOnError}
	slots := make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			e := &api.Error{Kind: api.Limit, Message: fmt.Sprintf("%d scrapes are in flight, which is the limit", maxScrapes)}
			failures.record(r, e)
			http.Error(w, e.Message, http.StatusServiceUnavailable)
			return
		}
		setWriteTimeout(w, bodyTimeout)
		promhttp.HandlerFor(visibleMetrics{registry, callers.publicPermissions(r)}, options).ServeHTTP(w, r)
	})
}

// visibleMetrics omits the series that name a topic which the scraper may not see.
type visibleMetrics struct {
	all         prometheus.Gatherer
	permissions *access.Permissions
}

// Gather implements prometheus.Gatherer.
func (m visibleMetrics) Gather() ([]*dto.MetricFamily, error) {
	families, err := m.all.Gather()
	if m.permissions == nil {
		return families, err
	}
	for _, f := range families {
		var nameless []*dto.Metric
		if slices.Contains(alertGauges, f.GetName()) {
			nameless = m.mergeHidden(f.Metric)
			f.Metric = slices.DeleteFunc(f.Metric, isNameless)
		}
		f.Metric = append(slices.DeleteFunc(f.Metric, m.hides), nameless...)
	}
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
}

// alertGauges are the metrics by topic that the alert rules read. Their hidden series remain without names.
var alertGauges = []string{"floe_group_oldest_seconds", "floe_link_state", "floe_subscriber_oldest_seconds", "floe_subscriber_state"}

func (m visibleMetrics) hides(s *dto.Metric) bool {
	return slices.ContainsFunc(s.Label, func(l *dto.LabelPair) bool {
		namesTopic := l.GetName() == "topic" || l.GetName() == "target"
		return namesTopic && !m.permissions.Allows(access.See, l.GetValue())
	})
}

// mergeHidden returns one nameless series for each state, with the maximum of the hidden and nameless series.
func (m visibleMetrics) mergeHidden(series []*dto.Metric) (merged []*dto.Metric) {
	byState := map[string]*dto.Gauge{}
	for _, s := range series {
		if !m.hides(s) && !isNameless(s) {
			continue
		}
		state := labelValue(s, "state")
		gauge := byState[state]
		if gauge == nil {
			gauge = new(dto.Gauge)
			byState[state] = gauge
			merged = append(merged, &dto.Metric{Label: withoutNames(s.Label), Gauge: gauge})
		}
		gauge.Value = new(max(gauge.GetValue(), s.GetGauge().GetValue()))
	}
	return merged
}

// isNameless reports whether a series stands for the receivers that have no series of their own.
func isNameless(s *dto.Metric) bool { return labelValue(s, "topic") == "" }

// withoutNames returns a copy of labels in which only the state has a value.
func withoutNames(labels []*dto.LabelPair) []*dto.LabelPair {
	blank := slices.Clone(labels)
	for i, l := range labels {
		if l.GetName() != "state" {
			blank[i] = &dto.LabelPair{Name: l.Name, Value: new("")}
		}
	}
	return blank
}

func labelValue(s *dto.Metric, name string) string {
	for _, l := range s.Label {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// scrapeLog receives promhttp's errors.
type scrapeLog struct{ log hclog.Logger }

// Println logs a scrape error. It skips connection errors and timeouts, which promhttp repeats for every metric family.
func (l scrapeLog) Println(v ...any) {
	for _, arg := range v {
		err, _ := arg.(error)
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, new(*net.OpError)) {
			return
		}
	}
	l.log.Warn("metrics scrape is incomplete", "error", v)
}
