package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

const (
	// BulkTopics is how many topics a large change links, each to each.
	BulkTopics = 64
	// bulkBits is about the size of its log entry: two names and some framing for each link.
	bulkBits = BulkTopics * BulkTopics * 540 * 8
)

// BulkTopic is the name of one of these topics, 250 bytes long.
func BulkTopic(i int) string { return fmt.Sprintf("bulk-%0245d", i) }

func isBulk(key string) bool { return strings.HasPrefix(key, "bulk-") }

// Bulk checks that at the end all links have the cost of one large change: the last
// that was acknowledged, or one of unknown outcome.
func Bulk(ops []history.Op) Verdict {
	v := newVerdict("C1 a change of megabytes is atomic and is not lost")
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
			whole := func(cost int32) bool { return links[cost] == BulkTopics*BulkTopics }
			if !whole(last) && !slices.ContainsFunc(unknown, whole) {
				v.breach("%s has these numbers of links by cost: %v; the last acknowledged cost is %d", o.Node, links, last)
			}
		}
	}
	v.looked(count, "%d acknowledged, %d of unknown outcome", count, len(unknown))
	return *v
}

// SlowLinks checks that a follower behind a bandwidth limit has a large change before the
// limit is lifted, where that leaves twice the time that its bytes need. A follower that
// lacked earlier changes is not judged, and time in which the machine stalled does not count.
func SlowLinks(ops []history.Op, faults []Fault) Verdict {
	v := newVerdict("C9 a follower behind a slow link gets a large change")
	c := converger{said: whatNodesSaid(MessageRun{Ops: ops}).said, stalls: stalls(ops, 0)}
	judged, slowest := 0, 0.0
	for _, f := range faults {
		if f.Kind != "bandwidth" {
			continue
		}
		i := slices.IndexFunc(ops, func(o history.Op) bool { return o.Func == "bulk" && o.Ended > f.Start })
		if i < 0 || ops[i].Outcome != history.OK || ops[i].Start < f.Start || ops[i].End > f.Held.End {
			continue
		}
		o, node, needed := ops[i], f.Nodes[0], bulkBits*time.Microsecond/time.Duration(f.Mbit)
		at := c.first(node, o.Out.Index, o.Start)
		left := time.Duration(f.Held.End-o.End) - within(c.stalls, o.End, f.Held.End)
		current := c.latest(node, f.Start) >= c.newest(o.Node, f.Start-int64(time.Second))
		struck := slices.ContainsFunc(faults, func(g Fault) bool { return g.Start != f.Start && g.Start < f.Held.End && g.End > f.Start })
		switch {
		case at <= f.Held.End:
			judged, slowest = judged+1, max(slowest, float64(at-o.End)/float64(needed))
		case left > 2*needed+ConvergeWithin && current && !struck:
			judged++
			v.breach("%s did not have op %d after %s at %d Mbit/s; its bytes need %s", node, o.ID, left.Round(time.Millisecond), f.Mbit, needed.Round(time.Millisecond))
		}
	}
	v.looked(judged, "%d changes; the slowest that arrived took %.1f times what its bytes need", judged, slowest)
	return *v
}
