package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// Service holds the availability and latency of one class of operations.
type Service struct {
	Class string `json:"class"`
	// Availability is the fraction of the seconds with a request that also had a successful response. A refusal because
	// of the current state counts as successful.
	Availability float64 `json:"availability"`
	// Before, During and After cover requests that started before the first fault, during the faults, and after them.
	Before Latency `json:"before"`
	During Latency `json:"during"`
	After  Latency `json:"after"`
}

// classes groups operations for the report.
var classes = []struct {
	name      string
	functions []string
}{
	{"changes of topics and links", []string{"create", "destroy", "link", "relink", "unlink"}},
	{"changes of route tables", []string{"load", "swap"}},
	{"changes of MEIDs", []string{"own", "disown"}},
	{"changes of members", []string{"join", "leave", "remove", "renew"}},
	{"reads", []string{"exists", "topics", "cost", "owner", "routes"}},
	{"stale reads", []string{"stale", "after"}},
	{"Ice proxy lookups", []string{"proxy"}},
}

// Services computes the availability and latency of each class that occurs in the history.
func Services(ops []history.Op, faults []Fault, faultFree Span) []Service {
	first := history.Never
	for _, f := range faults {
		first = min(first, f.Start)
	}
	var out []Service
	for _, c := range classes {
		requested, served := map[int64]bool{}, map[int64]bool{}
		var times [3][]time.Duration // before, during, after
		for _, o := range ops {
			if !slices.Contains(c.functions, o.Func) {
				continue
			}
			requested[o.Start/int64(time.Second)] = true
			if o.Outcome != history.OK {
				continue
			}
			served[o.End/int64(time.Second)] = true
			phase := 1
			if faultFree.Start > 0 && o.Start >= faultFree.Start {
				phase = 2
			} else if o.Start < first {
				phase = 0
			}
			times[phase] = append(times[phase], time.Duration(o.End-o.Start))
		}
		if len(requested) > 0 {
			out = append(out, Service{c.name, servedFraction(requested, served),
				NewLatency(times[0]), NewLatency(times[1]), NewLatency(times[2])})
		}
	}
	return out
}

// servedFraction returns the fraction of the requested seconds that are also in served.
func servedFraction(requested, served map[int64]bool) float64 {
	both := 0
	for second := range requested {
		if served[second] {
			both++
		}
	}
	return float64(both) / float64(max(1, len(requested)))
}
