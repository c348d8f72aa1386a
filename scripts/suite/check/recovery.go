package check

import (
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// Progress holds the verdict on recovery from faults, with availability statistics.
type Progress struct {
	Verdict Verdict `json:"verdict"`
	// Availability is the fraction of the seconds with a requested change that also had an acknowledged change.
	Availability float64 `json:"availability"`
	// Recovery is, by kind of fault, the time from the heal until a change requested after it was acknowledged.
	Recovery map[string]Latency `json:"recovery"`
	// Gap is, by kind of fault, the longest time without an acknowledged change, from the start of the fault until two
	// seconds after its end.
	Gap map[string]Latency `json:"gap"`
}

// Recovered computes availability statistics and checks that service recovers: each node must acknowledge a
// change within timeout of the start of faultFree, the fault-free period at the end of the run.
func Recovered(ops []history.Op, faults []Fault, faultFree Span, nodes []string, timeout time.Duration) Progress {
	changes := acknowledged(ops)
	p := Progress{Recovery: map[string]Latency{}, Gap: map[string]Latency{}, Availability: availability(ops)}
	recovery, gap := map[string][]time.Duration{}, map[string][]time.Duration{}
	var all []time.Duration
	for _, f := range faults {
		if f.Derived || f.Skipped != "" {
			continue
		}
		if next, found := firstAfter(changes, f.End); found {
			recovery[f.Kind] = append(recovery[f.Kind], time.Duration(next-f.End))
			all = append(all, time.Duration(next-f.End))
		}
		gap[f.Kind] = append(gap[f.Kind], longestGap(changes, f.Start, f.End+int64(2*time.Second)))
	}
	for kind, times := range recovery {
		p.Recovery[kind] = NewLatency(times)
	}
	for kind, times := range gap {
		p.Gap[kind] = NewLatency(times)
	}
	p.Verdict = checkRecovery(changes, all, faultFree, nodes, timeout)
	return p
}

// MajorityServes checks that the healthy nodes acknowledge at least one change during span, while a fault persists on a
// minority. An empty nodes means that the run had no such period.
func MajorityServes(ops []history.Op, span Span, nodes []string) Verdict {
	v := newVerdict(MinorityFault)
	if len(nodes) == 0 {
		v.summarize(0, "needs a lasting fault, as in a random run of a minute or more")
		return *v
	}
	requested, served := 0, 0
	first := history.Never
	var times []time.Duration
	for _, o := range ops {
		if !isChange(o) || o.Start < span.Start || o.Start > span.End || !slices.Contains(nodes, o.Node) {
			continue
		}
		requested++
		if effect(o) == applied && o.End <= span.End {
			served++
			first, times = min(first, o.End), append(times, time.Duration(o.End-o.Start))
		}
	}
	if served == 0 {
		v.addTimeout(span, "none of the %d changes sent to %s in %s was acknowledged",
			requested, strings.Join(nodes, ", "), time.Duration(span.End-span.Start).Round(time.Millisecond))
		return *v
	}
	v.setTiming("acknowledgement of a change", NewLatency(times))
	v.summarize(served, "%d of %d changes acknowledged, the first after %s",
		served, requested, time.Duration(first-span.Start).Round(time.Millisecond))
	return *v
}

// checkRecovery checks that each node accepts changes after the final heal. after holds each fault's recovery time, and
// is used only for the summary.
func checkRecovery(changes []history.Op, after []time.Duration, faultFree Span, nodes []string,
	timeout time.Duration) Verdict {
	v := newVerdict(Recovery)
	slowest := time.Duration(0)
	if faultFree.Start == 0 {
		v.addViolation("the run ended before the faults were over")
		return *v
	}
	for _, n := range nodes {
		own := slices.DeleteFunc(slices.Clone(changes), func(o history.Op) bool { return o.Node != n })
		next, found := firstAfter(own, faultFree.Start)
		took := time.Duration(next - faultFree.Start)
		if !found || took > timeout {
			v.addTimeout(Span{faultFree.Start, faultFree.Start + int64(timeout)},
				"no change sent to %s was acknowledged within %s after the last fault", n, timeout)
			continue
		}
		slowest = max(slowest, took)
	}
	v.setTiming("first change after the end of a fault", NewLatency(after))
	v.summarize(len(nodes), "the slowest node accepted a change %s after the last fault; the limit is %s",
		slowest.Round(time.Millisecond), timeout)
	return *v
}

// acknowledged returns the successful changes, sorted by end time.
func acknowledged(ops []history.Op) []history.Op {
	var out []history.Op
	for _, o := range ops {
		if isChange(o) && effect(o) == applied {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, func(a, b history.Op) int { return int(a.End - b.End) })
	return out
}

func isChange(o history.Op) bool {
	switch o.Func {
	case "create", "destroy", "link", "relink", "unlink", "own", "disown", "load", "swap":
		return true
	}
	return false
}

// firstAfter returns the end time of the first change that started at or after t.
func firstAfter(changes []history.Op, t int64) (int64, bool) {
	for _, o := range changes {
		if o.Start >= t {
			return o.End, true
		}
	}
	return 0, false
}

func longestGap(changes []history.Op, from, to int64) time.Duration {
	last, longest := from, int64(0)
	for _, o := range changes {
		if o.End <= from {
			continue
		}
		if o.End > to {
			break
		}
		longest, last = max(longest, o.End-last), o.End
	}
	return time.Duration(max(longest, to-last))
}

func availability(ops []history.Op) float64 {
	requested, served := map[int64]bool{}, map[int64]bool{}
	for _, o := range ops {
		if !isChange(o) {
			continue
		}
		requested[o.Start/int64(time.Second)] = true
		if effect(o) == applied {
			served[o.End/int64(time.Second)] = true
		}
	}
	return servedFraction(requested, served)
}
