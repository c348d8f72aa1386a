package http

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"floe/transport/http/api"
)

// maxScrapes limits concurrent scrapes, because a scrape of many topics uses a few megabytes. Further scrapes get a 503
// and are counted as limit errors.
const maxScrapes = 4

// newMetrics returns the handler of GET /metrics. It serves the given collectors and the standard Go runtime and
// process metrics in the Prometheus text format. Each server has its own registry, so that several nodes can run in one
// process. A metric that fails to collect is logged and omitted. newMetrics panics if two collectors use the same
// metric name.
func newMetrics(extra []prometheus.Collector, failures *errorCounter, log hclog.Logger) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(extra...)
	scrape := promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog:      scrapeLog{log},
		ErrorHandling: promhttp.ContinueOnError,
	})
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
		scrape.ServeHTTP(w, r)
	})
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
