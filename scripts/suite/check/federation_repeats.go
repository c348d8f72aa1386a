package check

const (
	// linkRequestEvents is the most events in one request of a link.
	linkRequestEvents = 1000
	// linkWindow is the most requests that one node has in flight on a link.
	linkWindow = 64
)

// repeatAllowance is what one fault of receiving nodes may repeat, for one link and sending node.
type repeatAllowance struct {
	Span
	// answeredBefore is a time before the fault. An event that had arrived by then was no longer in flight.
	answeredBefore int64
	left           int
}

// newRepeatAllowance allows one request for each receiving node that stops or leaves cleanly, and a window for each
// node that may crash or pass for dead.
func newRepeatAllowance(f Fault, receivers []string, answeredBefore int64) repeatAllowance {
	requests := linkWindow
	if f.has(Clean | HandsOver) {
		requests = 1
	}
	a := repeatAllowance{Span: failover(f), answeredBefore: answeredBefore}
	for _, node := range receivers {
		if f.affects(node) {
			a.left += requests * linkRequestEvents
		}
	}
	return a
}

type repeatAllowances []repeatAllowance

// spend charges a repeated event to the earliest fault that explains it, and reports whether there is such a fault.
// travel lasts from publishing to the repeat.
func (all repeatAllowances) spend(travel Span, firstArrival int64) bool {
	for i, a := range all {
		if a.left > 0 && a.overlaps(travel) && firstArrival >= a.answeredBefore {
			all[i].left--
			return true
		}
	}
	return false
}
