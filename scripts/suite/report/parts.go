package report

import (
	"slices"
	"strings"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
)

// part is a part of floe that the summary names. A run has tested it if one of the operations succeeded, one of the
// checks was exercised, or one of the faults was observed.
type part struct {
	name       string
	operations []string
	checks     []check.ID
	faults     []schedule.Kind
}

var parts = []part{
	{name: "topics", operations: []string{"create"}, checks: []check.ID{check.ProceduresKeepState}},
	{name: "links", operations: []string{"link", "bulk"},
		checks: []check.ID{check.EventsLinkCost, check.LinksPath, check.ProceduresKeepState}},
	{name: "routes", operations: []string{"load"},
		checks: []check.ID{check.ProceduresKeepState, check.HealthyWay, check.RMRNoLoss}},
	{name: "MEIDs", operations: []string{"own"}},
	{name: "members", checks: []check.ID{check.Membership, check.StaleVoter, check.RemovedRejoins},
		faults: []schedule.Kind{schedule.Churn, schedule.Move, schedule.Substitute, schedule.Shrink}},
	{name: "events", checks: []check.ID{check.EventsOnce, check.EventsAfterFaults, check.BurstsComplete, check.BacklogOnce,
		check.DurableRepeats, check.LinksOnce, check.NATSOnce, check.ProceduresNoLoss, check.HealthyWay}},
}

// partFacts lists the parts that the run tested, and the others.
func (p *Page) partFacts() []Fact {
	var tested, untested []string
	for _, x := range parts {
		if p.tested(x) {
			tested = append(tested, x.name)
		} else {
			untested = append(untested, x.name)
		}
	}
	var facts []Fact
	if len(tested) > 0 {
		facts = append(facts, Fact{Label: "Tested", Text: strings.Join(tested, ", ")})
	}
	if len(untested) > 0 {
		facts = append(facts, Fact{Label: "Not tested", Text: strings.Join(untested, ", ")})
	}
	return facts
}

func (p *Page) tested(x part) bool {
	succeeded := func(o Outcome) bool { return o.OK > 0 && slices.Contains(x.operations, o.Func) }
	exercised := func(v check.Verdict) bool { return v.Result != check.NotTested && slices.Contains(x.checks, v.Check) }
	observed := func(f check.Fault) bool { return f.WasSeen() && slices.Contains(x.faults, schedule.Kind(f.Kind)) }
	return slices.ContainsFunc(p.Outcomes, succeeded) || slices.ContainsFunc(p.Verdicts, exercised) ||
		slices.ContainsFunc(p.Faults, observed)
}
