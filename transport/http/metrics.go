package http

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// maxScrapes limits concurrent scrapes, because a scrape of many topics uses a few megabytes. Further scrapes get a 503
// and are counted as limit errors.
const maxScrapes = 4

// newMetrics returns the handler of GET /metrics. It serves the given collectors and the standard Go runtime and
// process metrics in the Prometheus text format. Each server has its own registry, so that several nodes can run in one
// process. A metric that fails to collect is logged and omitted. newMetrics panics if two collectors use the same
// metric name.
func newMetrics(extra []prometheus.Collector, visibleTo func(*http.Request) *access.Permissions,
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
		promhttp.HandlerFor(visibleMetrics{registry, visibleTo(r)}, options).ServeHTTP(w, r)
	})
}

type metricsListenerKey struct{}

// onMetricsListener marks a request that has arrived at the metrics listener.
func onMetricsListener(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), metricsListenerKey{}, true))
}

func isOnMetricsListener(r *http.Request) bool { return r.Context().Value(metricsListenerKey{}) != nil }

// noPermissions hides every topic.
var noPermissions = new(access.Permissions)

// scraperPermissions returns the permissions that decide which topics a scrape names. Anyone can reach the API listener,
// so a scraper needs the role read there. The metrics listener serves only the scrapers that the operator has listed,
// which count as clients without credentials unless they present valid ones.
func (rt *router) scraperPermissions(r *http.Request) *access.Permissions {
	if !rt.knowsTokens() {
		return noPermissions
	}
	d := rt.access.identify(r).Current()
	switch {
	case d.Role.Includes(fsm.RoleRead):
		return d.Permissions
	case isOnMetricsListener(r):
		return rt.access.Anonymous(nil, d.Client.Addr).Current().Permissions
	}
	return noPermissions
}

// onlyListed refuses a scrape of the metrics listener unless mayScrape, which may be nil, admits its address.
func (rt *router) onlyListed(mayScrape func(local, client net.Addr) bool, next http.Handler) http.Handler {
	if mayScrape == nil {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		client, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address is in no list
		if isOnMetricsListener(r) && !mayScrape(local, net.TCPAddrFromAddrPort(client)) {
			w.Header().Set("Connection", "close")
			rt.fail(w, r, errorf(api.Forbidden, "%s may not read the metrics: list it in --allow-from, "+
				"as in metrics=CIDR, or in the Helm chart's value metricsFrom", client.Addr().Unmap()))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkScraper refuses a scrape of the API listener whose token is invalid, because the scraper would not notice that
// series are missing.
func (rt *router) checkScraper(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, hasToken := bearer(r)
		if hasToken && !isOnMetricsListener(r) && rt.knowsTokens() {
			if err := rt.access.identify(r).Current().Err; err != nil {
				rt.refuse(w, r, r.Pattern, lacksRole{errorf(api.Unauthorized, "%v", err)})
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// knowsTokens reports whether the node's tokens and grants may decide on a scrape. Otherwise they may have been withdrawn,
// or have not arrived yet.
func (rt *router) knowsTokens() bool {
	return rt.replica.check(standing.LocalRead) == nil && !rt.replica.hasOutdatedCredentials(rt.access)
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
	oldest := m.oldestHiddenGroup(families)
	for _, f := range families {
		var nameless []*dto.Metric
		switch name := f.GetName(); {
		case slices.Contains(alertGauges, name):
			nameless = m.mergeHidden(f.Metric)
			f.Metric = slices.DeleteFunc(f.Metric, isNameless)
		case name == "floe_group_workers": // the alerts compare it with the merged age, so it must be the same group's
			nameless = seriesOfGroup(f.Metric, oldest)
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
		return namesTopic && l.GetValue() != "" && !m.permissions.Allows(access.See, l.GetValue())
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

// oldestHiddenGroup returns the series of the hidden queue group whose events have waited longest, or nil.
func (m visibleMetrics) oldestHiddenGroup(families []*dto.MetricFamily) (oldest *dto.Metric) {
	for _, f := range families {
		if f.GetName() != "floe_group_oldest_seconds" {
			continue
		}
		for _, s := range f.Metric {
			isOlder := oldest == nil || s.GetGauge().GetValue() > oldest.GetGauge().GetValue()
			if m.hides(s) && isOlder {
				oldest = s
			}
		}
	}
	return oldest
}

// seriesOfGroup returns a nameless copy of the series that has the topic and the group of other, which may be nil.
func seriesOfGroup(series []*dto.Metric, other *dto.Metric) []*dto.Metric {
	for _, s := range series {
		if labelValue(s, "topic") == labelValue(other, "topic") && labelValue(s, "group") == labelValue(other, "group") {
			return []*dto.Metric{{Label: withoutNames(s.Label), Gauge: s.Gauge}}
		}
	}
	return nil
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
	for _, l := range s.GetLabel() {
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
