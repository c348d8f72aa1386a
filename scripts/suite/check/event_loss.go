package check

import (
	"cmp"
	"slices"

	"floe/scripts/suite/history"
)

const (
	// marginAfterFault is how long after its end a fault can still excuse a loss. floe's retries finish within it.
	marginAfterFault = 15_000_000_000
	// marginBeforeFault is the time that an event gets to arrive. A fault that starts sooner can excuse its loss.
	marginBeforeFault = 5_000_000_000
)

// faultWindows holds, for each node, the periods in which a fault can excuse the loss of an event.
type faultWindows struct {
	node    map[string][]Span // faults of the node itself
	network map[string][]Span // faults during which it keeps serving; the key "" applies to every node
}

func newFaultWindows(faults []Fault) faultWindows {
	n := faultWindows{map[string][]Span{}, map[string][]Span{}}
	for _, f := range faults {
		to := n.node
		if f.has(KeepsServing) {
			to = n.network
		}
		for _, node := range f.Nodes {
			to[node] = append(to[node], withMargins(f))
		}
		if f.has(CutsOthers) {
			to[""] = append(to[""], withMargins(f))
		}
	}
	for _, all := range []map[string][]Span{n.node, n.network} {
		for node := range all {
			all[node] = merge(all[node])
		}
	}
	return n
}

// withMargins returns the period in which a sent event counts as near f.
func withMargins(f Fault) Span {
	// max guards against overflow when f.End is history.Never.
	return Span{f.Start - marginBeforeFault, max(f.End, f.End+marginAfterFault)}
}

// sentDuring reports whether the sending of s overlaps one of the sorted spans.
func sentDuring(spans []Span, s Publication) bool {
	i, _ := slices.BinarySearchFunc(spans, s.Start, func(x Span, t int64) int { return cmp.Compare(x.End, t) })
	return i < len(spans) && spans[i].Start <= s.End
}

// noFault reports whether no fault was near the event at the publisher's or the subscriber's node.
func (n faultWindows) noFault(s Publication, sub Subscriber) bool {
	return !n.nodeFault(s, sub) && !n.networkFault(s, sub)
}

func (n faultWindows) networkFault(s Publication, sub Subscriber) bool {
	return sentDuring(n.network[s.Node], s) || sentDuring(n.network[sub.Node], s) || sentDuring(n.network[""], s)
}

// pathFault reports whether the event had to cross the network while it was faulty.
func (n faultWindows) pathFault(s Publication, sub Subscriber) bool {
	return s.Node != sub.Node && n.networkFault(s, sub)
}

// onlyNetworkFault reports whether the publisher and the subscriber used the same node, and that node had a network
// fault near the event but no other fault.
func (n faultWindows) onlyNetworkFault(s Publication, sub Subscriber) bool {
	return s.Node == sub.Node && !n.nodeFault(s, sub) && !n.noFault(s, sub)
}

func (n faultWindows) nodeFault(s Publication, sub Subscriber) bool {
	return sentDuring(n.node[s.Node], s) || sentDuring(n.node[sub.Node], s)
}

// mayHaveBeenQueued reports whether an event may still have been queued for sub when the publisher's node next exited.
// That is ruled out if a later event from the same publisher reached sub before the exit.
func (c *eventChecker) mayHaveBeenQueued(s Publication, sub Subscriber) bool {
	end := int64(-1)
	for _, f := range c.run.Faults {
		if f.has(Restarts) && f.affects(s.Node) && f.End >= s.End && (end < 0 || f.Start < end) {
			end = f.Start
		}
	}
	if end < 0 {
		return false
	}
	return !slices.ContainsFunc(c.arrivals[stream{sub.Name, s.Publisher}], func(d delivery) bool {
		return c.run.Sent[d.event].Seq > s.Seq && d.time < end
	})
}

// lossCounts counts missing deliveries by their cause.
type lossCounts struct {
	crash, spool, connection, planned, unexplained int
	// spoolLimit and connectionLimit count the deliveries that were queued or in flight at such a fault.
	spoolLimit, connectionLimit int
}

// countExcused counts a loss that a fault excuses. Events wait on the publisher's node, so only its exits matter.
func (c *eventChecker) countExcused(lost *lossCounts, s Publication, sub Subscriber) {
	var exits []Fault
	for _, f := range c.run.Faults {
		if f.mayExit() && f.affects(s.Node) && withMargins(f).overlaps(Span{s.Start, s.End}) {
			exits = append(exits, f)
		}
	}
	if len(exits) == 0 && c.mayHaveBeenQueued(s, sub) {
		exits = append(exits, c.run.Faults[slices.IndexFunc(c.run.Faults, func(f Fault) bool {
			return f.mayExit() && f.affects(s.Node) && f.End >= s.End
		})])
	}
	switch {
	case len(exits) == 0 || slices.ContainsFunc(exits, func(f Fault) bool { return f.Kind == Observed }):
		lost.connection++
	case slices.ContainsFunc(exits, func(f Fault) bool { return !f.isCrash() }):
		lost.spool++
	case c.near.pathFault(s, sub): // a connection holds any number of oneway events
		lost.connection++
	default:
		lost.crash++
	}
}

// crashLimit returns how many deliveries the run's crashes may lose, according to docs/use/delivery.md. Only events that
// were recent, or had not reached their subscriber yet, count. It also sets the other limits in lost.
func (c *eventChecker) crashLimit(lost *lossCounts) (limit int) {
	byNode := map[string][]int{}
	for event, s := range c.run.Sent {
		if s.Outcome == history.OK {
			byNode[s.Node] = append(byNode[s.Node], event)
		}
	}
	for node, events := range byNode {
		n := crashesOf(node, c.run.Faults, nil)
		for _, sub := range c.run.Subscribers {
			limit += c.crashLimitFor(sub, n, events, lost)
		}
	}
	return limit
}

// hazards returns the merged periods in which a node may have lost its queue for a subscriber, and its connection.
func (c *eventChecker) hazards(node string, sub Subscriber) (exits, breaks []Span) {
	for _, f := range c.run.Faults {
		span := failover(f)
		if f.Kind == Observed { // its times are estimates
			span = withMargins(f)
		}
		if f.affects(node) && f.mayExit() && !f.isCrash() {
			exits = append(exits, span)
		}
		if f.affects(node) || f.affects(sub.Node) || f.has(CutsOthers) {
			breaks = append(breaks, span)
		}
	}
	return merge(exits), merge(breaks)
}

// crashLimitFor is the part of crashLimit for one subscriber and the events that one node accepted.
func (c *eventChecker) crashLimitFor(sub Subscriber, n nodeCrashes, events []int, lost *lossCounts) (limit int) {
	arrived := map[int]int64{}
	for k, deliveries := range c.arrivals {
		if k.subscriber == sub.Name {
			for _, d := range deliveries {
				arrived[d.event] = d.time
			}
		}
	}
	exits, breaks := c.hazards(c.run.Sent[events[0]].Node, sub)
	waiting, served := make([]int, len(n.crashes)), make([]int, len(n.crashes))
	// A lost event waited at most until a later one of its publisher and topic arrived.
	passed := map[[2]string]int64{}
	for _, event := range slices.Backward(events) {
		s := c.run.Sent[event]
		if !c.expects(sub, s) {
			continue
		}
		key := [2]string{s.Publisher, s.Topic}
		passed[key] = cmp.Or(arrived[event], passed[key], history.Never)
		travel := Publication{Start: s.Start, End: passed[key]}
		if sentDuring(exits, travel) {
			lost.spoolLimit++
		}
		if sentDuring(breaks, travel) {
			lost.connectionLimit++
		}
		i := slices.IndexFunc(n.crashes, func(crash Span) bool { return crash.End >= s.Start })
		switch {
		case i < 0:
		case s.End >= n.before(n.crashes[i].Start, spoolSync+flushInterval):
			limit++
		case passed[key] >= n.crashes[i].Start:
			waiting[i]++
		}
		if at, ok := arrived[event]; ok && i >= 0 && at < n.crashes[i].End && at >= n.before(n.crashes[i].Start, servedTime) {
			served[i]++
		}
	}
	for i, count := range waiting {
		limit += min(count, inFlight+served[i])
	}
	return limit
}
