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
	hidden := func(l *dto.LabelPair) bool {
		return (l.GetName() == "topic" || l.GetName() == "target") && !m.permissions.Allows(access.See, l.GetValue())
	}
	for _, f := range families {
		f.Metric = slices.DeleteFunc(f.Metric, func(s *dto.Metric) bool { return slices.ContainsFunc(s.Label, hidden) })
	}
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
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
