package check

import (
	"fmt"
	"slices"
	"time"
)

// checkItems compares each item that was read with its earlier values.
func (run ProcedureRun) checkItems() Verdict {
	v := newVerdict(ProceduresKeepState)
	losses := run.recordsOf(ChangesLost)
	values := map[string][]ProgramRecord{}
	read, excused := 0, 0
	for _, r := range run.Records {
		if r.Item == "" {
			continue
		}
		key := r.Item + " " + r.Name
		earlier := values[key]
		values[key] = append(earlier, r)
		if r.Kind != ItemFound || earlier == nil {
			continue
		}
		read++
		switch last := earlier[len(earlier)-1]; {
		case r.Number == last.Number:
		case mayGoBack(r, earlier, losses):
			excused++
		case r.Number == 0:
			v.addLoss(r.End, []string{r.Name}, "the %s was gone at %.1f s", key, secondsAt(r.End))
		default:
			v.addViolation("the %s had changed from %d to %d at %.1f s", key, last.Number, r.Number, secondsAt(r.End))
		}
	}
	v.summarize(read, "%d reads of topics, links, subscriptions and tables; %d found a change lost as documented",
		read, excused)
	return *v
}

// mayGoBack reports whether a loss of changes since an item's last record explains the value that was found.
func mayGoBack(found ProgramRecord, earlier, losses []ProgramRecord) bool {
	since := found.End
	for _, l := range losses {
		if l.Site == found.Site && earlier[len(earlier)-1].End < l.End && l.End < found.End {
			since = min(since, l.Start)
		}
	}
	for _, r := range slices.Backward(earlier) {
		if r.Number == found.Number || r.End < since {
			return r.Number == found.Number
		}
	}
	return found.Number == 0
}

// checkIDs reports an id that a site has assigned twice. No loss of changes excuses that.
func (run ProcedureRun) checkIDs() Verdict {
	v := newVerdict(StableIdentities)
	owners := map[string]ProgramRecord{}
	for _, r := range run.recordsOf(ItemMade) {
		if r.Item != TopicItem {
			continue
		}
		key := fmt.Sprintf("id %d of %s", r.Number, r.Site)
		if first, used := owners[key]; used {
			v.addViolation("%s went to %s at %.1f s, and to the new topic %s at %.1f s", key, first.Name,
				secondsAt(first.End), r.Name, secondsAt(r.End))
		}
		owners[key] = r
	}
	v.summarize(len(owners), "%d topic ids", len(owners))
	return *v
}

// lateTableLimit is how long an application may hold an older table that a paused node has delivered late.
const lateTableLimit = 3 * time.Second

// checkTables reports an application that goes back to an older table which its cluster did not go back to, or that
// ends with another table than its cluster.
func (run ProcedureRun) checkTables() Verdict {
	v := newVerdict(RMRApplications)
	samples := 0
	for _, site := range sortedKeys(run.Sites) {
		var table, held ProgramRecord
		// The application should hold at least the table newest. rightAt is when it last did.
		var newest uint64
		var rightAt int64
		// rebuilding is set from a loss of changes until the cluster's table is known again.
		rebuilding := false
		report := func() {
			v.addHarm(Harm{Span: Span{rightAt, held.End}, Names: []string{held.Name}, What: fmt.Sprintf(
				"the application %s routed by table %d at %.1f s, while %s had table %d", held.Name, held.Number,
				secondsAt(held.End), site, table.Number)})
		}
		for _, r := range run.Records {
			switch {
			case r.Site != site:
			case r.Kind == ChangesLost:
				rebuilding = true
			case r.Item == TableItem:
				table, newest, rebuilding = r, min(newest, r.Number), false
			case r.Kind == TableHeld:
				samples++
				if rebuilding || r.Number >= newest {
					if held.End-rightAt > int64(lateTableLimit) {
						report()
					}
					newest, rightAt = min(r.Number, table.Number), r.End
				}
				held = r
			}
		}
		if held.Number != table.Number && !rebuilding {
			report()
		}
	}
	v.summarize(samples, "%d samples of the applications' tables", samples)
	return *v
}
