package check

import (
	"cmp"
	"slices"
	"time"

	"floe/scripts/suite/history"
)

const (
	// ConvergeWithin is how soon after a heal each node must reach the index that the cluster had at the heal.
	ConvergeWithin = 2 * time.Second
	// CatchUp is the minimum rate, in log entries per second, at which a lagging node must catch up under load. A
	// minority that was partitioned for minutes can be more than ten thousand entries behind.
	CatchUp = 1000
)

// Converged is the verdict of Converge, with the replication delays that it measured.
type Converged struct {
	Verdict Verdict `json:"-"`
	// Spread and P99 measure the time from the acknowledgement of a route or MEID change until the last node reported
	// it applied. Changes that overlap a fault are excluded.
	Spread Spread        `json:"spread"`
	P99    time.Duration `json:"p99_ns"`
	// Heal measures the time from a heal until the last node caught up.
	Heal Spread `json:"heal"`
}

// Converge checks that nodes catch up promptly after a heal (C9). It examines the final heal, and each heal that no
// other fault overlaps. Every node must report the highest index that any node had at the heal within limit, plus one
// second per [CatchUp] missing entries, plus any machine stalls. If a node may have restarted, its time counts from its
// first response. After a fault that can remove a member, only the final heal is examined, because by then every node
// has rejoined.
func Converge(ops []history.Op, faults []Fault, calm Span, nodes []string, limit time.Duration) Converged {
	c := converger{reports: collectAppliedIndexes(MessageRun{Ops: ops}).reports, nodes: nodes,
		stalls: stalls(ops, calm.End)}
	r := Converged{}
	v := newVerdict("C9 every node has what the cluster has soon after it was acknowledged, and after a heal")
	var heals, spread []time.Duration
	for _, h := range isolatedFaults(faults, limit) {
		heals = append(heals, c.checkHeal(v, h, limit))
	}
	if calm.Start > 0 {
		heals = append(heals, c.checkHeal(v, Fault{Kind: lastFault, End: calm.Start}, limit))
	} else {
		v.addViolation("the run ended before the final heal")
	}
	for _, o := range ops {
		if o.Outcome != history.OK || o.Out.Refused || o.Out.Version == 0 || !isChange(o) {
			continue
		}
		last := c.allReached(o.Out.Version, o.Start)
		if last == history.Never || anyActive(faults, o.Start, max(last, o.End)) {
			continue
		}
		spread = append(spread, time.Duration(max(0, last-o.End)))
	}
	r.Heal, r.Spread, r.P99 = spreadOf(heals), spreadOf(spread), percentile(spread, 99)
	v.summarize(len(heals), "%d heals, slowest catch-up %s; %d fault-free changes reached all nodes in p50 %s, p99 %s",
		len(heals), r.Heal.Max.Round(time.Millisecond), len(spread),
		r.Spread.P50.Round(time.Millisecond), r.P99.Round(time.Millisecond))
	r.Verdict = *v
	return r
}

// lastFault is the placeholder kind for the final heal, which ends all remaining faults at once.
const lastFault = "the last fault"

type converger struct {
	reports map[string][]history.Op // responses with each node's applied index, sorted by end time
	nodes   []string
	stalls  []Span // periods in which the test machine stalled
}

// checkHeal checks one heal and returns how long the slowest node took to catch up.
func (c converger) checkHeal(v *Verdict, f Fault, limit time.Duration) time.Duration {
	index := uint64(0)
	for _, n := range c.nodes {
		index = max(index, c.highestIndex(n, f.End))
	}
	slowest := time.Duration(0)
	for _, n := range c.nodes {
		at := c.firstReached(n, index, f.End)
		if at == history.Never {
			v.addViolation("%s never caught up after the heal of %s to index %d", n, f.Kind, index)
			continue
		}
		slowest = max(slowest, time.Duration(at-f.End))
		from := f.End
		if f.Kind == lastFault || slices.Contains(exitFaults, f.Kind) {
			from = c.firstReached(n, 0, f.End)
		}
		missing := index - min(index, c.lastIndex(n, f.End))
		allowed := limit + time.Duration(missing)*time.Second/CatchUp + timeInSpans(c.stalls, from, at)
		if took := time.Duration(at - from); took > allowed {
			v.addViolation("%s was %d entries behind index %d at the heal of %s and took %s to catch up, limit %s",
				n, missing, index, f.Kind, took.Round(time.Millisecond), allowed)
		}
	}
	return slowest
}

// highestIndex returns the highest index that a node reported up to the given time.
func (c converger) highestIndex(node string, until int64) uint64 {
	index := uint64(0)
	for _, o := range c.reports[node] {
		if o.End <= until {
			index = max(index, o.Out.Index)
		}
	}
	return index
}

// lastIndex returns the last index that a node reported up to the given time. It is below highestIndex if the node was
// replaced by an empty one.
func (c converger) lastIndex(node string, until int64) uint64 {
	index := uint64(0)
	for _, o := range c.reports[node] {
		if o.End <= until {
			index = o.Out.Index
		}
	}
	return index
}

// allReached returns the first time after from by which every node had reported at least index, or history.Never.
func (c converger) allReached(index uint64, from int64) int64 {
	last := int64(0)
	for _, n := range c.nodes {
		last = max(last, c.firstReached(n, index, from))
	}
	return last
}

// firstReached returns the first time after from at which a node reported at least index, or history.Never.
func (c converger) firstReached(node string, index uint64, from int64) int64 {
	reports := c.reports[node]
	i, _ := slices.BinarySearchFunc(reports, from+1, func(o history.Op, t int64) int { return cmp.Compare(o.End, t) })
	for _, o := range reports[i:] {
		if o.Out.Index >= index {
			return o.End
		}
	}
	return history.Never
}

// isolatedFaults returns the faults whose heal can be checked: no other fault is active within limit after it, and no
// earlier fault may have removed a member.
func isolatedFaults(faults []Fault, limit time.Duration) []Fault {
	return slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool {
		others := slices.DeleteFunc(slices.Clone(faults), func(o Fault) bool {
			return o.Start == f.Start && o.End == f.End
		})
		return anyActive(others, f.End, f.End+int64(limit)) || slices.ContainsFunc(faults, func(o Fault) bool {
			return o.losesData() && o.Start <= f.End
		})
	})
}

// anyActive reports whether any fault is active at some time between from and to.
func anyActive(faults []Fault, from, to int64) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool { return f.Start < to && f.End > from })
}

// spreadOf is like medianAndMax, but accepts an empty slice.
func spreadOf(all []time.Duration) Spread {
	if len(all) == 0 {
		return Spread{}
	}
	return medianAndMax(all)
}

// percentile returns the nearest-rank percentile, or 0 for an empty slice.
func percentile(all []time.Duration, percent int) time.Duration {
	if len(all) == 0 {
		return 0
	}
	ordered := slices.SortedFunc(slices.Values(all), cmp.Compare)
	return ordered[(len(ordered)*percent-1)/100]
}
