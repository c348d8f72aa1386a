package check

import (
	"slices"
	"time"
)

// Latency summarizes a set of durations by their nearest-rank percentiles.
type Latency struct {
	Count int           `json:"count"`
	P50   time.Duration `json:"p50_ns"`
	P99   time.Duration `json:"p99_ns"`
	Max   time.Duration `json:"max_ns"`
}

// NewLatency summarizes times, which it sorts.
func NewLatency(times []time.Duration) Latency {
	if len(times) == 0 {
		return Latency{}
	}
	slices.Sort(times)
	percentile := func(percent int) time.Duration { return times[(len(times)*percent-1)/100] }
	return Latency{len(times), percentile(50), percentile(99), percentile(100)}
}
