package check

import (
	"slices"

	"floe/scripts/suite/history"
)

// Apps checks the route tables pushed to RMR applications. The versions that an application receives must
// increase, or a later push must correct the regression. At the end each application must hold the cluster's table.
func Apps(ops []history.Op) Verdict {
	v := newVerdict(RMRApplications)
	pushes := map[string][]history.Op{}
	tables, regressions := 0, 0
	final := &history.Value{}
	for _, o := range ops {
		switch {
		case o.Func == "given":
			pushes[o.Key] = append(pushes[o.Key], o)
			tables++
		case o.Func == "final" && o.Outcome == history.OK:
			final = o.Out
		}
	}
	for _, app := range sortedKeys(pushes) {
		regressions += checkVersionOrder(v, app, pushes[app])
	}
	apps := 0
	for _, o := range ops {
		if o.Func != "app" {
			continue
		}
		apps++
		if len(pushes[o.Key]) == 0 {
			v.addViolation("%s never received a table, up to %s", o.Key, describe(o))
		} else if o.Out.Text != final.Text {
			v.addLoss(o.Start, []string{o.Key},
				"%s on %s ended with table %d, which differs from the cluster's routes; MEIDs: %s%s",
				o.Key, o.Node, o.Out.Table, describeDiff(o.Out.Owners, final.Owners), describeMissedMove(ops, o.Out, final))
		}
	}
	v.summarize(tables+apps, "%d tables pushed to %d applications; %d older versions arrived late and were replaced",
		tables, apps, regressions)
	return *v
}

// describeMissedMove names the latest change that gave an MEID an owner which the application lacks, or returns "".
func describeMissedMove(ops []history.Op, app, final *history.Value) string {
	for _, o := range slices.Backward(ops) {
		if o.Func != "own" || o.Outcome == history.Fail {
			continue
		}
		if owner := final.Owners[o.Key]; o.In.Owner == owner && app.Owners[o.Key] != owner {
			return "; it missed " + describe(o)
		}
	}
	return ""
}

// checkVersionOrder checks the pushes to one application, and returns the number of corrected regressions.
func checkVersionOrder(v *Verdict, app string, pushes []history.Op) int {
	var newest uint64
	regressions := 0
	for i, o := range pushes {
		if o.Out.Version == 0 {
			v.addViolation("%s received a table without a version in %s", app, describe(o))
		}
		if o.Out.Version >= newest {
			newest = o.Out.Version
			continue
		}
		later := slices.ContainsFunc(pushes[i+1:], func(l history.Op) bool { return l.Out.Version >= newest })
		if !later {
			v.addViolation("%s received version %d after version %d, and was never brought up to date; see %s",
				app, o.Out.Version, newest, describe(o))
			continue
		}
		regressions++
	}
	return regressions
}
