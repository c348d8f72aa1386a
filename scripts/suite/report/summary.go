package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/scripts/suite/check"
)

// Conclude completes the verdicts, reviews them and the expectations against the load on the machine, and sets the
// result of the run. It must be called once, after all other fields are set.
func (p *Page) Conclude(expectations []check.Expectation) {
	p.Verdicts = check.Complete(p.Verdicts)
	for i, v := range p.Verdicts {
		faults := p.HomeFaults
		if v.Check == check.LinksNoLoss || v.Check == check.LinksResume || v.Check == check.DurableNoLoss || v.Check == check.GroupNoLoss {
			faults = p.Faults
		}
		p.Verdicts[i] = p.Machine.Review(check.RequireFaults(v, faults))
		p.Losses = append(p.Losses, v.Losses...)
	}
	p.Flaws = append(p.Flaws, p.faultsWith(check.Absent)...)
	unmet, vacuous, unjudged := 0, 0, len(p.verdictsWith(check.TooBusy))
	for _, e := range expectations {
		e = e.JudgeLosses(p.Losses)
		result := p.Machine.Judge(e)
		p.Expectations = append(p.Expectations, Expectation{e, result})
		switch result {
		case check.Broken:
			unmet++
		case check.TooBusy:
			unjudged++
		case check.NotTested:
			vacuous++
		}
	}
	var failures []string
	if n := len(p.verdictsWith(check.Broken)); n > 0 {
		failures = append(failures, count(n, "guarantee was", "guarantees were")+" broken")
	}
	if unmet > 0 {
		failures = append(failures, count(unmet, "expectation was", "expectations were")+" not met")
	}
	switch {
	case len(p.Flaws) > 0 && len(p.verdictsWith(check.Broken)) == 0: // the expectations presuppose the steps
		p.Result = check.Inconclusive
		p.Headline = "Inconclusive: " + count(len(p.Flaws), "step", "steps") + " could not run or had no effect"
	case len(failures) > 0:
		p.Result, p.Headline = check.Broken, "Failed: "+strings.Join(failures, ", and ")
	case unjudged > 0:
		p.Result = check.TooBusy
		p.Headline = fmt.Sprintf("Machine too busy to judge %s; no other check failed",
			count(unjudged, "time limit", "time limits"))
	default:
		p.Result = check.Kept
		word := "Passed"
		if len(p.Unconfirmed()) > 0 && !slices.ContainsFunc(p.Faults, check.Fault.WasSeen) {
			word = "Unconfirmed"
		}
		p.Headline = fmt.Sprintf("%s: all %d tested guarantees were kept", word, len(p.verdictsWith(check.Kept)))
		if vacuous > 0 {
			p.Headline += "; " + count(vacuous, "expectation", "expectations") + " checked nothing"
		} else if len(expectations) > 0 {
			p.Headline += ", and every expectation was met"
		}
		if p.Machine.TooBusy {
			p.Headline += ", but the machine was too busy to judge the latencies"
		}
		if n := len(p.Unconfirmed()); n > 0 {
			p.Headline += "; " + count(n, "fault is", "faults are") + " unconfirmed"
		} else if !slices.ContainsFunc(p.Faults, check.Fault.WasSeen) {
			p.Headline += "; no fault was observed"
		}
	}
}

// Unconfirmed lists the faults whose symptom the suite could not look for.
func (p *Page) Unconfirmed() []check.Omission { return p.faultsWith(check.Unconfirmable) }

func (p *Page) faultsWith(s check.Symptom) (all []check.Omission) {
	for _, f := range p.Faults {
		if f.Symptom != s {
			continue
		}
		where := "at " + duration(time.Duration(f.Start))
		if f.Line > 0 {
			where = fmt.Sprintf("line %d", f.Line)
		}
		all = append(all, check.Omission{Reason: f.Evidence,
			What: fmt.Sprintf("%s: %s %s", where, cmp.Or(f.Verb, f.Kind), strings.Join(f.Nodes, " "))})
	}
	return all
}

func (p *Page) verdictsWith(r check.Result) []check.Verdict {
	return slices.DeleteFunc(slices.Clone(p.Verdicts), func(v check.Verdict) bool { return v.Result != r })
}

// Problems returns the verdicts that are broken, followed by those that could not be judged.
func (p *Page) Problems() []check.Verdict {
	return append(p.verdictsWith(check.Broken), p.verdictsWith(check.TooBusy)...)
}

// Fact is one line of the summary.
type Fact struct {
	Label, Text string
	// Alert is set if the line needs the reader's attention.
	Alert bool
}

// Facts returns the summary that follows the headline. The lost deliveries come last, next to [Page.LastLine], which
// usually counts only changes.
func (p *Page) Facts() []Fact {
	facts := p.partFacts()
	observed := 0
	for _, f := range p.Faults {
		if f.WasSeen() {
			observed++
		}
	}
	text := count(observed, "observed fault", "observed faults") + " and " +
		count(p.LeaderChanges, "leader change", "leader changes")
	if p.Progress != nil && !p.ChangesEnded {
		text += fmt.Sprintf("; changes succeeded in %s of all seconds", percent(p.Progress.Availability))
	}
	facts = append(facts, Fact{Label: "Faults", Text: text})
	var counts []string
	for _, r := range []check.Result{check.Broken, check.TooBusy, check.Kept, check.NotTested} {
		if n := len(p.verdictsWith(r)); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, r))
		}
	}
	facts = append(facts, Fact{"Guarantees", strings.Join(counts, ", "), len(p.Problems()) > 0}, p.machineFact())
	if p.HasChanges {
		facts = append(facts, Fact{"Changes", fmt.Sprintf("%s acknowledged, %s of them lost; %s more failed, were "+
			"refused or had an unknown outcome", number(p.Acknowledged), number(p.Lost),
			number(p.Operations-p.Acknowledged)), p.Lost > 0})
	}
	if len(p.Losses) > 0 {
		facts = append(facts, p.eventsFact())
	}
	return facts
}

func (p *Page) eventsFact() Fact {
	lost, total := check.SumLosses(p.Losses)
	var excess, unbounded, planned, missed int
	for _, l := range p.Losses {
		if l.Planned {
			planned += l.Lost
		}
		switch {
		case l.Missed:
			missed += l.Lost
		case l.Exceeded():
			excess += l.Lost - *l.Limit
		case !l.Bounded():
			unbounded += l.Lost
		}
	}

	text := number(lost) + " of " + count(total, "delivery", "deliveries") + " lost"
	switch {
	case planned > 0:
		text += fmt.Sprintf(", %s of them in planned steps; %s are beyond the documented bounds", number(planned), number(excess))
	case excess > 0:
		text += fmt.Sprintf(", %s of them beyond the documented bounds", number(excess))
	case unbounded > 0:
		text += fmt.Sprintf(" to faults; no numeric bound checks %s of them", number(unbounded))
	case lost > 0:
		text += " to faults, within the documented bounds"
	}
	if missed > 0 {
		text += fmt.Sprintf("; NATS subscribers missed %s while a planned step had disconnected them", number(missed))
	}
	return Fact{"Events", text, excess > 0}
}

func (p *Page) machineFact() Fact {
	m := p.Machine
	if m.Measured == 0 {
		return Fact{Label: "Machine", Text: "its load was not measured"}
	}
	text := fmt.Sprintf("overloaded for %.0f of %.0f s; other programs used %.0f %% of the processors",
		m.Overloaded.Seconds(), m.Measured.Seconds(), 100*m.Others)
	if m.TooBusy {
		text = "too busy to judge latency or availability: " + text
	}
	return Fact{"Machine", text, m.TooBusy}
}

// ShownLosses returns the losses that occurred, and those to crashes, whose bound is of interest even if none did.
func (p *Page) ShownLosses() []check.Loss {
	return slices.DeleteFunc(slices.Clone(p.Losses), func(l check.Loss) bool {
		return l.Lost == 0 && (l.Limit == nil || *l.Limit == 0)
	})
}

// bound describes the limit of a loss.
func bound(l check.Loss) string {
	switch {
	case l.Limit == nil:
		return "no number"
	case !l.Bounded():
		return "all, which checks nothing"
	}
	return number(*l.Limit)
}

// Section holds the verdicts under one heading of scripts/checks.md.
type Section struct {
	Group    check.Group
	Verdicts []check.Verdict
}

// Sections groups the verdicts.
func (p *Page) Sections() []Section {
	var all []Section
	for _, v := range p.Verdicts {
		if len(all) == 0 || all[len(all)-1].Group != v.Group {
			all = append(all, Section{Group: v.Group})
		}
		last := &all[len(all)-1]
		last.Verdicts = append(last.Verdicts, v)
	}
	return all
}

// NotTriedByReason returns NotTried with one entry for each reason, which lists the kinds of fault.
func (p *Page) NotTriedByReason() []check.Omission {
	var all []check.Omission
	for _, o := range p.NotTried {
		if i := slices.IndexFunc(all, func(a check.Omission) bool { return a.Reason == o.Reason }); i >= 0 {
			all[i].What += ", " + o.What
		} else {
			all = append(all, o)
		}
	}
	return all
}

// UncheckedHeading returns the heading of the list in Unchecked.
func (p *Page) UncheckedHeading() string {
	if p.External {
		return "Could not be checked from outside"
	}
	return "Could not be checked"
}

// Label returns the expectation's result in words.
func (e Expectation) Label() string {
	switch e.Result {
	case check.Kept:
		return "met"
	case check.Broken:
		return "not met"
	}
	return string(e.Result)
}

func count(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return number(n) + " " + plural
}

// number formats a count with thousands separators.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func percent(fraction float64) string { return fmt.Sprintf("%.1f %%", 100*fraction) }

// duration formats d in milliseconds or seconds, with two or three significant digits.
func duration(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", 1000*d.Seconds())
	case d < time.Second:
		return fmt.Sprintf("%.0f ms", 1000*d.Seconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// CountEvents adds published events to the totals of the last line, unless that counts changes.
func (p *Page) CountEvents(events int, acknowledged bool) {
	if p.HasChanges {
		return
	}
	p.Operations += events
	if acknowledged {
		p.Acknowledged += events
	}
}

// AddEventVerdicts adds the verdicts on those events. Deliveries count as lost beyond their documented bounds.
func (p *Page) AddEventVerdicts(verdicts ...check.Verdict) {
	p.Verdicts = append(p.Verdicts, verdicts...)
	if p.HasChanges {
		return
	}
	for _, v := range verdicts {
		for _, l := range v.Losses {
			if l.Exceeded() {
				p.Lost += l.Lost - *l.Limit
			}
		}
	}
}
