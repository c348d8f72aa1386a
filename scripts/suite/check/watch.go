package check

import (
	"slices"

	"floe/scripts/suite/history"
)

// WatchOp watches the changes after In.Index up to Out.Index.
const WatchOp = "watch"

// Watches checks that each watch sent the changes of the cluster's history once and in order.
func Watches(ops []history.Op) Verdict {
	v := newVerdict(WatchComplete)
	changes := 0
	for _, o := range ops {
		if o.Func != WatchOp || o.Outcome != history.OK {
			continue
		}
		changes += len(o.Out.Watched)

		last := o.In.Index
		for _, index := range o.Out.Watched {
			if index <= last {
				v.addViolation("%s got change %d after index %d", describe(o), index, last)
			}
			last = index
		}
		for _, index := range o.Out.Listed {
			if o.In.Index < index && index <= o.Out.Index && !slices.Contains(o.Out.Watched, index) {
				v.addViolation("%s reached index %d without change %d", describe(o), o.Out.Index, index)
			}
		}
	}

	v.summarize(changes, "%d changes, compared with floe history", changes)
	return *v
}
