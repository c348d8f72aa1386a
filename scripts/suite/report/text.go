package report

import (
	"fmt"
	"strings"
	"unicode"

	"floe/scripts/suite/check"
)

// Summary formats the headline and the facts for a terminal.
func (p *Page) Summary() string {
	var t terminal
	t.line("%s", p.Headline)
	for _, f := range p.Facts() {
		t.line("  %-10s  %s", f.Label, f.Text)
	}
	return t.String()
}

// Details formats the results behind the summary for a terminal. It omits untested guarantees and untried faults.
func (p *Page) Details() string {
	var t terminal
	t.list("Steps that could not run or had no effect", p.Flaws)
	t.list("Faults that are unconfirmed", p.Unconfirmed())
	for i, l := range p.ShownLosses() {
		t.heading(i, "Lost deliveries and their documented bounds")
		allowed := l.Rule
		if l.Limit != nil {
			allowed = fmt.Sprintf("%s (%s)", bound(l), l.Source)
		}
		t.line("  %10s  of %s: %s, %s; may be lost: %s", number(l.Lost), number(l.Total), l.Workload, l.Cause, allowed)
	}
	for i, e := range p.Expectations {
		t.heading(i, "Expectations")
		t.result(e.Result, e.Label(), fmt.Sprintf("line %d: %s (%s)", e.Line, e.Text, e.Observed))
	}
	for _, s := range p.Sections() {
		shown := 0
		for _, v := range s.Verdicts {
			if v.Result != check.NotTested {
				t.heading(shown, string(s.Group))
				t.verdict(v)
				shown++
			}
		}
	}
	t.list(p.UncheckedHeading(), p.Unchecked)
	return t.String()
}

// LastLine returns the line that ends the output of a run. Scripts parse it.
func (p *Page) LastLine() string {
	return fmt.Sprintf("%d operations, %d acknowledged, %d lost", p.Operations, p.Acknowledged, p.Lost)
}

type terminal struct{ strings.Builder }

// line writes one line. It replaces control characters, because the text may come from a scenario or from a node.
func (t *terminal) line(format string, args ...any) {
	t.WriteString(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, fmt.Sprintf(format, args...)) + "\n")
}

// heading writes a heading before the first item of a list.
func (t *terminal) heading(item int, text string) {
	if item == 0 {
		t.WriteString("\n" + text + "\n")
	}
}

func (t *terminal) list(heading string, items []check.Omission) {
	for i, o := range items {
		t.heading(i, heading)
		t.line("  %s: %s", o.What, o.Reason)
	}
}

func (t *terminal) result(r check.Result, label, text string) {
	switch r {
	case check.Broken:
		label = strings.ToUpper(label)
	case check.TooBusy:
		label = "TOO BUSY"
	}
	t.line("  %-10s  %s", label, text)
}

func (t *terminal) verdict(v check.Verdict) {
	t.result(v.Result, string(v.Result), v.Guarantee)
	if v.Skipped != "" {
		t.line("%16s%s", "", v.Skipped)
	}
	if v.Under != nil {
		t.line("%16stested only with: %s", "", strings.Join(v.Under, ", "))
	}
	if v.Timing != nil {
		t.line("%16s%s: p50 %s, p99 %s", "", v.Timing.What, duration(v.Timing.P50), duration(v.Timing.P99))
	}
	for _, text := range v.Details() {
		t.line("%16s%s", "", text)
	}
}
