package harness

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/floetest"
)

// Metric returns the sum of a family's samples that have all the given labels, each written as `name="value"`.
func Metric(n *floetest.Node, family string, labels ...string) (float64, error) {
	code, body := floetest.Get(n.HTTP(), "/metrics")
	if code != 200 {
		return 0, errors.New(body)
	}
	sum := 0.0
	for line := range strings.Lines(body) {
		sum += sampleOf(strings.TrimSpace(line), family, labels)
	}
	return sum, nil
}

func sampleOf(line, family string, labels []string) float64 {
	i := strings.LastIndexByte(line, ' ')
	if i < 0 || line[:i] != family && !strings.HasPrefix(line, family+"{") {
		return 0
	}
	for _, l := range labels {
		if !strings.Contains(line[:i], l) {
			return 0
		}
	}
	v, _ := strconv.ParseFloat(line[i+1:], 64) // the metrics package tests the format
	return v
}

// MustMetric is like [Metric], but fails the test on an error.
func MustMetric(t testing.TB, n *floetest.Node, family string, labels ...string) float64 {
	t.Helper()
	v, err := Metric(n, family, labels...)
	if err != nil {
		t.Fatalf("%s: %s: %v", n.ID, family, err)
	}
	return v
}

// WaitMetric waits until ok accepts the value of [Metric].
func WaitMetric(t testing.TB, n *floetest.Node, ok func(float64) bool, family string, labels ...string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		v, err := Metric(n, family, labels...)
		if err == nil && !ok(v) {
			err = fmt.Errorf("%s: %s%q is %v", n.ID, family, labels, v)
		}
		return err
	})
}

// WaitMetricEqual waits until [Metric] returns want.
func WaitMetricEqual(t testing.TB, n *floetest.Node, want float64, family string, labels ...string) {
	t.Helper()
	WaitMetric(t, n, func(v float64) bool { return v == want }, family, labels...)
}
