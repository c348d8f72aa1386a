package report

import (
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
		p.Verdicts[i] = p.Machine.Review(v)
		p.Losses = append(p.Losses, v.Losses...)
	}
	unmet, unjudged := 0, len(p.verdictsWith(check.TooBusy))
	for _, e := range expectations {
		result := p.Machine.Judge(e)
		p.Expectations = append(p.Expectations, Expectation{e, result})
		switch result {
		case check.Broken:
			unmet++
		case check.TooBusy:
			unjudged++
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
	case len(failures) > 0:
		p.Result, p.Headline = check.Broken, "Failed: "+strings.Join(failures, ", and ")
	case unjudged > 0:
		p.Result = check.TooBusy
		p.Headline = fmt.Sprintf("Machine too busy to judge %s; no other check failed",
			count(unjudged, "time limit", "time limits"))
	default:
		p.Result = check.Kept
		p.Headline = fmt.Sprintf("Passed: all %d tested guarantees were kept", len(p.verdictsWith(check.Kept)))
		if len(expectations) > 0 {
			p.Headline += ", and every expectation was met"
		}
		if p.Machine.TooBusy {
			p.Headline += ", but the machine was too busy to judge the latencies"
		}
	}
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

// Facts returns the summary that follows the headline.
func (p *Page) Facts() []Fact {
	var facts []Fact
	if p.HasChanges {
		facts = append(facts, Fact{"Changes", fmt.Sprintf("%s acknowledged, %s of them lost; %s more failed, were "+
			"refused or had an unknown outcome", number(p.Acknowledged), number(p.Lost),
			number(p.Operations-p.Acknowledged)), p.Lost > 0})
	}
	if len(p.Losses) > 0 {
		facts = append(facts, p.eventsFact())
	}
	injected := 0
	for _, f := range p.Faults {
		if f.Skipped == "" && !f.Derived {
			injected++
		}
	}
	text := count(injected, "fault", "faults") + " and " + count(p.LeaderChanges, "leader change", "leader changes")
	if p.Progress != nil {
		text += fmt.Sprintf("; changes succeeded in %s of all seconds", percent(p.Progress.Availability))
	}
	facts = append(facts, Fact{Label: "Faults", Text: text})
	var counts []string
	for _, r := range []check.Result{check.Broken, check.TooBusy, check.Kept, check.NotTested} {
		if n := len(p.verdictsWith(r)); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, r))
		}
	}
	return append(facts, Fact{"Guarantees", strings.Join(counts, ", "), len(p.Problems()) > 0}, p.machineFact())
}

func (p *Page) eventsFact() Fact {
	lost, excess := 0, 0
	for _, l := range p.Losses {
		lost += l.Lost
		if l.Exceeded() {
			excess += l.Lost - *l.Limit
		}
	}
	switch {
	case lost == 0:
		return Fact{Label: "Events", Text: "no delivery was lost"}
	case excess == 0:
		return Fact{Label: "Events",
			Text: count(lost, "delivery", "deliveries") + " lost to faults, within the documented bounds"}
	}
	return Fact{"Events", fmt.Sprintf("%s lost, %s of them beyond the documented bounds",
		count(lost, "delivery", "deliveries"), number(excess)), true}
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

// Section holds the verdicts under one heading of docs/guarantees.md.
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
