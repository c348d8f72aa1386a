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
	Recovery map[string]Spread `json:"recovery"`
	// Gap is, by kind of fault, the longest time without an acknowledged change, from the start of the fault until two
	// seconds after its end.
	Gap map[string]Spread `json:"gap"`
}

// Spread summarizes a set of durations.
type Spread struct {
	Count int           `json:"count"`
	P50   time.Duration `json:"p50_ns"`
	Max   time.Duration `json:"max_ns"`
}

// MakeProgress computes availability statistics and checks that service recovers (C5): each node must acknowledge a
// change within timeout of the start of calm, the fault-free period at the end of the run.
func MakeProgress(ops []history.Op, faults []Fault, calm Span, nodes []string, timeout time.Duration) Progress {
	changes := acknowledged(ops)
	p := Progress{Recovery: map[string]Spread{}, Gap: map[string]Spread{}, Availability: availability(ops)}
	recovery, gap := map[string][]time.Duration{}, map[string][]time.Duration{}
	var all []time.Duration
	for _, f := range faults {
		if next, found := firstAfter(changes, f.End); found {
			recovery[f.Kind] = append(recovery[f.Kind], time.Duration(next-f.End))
			all = append(all, time.Duration(next-f.End))
		}
		gap[f.Kind] = append(gap[f.Kind], longestGap(changes, f.Start, f.End+int64(2*time.Second)))
	}
	for kind, times := range recovery {
		p.Recovery[kind] = medianAndMax(times)
	}
	for kind, times := range gap {
		p.Gap[kind] = medianAndMax(times)
	}
	p.Verdict = checkRecovery(changes, all, calm, nodes, timeout)
	return p
}

// Steady checks that the healthy nodes acknowledge at least one change during span, while a fault persists on a
// minority (C5). An empty nodes means that the run had no such period.
func Steady(ops []history.Op, span Span, nodes []string) Verdict {
	v := newVerdict("C5 service goes on while a minority stays broken")
	if len(nodes) == 0 {
		v.summarize(0, "no lasting fault: the run was shorter than a minute, or the fault started too late")
		return *v
	}
	requested, served := 0, 0
	first := history.Never
	for _, o := range ops {
		if !isChange(o) || o.Start < span.Start || o.Start > span.End || !slices.Contains(nodes, o.Node) {
			continue
		}
		requested++
		if effect(o) == applied && o.End <= span.End {
			served++
			first = min(first, o.End)
		}
	}
	if served == 0 {
		v.addViolation("none of the %d changes sent to %s in %s was acknowledged",
			requested, strings.Join(nodes, ", "), time.Duration(span.End-span.Start).Round(time.Millisecond))
		return *v
	}
	v.summarize(served, "%d of %d changes acknowledged, the first after %s",
		served, requested, time.Duration(first-span.Start).Round(time.Millisecond))
	return *v
}

// checkRecovery checks that each node accepts changes after the final heal. after holds each fault's recovery time, and
// is used only for the summary.
func checkRecovery(changes []history.Op, after []time.Duration, calm Span, nodes []string, timeout time.Duration) Verdict {
	v := newVerdict("C5 service returns by itself once the faults are over")
	slowest := time.Duration(0)
	if calm.Start == 0 {
		v.addViolation("the run ended before the final heal")
		return *v
	}
	for _, n := range nodes {
		own := slices.DeleteFunc(slices.Clone(changes), func(o history.Op) bool { return o.Node != n })
		next, found := firstAfter(own, calm.Start)
		took := time.Duration(next - calm.Start)
		if !found || took > timeout {
			v.addViolation("no change sent to %s was acknowledged within %s", n, timeout)
			continue
		}
		slowest = max(slowest, took)
	}
	v.summarize(len(nodes), "slowest node %s after the last heal, limit %s; recovery from %d faults, some overlapping: p50 %s, p99 %s",
		slowest.Round(time.Millisecond), timeout, len(after),
		spreadOf(after).P50.Round(time.Millisecond), percentile(after, 99).Round(time.Millisecond))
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

func medianAndMax(all []time.Duration) Spread {
	slices.Sort(all)
	return Spread{Count: len(all), P50: all[len(all)/2], Max: all[len(all)-1]}
}
