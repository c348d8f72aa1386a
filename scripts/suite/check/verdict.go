package check

import (
	"fmt"
	"slices"
	"strings"
)

// Verdict is the result of checking one guarantee.
type Verdict struct {
	// Check, Group and Guarantee come from the check's row in [Guarantees].
	Check     ID     `json:"check"`
	Group     Group  `json:"group"`
	Guarantee string `json:"promise"`
	Result    Result `json:"verdict"`
	// Checked summarizes the data that the check examined, or says why it did not run.
	Checked string `json:"checked"`
	// Skipped is the part of Checked that says what the check had to leave out.
	Skipped string `json:"-"`
	// Under lists the observed faults under which a guarantee about faults was kept.
	Under []string `json:"under,omitempty"`
	// Timing is set if the check measures a time.
	Timing *Timing `json:"timing,omitempty"`
	// Violations describes the first 20 violations, and Total counts all of them.
	Violations []string `json:"violations,omitempty"`
	Total      int      `json:"total"`
	// Losses counts the deliveries that the check found missing, whether or not that is allowed.
	Losses []Loss `json:"-"`
	// Harms lists what floe status must have reported, whether or not it is a violation.
	Harms []Harm `json:"-"`

	// timeouts holds the period of each violation that is only a missed time limit.
	timeouts []Span
	// stallsDeducted is set if a time limit was met only after deducting the stalls of the machine.
	stallsDeducted bool
}

// Result is the outcome of a check.
type Result string

// The outcomes of a check.
const (
	Kept   Result = "kept"
	Broken Result = "broken"
	// NotTested means that the run did not exercise the guarantee.
	NotTested Result = "not tested"
	// TooBusy means that only time limits were missed, and only while the machine was overloaded.
	TooBusy Result = "too busy to judge"
	// Inconclusive is the result of a whole run in which a step could not run or a fault had no effect.
	Inconclusive Result = "inconclusive"
)

// Timing is the distribution of a time that a check measured.
type Timing struct {
	What string `json:"what"`
	Latency
}

// maxViolations limits the number of violations that a verdict describes.
const maxViolations = 20

func newVerdict(id ID) *Verdict {
	g := id.Guarantee()
	return &Verdict{Check: id, Group: g.Group, Guarantee: g.Name, Result: NotTested}
}

// Untested returns the verdict of a check that did not run.
func Untested(id ID, reason string) Verdict {
	v := newVerdict(id)
	v.Checked = reason
	return *v
}

// Complete returns one verdict for each of [Guarantees], in that order. Checks that did not run are not tested.
func Complete(verdicts []Verdict) []Verdict {
	var all []Verdict
	for _, g := range Guarantees {
		if i := slices.IndexFunc(verdicts, func(v Verdict) bool { return v.Check == g.ID }); i >= 0 {
			all = append(all, verdicts[i])
		} else {
			all = append(all, Untested(g.ID, "needs "+g.Needs))
		}
	}
	return all
}

// summarize sets Checked. If at least one case was checked and no violation was found, it marks the verdict as kept.
func (v *Verdict) summarize(cases int, format string, args ...any) {
	v.Checked = fmt.Sprintf(format, args...)
	if cases > 0 && v.Result != Broken {
		v.Result = Kept
	}
}

// noteSkipped adds what the check had to leave out. Call it after summarize.
func (v *Verdict) noteSkipped(format string, args ...any) {
	v.Skipped = fmt.Sprintf(format, args...)
	v.Checked += "; " + v.Skipped
}

// setTiming records the times that the check measured, if there are any.
func (v *Verdict) setTiming(what string, times Latency) {
	if times.Count > 0 {
		v.Timing = &Timing{what, times}
	}
}

// addViolation records a violation that no load on the machine can excuse, and marks the verdict as broken.
func (v *Verdict) addViolation(format string, args ...any) {
	v.Result = Broken
	v.Total++
	if len(v.Violations) < maxViolations {
		v.Violations = append(v.Violations, fmt.Sprintf(format, args...))
	}
}

// addTimeout records that something did not happen within a period. It is a violation, unless [Machine.Review] finds
// that the machine was overloaded then.
func (v *Verdict) addTimeout(period Span, format string, args ...any) {
	v.addViolation(format, args...)
	v.timeouts = append(v.timeouts, period)
}

// IsBroken reports whether the check found a violation.
func (v Verdict) IsBroken() bool { return v.Result == Broken }

// IsKept reports whether the run exercised the guarantee and the check found no violation.
func (v Verdict) IsKept() bool { return v.Result == Kept }

// Details returns the violations, followed by the number of those that are not described.
func (v Verdict) Details() []string {
	if more := v.Total - len(v.Violations); more > 0 {
		return append(slices.Clip(v.Violations), fmt.Sprintf("and %d more", more))
	}
	return v.Violations
}

// String returns a summary line, followed by one line per violation.
func (v Verdict) String() string {
	summary := fmt.Sprintf("%s: %s (%s)", v.Result, v.Guarantee, v.Checked)
	return strings.Join(append([]string{summary}, v.Details()...), "\n")
}
