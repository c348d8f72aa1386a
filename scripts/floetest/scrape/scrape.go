// Package scrape looks up samples in a Prometheus scrape, for tests.
package scrape

import (
	"maps"
	"testing"

	dto "github.com/prometheus/client_model/go"
)

// Families holds the metric families of one scrape, by name.
type Families map[string]*dto.MetricFamily

// CheckSums checks that offered = delivered + dropped + queued.
func (s Families) CheckSums(t *testing.T) {
	t.Helper()
	for prefix, label := range map[string]string{
		"floe_events": "face", "floe_subscriber": "subscriber", "floe_group": "group", "floe_link": "target",
		"floe_messages": "", "floe_endpoint": "endpoint",
	} {
		offered, rest := s.sums(prefix+"_offered_total", label), map[string]float64{}
		for _, name := range []string{"_delivered_total", "_dropped_total", "_queued"} {
			for key, v := range s.sums(prefix+name, label) {
				rest[key] += v
			}
		}
		if !maps.Equal(offered, rest) {
			t.Errorf("%s: offered %v, delivered + dropped + queued %v", prefix, offered, rest)
		}
	}
}

// sums adds up a family by topic and one more label.
func (s Families) sums(name, label string) map[string]float64 {
	sums := map[string]float64{}
	for _, m := range s[name].GetMetric() {
		l := Labels(m)
		sums[l["topic"]+" "+l[label]] += Value(m)
	}
	return sums
}

// Of returns the value of the sample that has exactly these labels, given as alternating names and values. It returns
// -1 if there is none.
func (s Families) Of(name string, labels ...string) float64 {
	for _, m := range s[name].GetMetric() {
		l := Labels(m)
		all := len(l) == len(labels)/2
		for i := 0; i < len(labels); i += 2 {
			all = all && l[labels[i]] == labels[i+1]
		}
		if all {
			return Value(m)
		}
	}
	return -1
}

// Labels returns the labels of a sample.
func Labels(m *dto.Metric) map[string]string {
	l := map[string]string{}
	for _, p := range m.GetLabel() {
		l[p.GetName()] = p.GetValue()
	}
	return l
}

// Value returns the value of a counter or gauge.
func Value(m *dto.Metric) float64 { return m.GetCounter().GetValue() + m.GetGauge().GetValue() }
