package check

import (
	"fmt"
	"strings"
)

// Verdict is the result of checking one guarantee: kept, broken or not tested.
type Verdict struct {
	// Guarantee describes what was checked. It may begin with a code, as in "E1 no event reaches a subscriber twice".
	Guarantee string `json:"promise"`
	// Word is Kept, Broken or NotTested.
	Word Word `json:"verdict"`
	// Checked summarizes the data that the checker examined.
	Checked string `json:"checked"`
	// Violations describes the first 20 violations.
	Violations []string `json:"violations,omitempty"`
	// Total counts all violations.
	Total int `json:"total"`
}

// Word is the outcome of a check.
type Word string

// The outcomes of a check.
const (
	Kept      Word = "kept"
	Broken    Word = "broken"
	NotTested Word = "not tested" // the run did not exercise the guarantee
)

// maxViolations limits the number of violations that a verdict describes.
const maxViolations = 20

func newVerdict(guarantee string) *Verdict { return &Verdict{Guarantee: guarantee, Word: NotTested} }

// summarize sets Checked. If at least one case was checked and no violation was found, it marks the verdict as kept.
func (v *Verdict) summarize(cases int, format string, args ...any) {
	v.Checked = fmt.Sprintf(format, args...)
	if cases > 0 && v.Word != Broken {
		v.Word = Kept
	}
}

// addViolation records a violation and marks the verdict as broken.
func (v *Verdict) addViolation(format string, args ...any) {
	v.Word = Broken
	v.Total++
	if len(v.Violations) < maxViolations {
		v.Violations = append(v.Violations, fmt.Sprintf(format, args...))
	}
}

// IsBroken reports whether the check found a violation.
func (v Verdict) IsBroken() bool { return v.Word == Broken }

// IsKept reports whether the run exercised the guarantee and the check found no violation.
func (v Verdict) IsKept() bool { return v.Word == Kept }

// String returns a summary line, followed by one line per violation.
func (v Verdict) String() string {
	word := string(v.Word)
	if v.Word == Broken {
		word = "BROKEN"
	}
	lines := []string{fmt.Sprintf("%-10s  %s (%s)", word, v.Guarantee, v.Checked)}
	for _, text := range v.Violations {
		lines = append(lines, "            "+text)
	}
	if more := v.Total - len(v.Violations); more > 0 {
		lines = append(lines, fmt.Sprintf("            and %d more", more))
	}
	return strings.Join(lines, "\n")
}
