package check

import "slices"

// MarkPlanned returns a copy of faults in which the planned steps have Planned set. A step is planned if it stops, drains
// or takes out one running node, while no other such step is in progress and no fault is near.
func MarkPlanned(faults []Fault) []Fault {
	marked := slices.Clone(faults)
	for i, f := range faults {
		others := slices.Delete(slices.Clone(faults), i, i+1)
		marked[i].Planned = f.isGraceful() && !slices.ContainsFunc(others, f.isDisturbedBy)
	}
	return marked
}

// isGraceful reports whether the fault lets a single node finish its work before it goes.
func (f Fault) isGraceful() bool {
	return f.has(Clean|HandsOver) && !f.has(Unresponsive) && !f.Derived && len(f.Nodes) == 1
}

// isDisturbedBy reports whether the cluster may have been impaired by other during the step f.
func (f Fault) isDisturbedBy(other Fault) bool {
	if other.isGraceful() {
		return failover(other).overlaps(failover(f))
	}
	return other.Effect != 0 && withMargins(other).overlaps(Span{f.Start, f.End})
}

// splitPlanned separates the planned steps from the faults.
func splitPlanned(all []Fault) (steps, faults []Fault) {
	for _, f := range all {
		if f.Planned {
			steps = append(steps, f)
		} else {
			faults = append(faults, f)
		}
	}
	return steps, faults
}

// isNearAny reports whether span is within the margins of one of the faults or steps.
func isNearAny(faults []Fault, span Span) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool { return withMargins(f).overlaps(span) })
}
