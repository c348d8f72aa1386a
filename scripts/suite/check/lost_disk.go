package check

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// reportMargin is how far before a victim's last status the reports on queues count. The nodes are not polled at one
// instant, so a single round could miss events that move between them.
const reportMargin = int64(2 * time.Second)

// diskLosses limits what one workload may lose with a disk. To a subscriber, an event that was dropped long before
// such a fault looks like one that still waited. The limit therefore comes from the queues that the nodes reported.
type diskLosses struct {
	faults []Fault
	// polls holds the status polls of each node that report on its queues, in order.
	polls map[string][]history.Op
	// topics holds the prefixes of the workload's topics, and fanOut is how many deliveries an event on a link makes.
	topics []string
	fanOut int
	// accounts is keyed by the start of a fault.
	accounts map[int64]*diskAccount
	// exposed counts the deliveries that were added, and unreported those that no report had to include.
	exposed, unreported, lost int
}

// diskAccount compares the reports before one fault with the deliveries that it may have cost.
type diskAccount struct {
	victims []string
	// since holds the start of each node's first report that counts, and queued is the sum of their queues.
	since  map[string]int64
	queued int
	// exposed counts the deliveries that are older than the reports, and lost those that only this fault can have lost.
	exposed, lost int
}

func newDiskLosses(ops []history.Op, faults []Fault, fanOut int, topics ...string) *diskLosses {
	d := &diskLosses{faults: faults, topics: topics, fanOut: fanOut, polls: map[string][]history.Op{},
		accounts: map[int64]*diskAccount{}}
	for _, o := range ops {
		if reportsQueues(o) {
			d.polls[o.Node] = append(d.polls[o.Node], o)
		}
	}
	return d
}

// reportsQueues reports whether an operation is a status poll that shows all of its node's queues. A node without a leader
// may run on an empty directory, or may not have resumed its backlogs.
func reportsQueues(o history.Op) bool {
	return o.Out != nil && o.Out.Queues != nil && o.Out.Owner != ""
}

// add counts a delivery whose event a node had accepted by the given time. hazards holds the periods of the faults at
// one of which the event must have been queued. It is empty if a crash may have lost the event before.
func (d *diskLosses) add(node string, accepted int64, hazards []Span, lost bool) {
	if d.exposed++; lost {
		d.lost++
	}
	if len(hazards) == 0 || slices.ContainsFunc(hazards, func(h Span) bool { return accepted >= d.account(h).since[node] }) {
		d.unreported++
		return
	}
	slices.SortFunc(hazards, func(a, b Span) int { return cmp.Compare(a.Start, b.Start) })
	hazards = slices.Compact(hazards) // one fault can hit several nodes on the way
	for _, h := range hazards {
		d.account(h).exposed++
	}
	if lost && len(hazards) == 1 {
		d.account(hazards[0]).lost++
	}
}

func (d *diskLosses) account(hazard Span) *diskAccount {
	if a := d.accounts[hazard.Start]; a != nil {
		return a
	}
	a, period := &diskAccount{since: map[string]int64{}}, hazard
	d.accounts[hazard.Start] = a
	for _, f := range d.faults {
		if f.Start == hazard.Start {
			a.victims = append(a.victims, f.Nodes...)
		}
	}
	for _, node := range a.victims {
		period.Start = min(period.Start, d.lastReport(node, hazard.Start)-reportMargin)
	}
	for node, polls := range d.polls {
		a.since[node] = d.lastReport(node, period.Start)
		departs := slices.ContainsFunc(d.faults, func(f Fault) bool {
			return f.has(HandsOver) && f.affects(node) && period.overlaps(Span{f.Start, f.End})
		})
		most := 0
		for _, o := range polls {
			if a.since[node] <= o.Start && o.Start <= hazard.Start {
				most = max(most, d.deliveries(o.Out.Queues, departs || slices.Contains(a.victims, node)))
			}
		}
		a.queued += most
	}
	return a
}

// lastReport returns the start of a node's last poll that ended before the given time, or 0.
func (d *diskLosses) lastReport(node string, before int64) int64 {
	i, _ := slices.BinarySearchFunc(d.polls[node], before, func(o history.Op, t int64) int { return cmp.Compare(o.End, t) })
	if i == 0 {
		return 0
	}
	return d.polls[node][i-1].Start
}

// deliveries counts the workload's deliveries in a node's queues that can be on a victim during its fault. Links
// carry them there from any node. Those for subscribers count only if the node is a victim or hands them over.
func (d *diskLosses) deliveries(q *history.Queues, withSubscribers bool) int {
	sum := func(byTopic map[string]int) (events int) {
		for topic, n := range byTopic {
			if slices.ContainsFunc(d.topics, func(prefix string) bool { return strings.HasPrefix(topic, prefix) }) {
				events += n
			}
		}
		return events
	}
	n := d.fanOut * (sum(q.Links) + q.Other)
	if withSubscribers {
		n += sum(q.Subscribers)
	}
	return n
}

// judge returns the loss, and adds violations to v if one fault, or all together, lost more than was queued.
func (d *diskLosses) judge(v *Verdict) Loss {
	limit, excess := d.unreported, 0
	for _, start := range slices.Sorted(maps.Keys(d.accounts)) {
		a := d.accounts[start]
		limit += min(a.queued, a.exposed)
		if a.lost > a.queued {
			excess += a.lost - a.queued
			v.addViolation("%d deliveries from before the fault of %s at %.1f s were lost, but only %d were queued then",
				a.lost, strings.Join(a.victims, ", "), time.Duration(start).Seconds(), a.queued)
		}
	}
	if excess > 0 { // what another fault did not lose makes up for nothing
		return spoolLoss(d.lost, min(limit, d.lost-excess))
	}
	loss := spoolLoss(d.lost, min(limit, d.exposed))
	if len(d.polls) == 0 {
		loss.Limit = nil
	}
	v.enforce(loss)
	return loss
}

// overlapping returns the spans that overlap s.
func overlapping(spans []Span, s Span) (found []Span) {
	for _, span := range spans {
		if span.overlaps(s) {
			found = append(found, span)
		}
	}
	return found
}

// largestGroup returns the largest number of items that have the same key.
func largestGroup[T any](items []T, key func(T) string) (largest int) {
	sizes := map[string]int{}
	for _, item := range items {
		sizes[key(item)]++
		largest = max(largest, sizes[key(item)])
	}
	return largest
}
