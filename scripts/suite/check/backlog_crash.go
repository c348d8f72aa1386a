package check

import (
	"cmp"
	"slices"
	"time"
)

const (
	// spoolSync is the default of --spool-sync. A crash may lose the events that were accepted in that time before it.
	spoolSync = time.Second
	// flushInterval is the default of --flush-interval, which a batch subscriber adds to spoolSync.
	flushInterval = time.Second
	// For a subscriber that was being served, a crash may also lose inFlight events, and as many as it received in
	// servedTime.
	inFlight   = 5
	servedTime = 2 * time.Second
	// largeBacklog is the size above which a backlog counts as a test.
	largeBacklog = 1000
	// restTime is how long after its last event a subscriber still counts as being served.
	restTime = 2 * time.Second
)

// nodeCrashes describes what the faults of a run may have done to the backlogs of one node.
type nodeCrashes struct {
	// crashes holds the periods from a possible crash to the next start, in order.
	crashes []Span
	// wipes holds the periods in which the node may have lost its spool, or had to drop what is in it.
	wipes []Span
	// departures holds the periods in which the node was out of the cluster with its disk intact, or stopped in a
	// planned step.
	departures []Span
	// outdated holds the periods in which a process may have run on an earlier data directory.
	outdated []Span
	// slowed holds the periods in which the node could not sync at its normal speed, merged and in order.
	slowed []Span
}

// crashesOf classifies the faults of a node. machine holds the stalls of the test machine.
func crashesOf(node string, faults []Fault, machine []Span) nodeCrashes {
	n := nodeCrashes{slowed: slices.Clone(machine)}
	for _, f := range faults {
		if !slices.Contains(f.Nodes, node) {
			continue
		}
		span := Span{f.Start, f.End}
		switch {
		case f.has(LosesSpool):
			n.wipes = append(n.wipes, span)
		case f.has(HandsOver) || f.Planned:
			n.departures = append(n.departures, span)
		case f.has(Down | ExitsByItself):
			n.crashes = append(n.crashes, span)
		case f.has(Restarts): // the node runs while the fault is held
			n.crashes = append(n.crashes, Span{f.Start, f.Held.Start}, Span{f.Held.End, f.End})
		}
		if f.has(Paused | DelaysSync) {
			n.slowed = append(n.slowed, span)
		}
		if f.has(OldData) {
			n.outdated = append(n.outdated, span)
		}
	}
	slices.SortFunc(n.crashes, func(a, b Span) int { return cmp.Compare(a.Start, b.Start) })
	n.slowed = merge(n.slowed)
	return n
}

// before returns the latest time from which the node had d of unimpeded time until end.
func (n nodeCrashes) before(end int64, d time.Duration) int64 {
	start := end - int64(d)
	i, _ := slices.BinarySearchFunc(n.slowed, end, func(s Span, t int64) int { return cmp.Compare(s.Start, t) })
	for _, s := range slices.Backward(n.slowed[:i]) {
		if s.End <= start {
			break
		}
		start -= min(s.End, end) - s.Start
	}
	return start
}

// unsynced reports whether a crash may have come too soon for events that were accepted within the span.
func (n nodeCrashes) unsynced(accepted Span) bool {
	return slices.ContainsFunc(n.crashes, func(crash Span) bool {
		return accepted.overlaps(Span{n.before(crash.Start, spoolSync), crash.End})
	})
}
