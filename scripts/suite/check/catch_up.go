package check

import (
	"cmp"
	"slices"
	"time"

	"floe/scripts/suite/history"
)

const (
	// CatchUpLimit is how soon after a heal each node must reach the index that the cluster had at the heal.
	CatchUpLimit = 2 * time.Second
	// catchUpRate is the minimum rate, in log entries per second, at which a lagging node must catch up under load. A
	// minority that was partitioned for minutes can be more than ten thousand entries behind.
	catchUpRate = 1000
)

// CatchUpResult is the verdict of CaughtUp, with the replication delays that it measured.
type CatchUpResult struct {
	Verdict Verdict `json:"-"`
	// Replication and P99 measure the time from the acknowledgement of a route or MEID change until the last node reported
	// it applied. Changes that overlap a fault are excluded.
	Replication Latency       `json:"spread"`
	P99         time.Duration `json:"p99_ns"`
	// Heal measures the time from a heal until the last node caught up.
	Heal Latency `json:"heal"`
}

// CaughtUp checks that nodes catch up promptly after a heal. It examines the final heal, and each heal that no
// other fault overlaps. Every node must report the highest index that any node had at the heal within limit, plus one
// second per catchUpRate missing entries, plus any machine stalls. If a node may have restarted, its time counts from its
// first response. After a fault that can remove a member, only the final heal is examined, because by then every node
// has rejoined.
func CaughtUp(ops []history.Op, faults []Fault, faultFree Span, nodes []string, limit time.Duration) CatchUpResult {
	c := catchUpChecker{reports: collectAppliedIndexes(MessageRun{Ops: ops}).reports, nodes: nodes,
		stalls: stalls(ops, faultFree.End)}
	r := CatchUpResult{}
	v := newVerdict(CatchUp)
	var heals, delays []time.Duration
	for _, h := range isolatedFaults(faults, limit) {
		heals = append(heals, c.checkHeal(v, h, limit))
	}
	if faultFree.Start > 0 {
		heals = append(heals, c.checkHeal(v, Fault{Kind: lastFault, End: faultFree.Start}, limit))
	} else {
		v.addViolation("the run ended before the faults were over")
	}
	for _, o := range ops {
		if o.Outcome != history.OK || o.Out.Refused || o.Out.Version == 0 || !isChange(o) {
			continue
		}
		last := c.allReached(o.Out.Version, o.Start)
		if last == history.Never || anyActive(faults, o.Start, max(last, o.End)) {
			continue
		}
		delays = append(delays, time.Duration(max(0, last-o.End)))
	}
	r.Heal, r.Replication = NewLatency(heals), NewLatency(delays)
	r.P99 = r.Replication.P99
	v.setTiming("catch-up of the slowest node", r.Heal)
	v.summarize(len(heals), "%d ends of faults; the slowest catch-up took %s",
		len(heals), r.Heal.Max.Round(time.Millisecond))
	r.Verdict = *v
	return r
}

// lastFault is the placeholder kind for the final heal, which ends all remaining faults at once.
const lastFault = "the last fault"

type catchUpChecker struct {
	reports map[string][]history.Op // responses with each node's applied index, sorted by end time
	nodes   []string
	stalls  []Span // periods in which the test machine stalled
}

// checkHeal checks one heal and returns how long the slowest node took to catch up.
func (c catchUpChecker) checkHeal(v *Verdict, f Fault, limit time.Duration) time.Duration {
	index := uint64(0)
	for _, n := range c.nodes {
		index = max(index, c.highestIndex(n, f.End))
	}
	slowest, ended := time.Duration(0), time.Duration(f.End).Seconds()
	for _, n := range c.nodes {
		at := c.firstReached(n, index, f.End)
		if at == history.Never {
			v.addViolation("%s never reached index %d after %s ended at %.1f s", n, index, f.Kind, ended)
			continue
		}
		slowest = max(slowest, time.Duration(at-f.End))
		from := f.End
		if f.Kind == lastFault || f.has(Restarts) {
			from = c.firstReached(n, 0, f.End)
		}
		missing := index - min(index, c.lastIndex(n, f.End))
		allowed, stalled := limit+time.Duration(missing)*time.Second/catchUpRate, timeInSpans(c.stalls, from, at)
		switch took := time.Duration(at - from); {
		case took > allowed+stalled:
			v.addTimeout(Span{from, at}, "%s was %d entries behind when %s ended at %.1f s, and took %s; the limit is %s",
				n, missing, f.Kind, ended, took.Round(time.Millisecond), (allowed + stalled).Round(time.Millisecond))
		case took > allowed:
			v.stallsDeducted = true
		}
	}
	return slowest
}

// highestIndex returns the highest index that a node reported up to the given time.
func (c catchUpChecker) highestIndex(node string, until int64) uint64 {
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
func (c catchUpChecker) lastIndex(node string, until int64) uint64 {
	index := uint64(0)
	for _, o := range c.reports[node] {
		if o.End <= until {
			index = o.Out.Index
		}
	}
	return index
}

// allReached returns the first time after from by which every node had reported at least index, or history.Never.
func (c catchUpChecker) allReached(index uint64, from int64) int64 {
	last := int64(0)
	for _, n := range c.nodes {
		last = max(last, c.firstReached(n, index, from))
	}
	return last
}

// firstReached returns the first time after from at which a node reported at least index, or history.Never.
func (c catchUpChecker) firstReached(node string, index uint64, from int64) int64 {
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
			return o.LosesData() && o.Start <= f.End
		})
	})
}

// anyActive reports whether any fault is active at some time between from and to.
func anyActive(faults []Fault, from, to int64) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool { return f.Start < to && f.End > from })
}
