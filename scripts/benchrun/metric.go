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
	delivered metric = "deliveries/s"       // events received by all subscribers together
	cpuEvent  metric = "CPU µs/event"       // server CPU time per event delivered to a subscriber
	cores     metric = "server cores"       // average number of cores that the servers used
	loss      metric = "% lost"             // share of the expected deliveries that are missing
	peak      metric = "peak memory, MB"    // peak resident memory of the servers
	p50       metric = "median latency, µs" // median over the subscribers
	p99       metric = "p99 latency, µs"    // at the slowest subscriber
	creates   metric = "topics created/s"
	memory    metric = "memory, MB" // resident memory
	idleCPU   metric = "idle CPU, ms per second"
	replyTime metric = "first reply, ms"       // from process start to the first reply to an Ice client
	readyTime metric = "ready for changes, ms" // from process start
)

// Metrics of the RMR rows.
const (
	readable     metric = "in use on all nodes, ms"            // from the start of "floe routes load"
	acked        metric = "acknowledged by an application, ms" // from the same start
	loadCPU      metric = "CPU ms"                             // CPU time of all nodes for the load; robust on a busy machine
	createDelay  metric = "slowest other change, ms"           // slowest topic creation during the load
	controlDelay metric = "the same on an idle node, ms"
	leaderRSS    metric = "leader's memory, MB" // VmRSS
	leaderAnon   metric = "leader anon MB"      // RssAnon: without the binary and the mapped log
	followerRSS  metric = "follower MB"         // VmRSS of the larger follower
	followerAnon metric = "follower anon MB"    // RssAnon of the larger follower
	messages     metric = "messages/s"          // messages received by all receivers together
	cpuMessage   metric = "CPU µs/message"      // floe's CPU time per received message
	directP50    metric = "median without floe, µs"
	directP99    metric = "p99 without floe, µs"
	lastAck      metric = "last acknowledgement, ms" // from a change request
	worstAck     metric = "slowest of five changes, ms"
	reachP99     metric = "applied, p99 ms"                // from a change request
	failoverP99  metric = "with the leader killed, p99 ms" // the same if it is killed just before the request
)

func (m metric) isLoss() bool { return m == loss || m == outageLost }

// hasRatio reports whether dividing the sides' values makes sense.
func (m metric) hasRatio() bool {
	return !m.isLoss() && m != outageRefused && m != cores && m != diskSyncs && m != skipped
}

// isDiagnostic reports whether m only helps to tune or to judge a run. The page leaves such metrics out.
func (m metric) isDiagnostic() bool {
	return slices.Contains([]metric{
		cores, loadCPU, controlDelay, leaderAnon, followerRSS, followerAnon, changesClient, scaleStatusLines,
	}, m)
}

// sample holds the values measured in one run.
type sample map[metric]float64

// format rounds a value to three significant digits. NaN becomes "-".
func format(v float64) string {
	if math.IsNaN(v) {
		return "-"
	}
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
	if math.Abs(v) >= 1000 {
		return groupDigits(int64(v))
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// groupDigits formats v with a comma as the thousands separator.
func groupDigits(v int64) string {
	if v < 0 {
		return "-" + groupDigits(-v)
	}
	if v < 1000 {
		return strconv.FormatInt(v, 10)
	}
	return fmt.Sprintf("%s,%03d", groupDigits(v/1000), v%1000)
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
