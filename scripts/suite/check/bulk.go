package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

const (
	// BulkTopics is the number of topics in a bulk change, which links each of them to all of them.
	BulkTopics = 64
	// bulkBits is the approximate size of a bulk change's log entry: two names and some framing per link.
	bulkBits = BulkTopics * BulkTopics * 540 * 8
)

// BulkTopic returns the 250-byte name of bulk topic i.
func BulkTopic(i int) string { return fmt.Sprintf("bulk-%0245d", i) }

func isBulk(key string) bool { return strings.HasPrefix(key, "bulk-") }

// Bulk checks that bulk changes are atomic and durable. At the end all bulk links must have the cost set by a
// single change: either the last acknowledged one or one with an unknown outcome.
func Bulk(ops []history.Op) Verdict {
	v := newVerdict(LargeChanges)
	var last int32
	var unknown []int32
	count := 0
	for _, o := range ops {
		switch {
		case o.Func == "bulk" && o.Outcome == history.OK:
			last = o.In.Cost
			count++
		case o.Func == "bulk" && o.Outcome == history.Info:
			unknown = append(unknown, o.In.Cost)
		case o.Func == "final" && o.Outcome == history.OK:
			links := map[int32]int{}
			for key, cost := range o.Out.Links {
				if isBulk(key) {
					links[cost]++
				}
			}
			complete := func(cost int32) bool { return links[cost] == BulkTopics*BulkTopics }
			if !complete(last) && !slices.ContainsFunc(unknown, complete) {
				v.addViolation("%s has link counts by cost %v; the last acknowledged cost is %d", describe(o), links, last)
			}
		}
	}
	v.summarize(count, "%d large changes acknowledged, %d with an unknown outcome", count, len(unknown))
	return *v
}

// SlowLinks checks that a bandwidth-limited follower applies a bulk change before the limit is lifted, provided
// that this leaves twice the transfer time. It skips followers that were already behind, and excludes machine stalls.
func SlowLinks(ops []history.Op, faults []Fault) Verdict {
	v := newVerdict(SlowLink)
	c := catchUpChecker{reports: collectAppliedIndexes(MessageRun{Ops: ops}).reports, stalls: stalls(ops, 0)}
	checked, slowest := 0, 0.0
	for _, f := range faults {
		if f.Kind != "bandwidth" {
			continue
		}
		i := slices.IndexFunc(ops, func(o history.Op) bool { return o.Func == "bulk" && o.Ended > f.Start })
		if i < 0 || ops[i].Outcome != history.OK || ops[i].Start < f.Start || ops[i].End > f.Held.End {
			continue
		}
		o, node, needed := ops[i], f.Nodes[0], bulkBits*time.Microsecond/time.Duration(f.Mbit)
		at := c.firstReached(node, o.Out.Index, o.Start)
		left := time.Duration(f.Held.End-o.End) - timeInSpans(c.stalls, o.End, f.Held.End)
		current := c.lastIndex(node, f.Start) >= c.highestIndex(o.Node, f.Start-int64(time.Second))
		otherFault := slices.ContainsFunc(faults, func(g Fault) bool {
			return g.Start != f.Start && g.Start < f.Held.End && g.End > f.Start
		})
		switch {
		case at <= f.Held.End:
			checked, slowest = checked+1, max(slowest, float64(at-o.End)/float64(needed))
		case left > 2*needed+CatchUpLimit && current && !otherFault:
			checked++
			v.addTimeout(Span{o.End, f.Held.End}, "%s had not applied %s after %s at %d Mbit/s; the transfer takes %s",
				node, describe(o), left.Round(time.Millisecond), f.Mbit, needed.Round(time.Millisecond))
		}
	}
	v.summarize(checked, "%d changes; the slowest to arrive took %.1f times its transfer time", checked, slowest)
	return *v
}
