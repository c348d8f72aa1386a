package check

import (
	"slices"
	"time"

	"floe/scripts/suite/history"
)

// holding shows that a node had a value at some time: it has acknowledged the value, or given it to a subscriber.
type holding struct {
	node string
	at   int64
}

const (
	// copyTime is how long two nodes without a fault may take to copy a value, and one to save it.
	copyTime = 2 * time.Second
	// reconnectTime is how long they may need after a fault to notice a dead stream, and to open another.
	reconnectTime = 5 * time.Second
)

// canLose reports whether crashes can have taken a value from every node that had it.
func (run LatestRun) canLose(v *latestValue) bool {
	nodes := run.Sites[v.Site]
	for _, h := range v.holdings {
		if run.keeps(h, nodes) {
			return false
		}
		for _, other := range nodes {
			if copied, isCertain := run.copyOf(h, other); isCertain && run.keeps(copied, nodes) {
				return false
			}
		}
	}
	return true
}

// copyOf returns when another node must have got the value of a holding: after the first copyTime in which neither node had a fault.
// That is not certain if the node of the holding may have exited before. run.Faults must be sorted by their start.
func (run LatestRun) copyOf(h holding, other string) (copied holding, isCertain bool) {
	start := h.at
	for _, f := range run.Faults {
		if f.Start-int64(copyTime) > start {
			break
		}
		if f.mayExit() && f.affects(h.node) && f.lastExit() >= h.at {
			return holding{}, false
		}
		if !f.Between && (f.affects(h.node) || f.affects(other) || f.has(CutsOthers)) {
			start = max(start, f.End, f.End+int64(reconnectTime)) // the sum overflows if the fault never ends
		}
	}
	return holding{other, start + int64(copyTime)}, start != history.Never
}

// keeps reports whether no crash can take the value of a holding. A node that stops or leaves may give its values to another. The
// history does not show to which, so from then on a crash of any of the nodes counts. But a node that has run without a fault has saved
// the value, and then only the loss of its files takes it.
func (run LatestRun) keeps(h holding, nodes []string) bool {
	stopped, left := history.Never, history.Never
	for _, f := range run.Faults {
		if f.passesValuesOn() && f.affects(h.node) && f.lastExit() >= h.at {
			stopped = min(stopped, f.Start)
			if !f.has(Clean) {
				left = min(left, f.Start)
			}
		}
	}
	saved, isSaved := run.copyOf(h, h.node)

	return !slices.ContainsFunc(run.Faults, func(f Fault) bool {
		sparesFile := isSaved && f.sparesFiles() && saved.at <= f.Start && f.lastExit() < left
		if !f.mayExit() || f.passesValuesOn() || sparesFile {
			return false
		}
		hitsHolder := f.affects(h.node) && f.lastExit() >= h.at
		hitsTaker := slices.ContainsFunc(nodes, f.affects) && f.lastExit() >= stopped
		return hitsHolder || hitsTaker
	})
}

// sparesFiles reports whether the fault's nodes return with all that they have synced.
func (f Fault) sparesFiles() bool { return f.Kind == "kill" || f.Kind == "power" }

// passesValuesOn reports whether the fault's nodes lose no value as they go. One that leaves beside a fault may find no taker, and
// its directory is deleted.
func (f Fault) passesValuesOn() bool { return f.has(Clean) || f.Planned }

// lastExit returns the time until which a client may hear from a process that the fault ends.
func (f Fault) lastExit() int64 {
	if f.has(Down) && !f.has(ExitsByItself) {
		return f.Held.End
	}
	return f.End
}
