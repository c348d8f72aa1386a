package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// metric is the name and unit of a measured value. It is also the column heading and the JSON key.
type metric string

const (
	delivered metric = "delivered/s"  // events received by all subscribers together
	cpuEvent  metric = "CPU µs/event" // server CPU time per event delivered to a subscriber
	cores     metric = "server cores" // average number of cores that the servers used
	loss      metric = "loss %"       // share of the expected deliveries that are missing
	peak      metric = "peak MB"      // peak resident memory of the servers
	p50       metric = "p50 µs"       // median delivery latency, median over the subscribers
	p99       metric = "p99 µs"       // 99th percentile of delivery latency at the slowest subscriber
	creates   metric = "creates/s"    // acknowledged topic creations
	memory    metric = "MB"           // resident memory
	idleCPU   metric = "idle ms/s"    // CPU time per second while idle
	replyTime metric = "ms to answer" // from process start to the first reply to an Ice client
	readyTime metric = "ms to ready"  // from process start until the node accepts changes
)

// Metrics of the RMR rows.
const (
	perOp        metric = "ns"               // time per call, best of several runs
	allocs       metric = "allocations"      // allocations per call
	readable     metric = "ms to readable"   // from the start of "floe routes load" until all nodes use the table
	acked        metric = "ms to ack"        // from the same start until an application acknowledges the table
	loadCPU      metric = "CPU ms"           // CPU time of all nodes for the load; robust on a busy machine
	createDelay  metric = "held ms"          // slowest topic creation during the load
	controlDelay metric = "beside ms"        // the same on a separate node that loads nothing
	leaderRSS    metric = "leader MB"        // VmRSS of the leader
	leaderAnon   metric = "leader anon MB"   // RssAnon, which excludes the binary and the memory-mapped log
	followerRSS  metric = "follower MB"      // VmRSS of the larger follower
	followerAnon metric = "follower anon MB" // RssAnon of the larger follower
	messages     metric = "messages/s"       // messages received by all receivers together
	cpuMessage   metric = "CPU µs/message"   // floe's CPU time per received message
	directP50    metric = "direct p50 µs"    // latency of the same calls without floe in between
	directP99    metric = "direct p99 µs"
	lastAck      metric = "ms to last ack"  // from a change request to the last application's acknowledgement
	worstAck     metric = "worst ms"        // the same for the slowest change
	reachP99     metric = "p99 ms"          // from a change request until a listening application has applied it
	failoverP99  metric = "failover p99 ms" // the same if the leader is killed just before the request
)

// sample holds the values measured in one run.
type sample map[metric]float64

// format formats a value with two or three decimals if it is small, and with fewer as it grows. NaN becomes "-".
func format(v float64) string {
	switch abs := math.Abs(v); {
	case math.IsNaN(v):
		return "-"
	case v == 0:
		return "0"
	case abs >= 100:
		return groupDigits(int64(math.Round(v)))
	case abs >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	case abs < 0.1:
		return strconv.FormatFloat(v, 'f', 3, 64)
	default:
		return strconv.FormatFloat(v, 'f', 2, 64)
	}
}

// groupDigits formats v with a space as the thousands separator.
func groupDigits(v int64) string {
	if v < 0 {
		return "-" + groupDigits(-v)
	}
	if v < 1000 {
		return strconv.FormatInt(v, 10)
	}
	return fmt.Sprintf("%s %03d", groupDigits(v/1000), v%1000)
}

// median returns the median of the values that are not NaN, or NaN if there are none.
func median(values []float64) float64 {
	sorted := slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	slices.Sort(sorted)
	n := len(sorted)
	switch {
	case n == 0:
		return math.NaN()
	case n%2 == 1:
		return sorted[n/2]
	}
	return (sorted[n/2-1] + sorted[n/2]) / 2
}

// column returns metric m of every sample, with NaN for a sample that lacks it.
func column(samples []sample, m metric) []float64 {
	out := make([]float64, len(samples))
	for i, s := range samples {
		v, ok := s[m]
		if !ok {
			v = math.NaN()
		}
		out[i] = v
	}
	return out
}

// ratio returns the median of a divided by the median of b, or NaN if that is undefined.
func ratio(a, b []float64) float64 {
	if median(b) == 0 {
		return math.NaN()
	}
	return median(a) / median(b)
}
