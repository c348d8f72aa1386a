// Package finding gives each problem and warning of a node a stable code. floe status shows both, and the metrics
// show the codes, so that an alert can fire for whatever the status reports.
//
// The source that knows a fact chooses its code. No code is derived from a text.
package finding

import (
	"cmp"
	"fmt"
	"slices"

	"floe/topics/brief"
)

// Finding is one problem or warning.
type Finding struct {
	Code Code
	// Text is human-readable, and may name topics, clients and files.
	Text string
	// Topic names the topic that the finding is about, if there is exactly one and its source names it.
	Topic string
}

// List holds findings in the order in which the status shows them.
type List []Finding

// Of returns a finding with that code for each text.
func Of(code Code, texts ...string) (l List) {
	l.Add(code, texts...)
	return l
}

// Add appends a finding with that code for each text.
func (l *List) Add(code Code, texts ...string) {
	for _, text := range texts {
		*l = append(*l, Finding{Code: code, Text: text})
	}
}

// Has reports whether a finding has that code.
func (l List) Has(code Code) bool {
	return slices.ContainsFunc(l, func(f Finding) bool { return f.Code == code })
}

// Sort sorts the findings by their texts.
func (l List) Sort() {
	slices.SortFunc(l, func(a, b Finding) int { return cmp.Compare(a.Text, b.Text) })
}

// Shorten sorts findings of one code, and replaces all but the first ten by one that counts them: "3 more " and then what.
func (l List) Shorten(what string) List {
	l.Sort()
	if more := len(l) - brief.Usual; more > 1 {
		return append(l[:brief.Usual], Finding{Code: l[0].Code, Text: fmt.Sprintf("%d more %s", more, what)})
	}
	return l
}

// Problems returns the texts of the problems, or nil.
func (l List) Problems() []string { return l.texts(false) }

// Warnings returns the texts of the warnings, or nil.
func (l List) Warnings() []string { return l.texts(true) }

func (l List) texts(warnings bool) (texts []string) {
	for _, f := range l {
		if f.Code.IsWarning() == warnings {
			texts = append(texts, f.Text)
		}
	}
	return texts
}

// SpoolFailing starts the text of the problem that a node's spool cannot be written. Other nodes go by it before they
// send publishers there, also those of older releases, so it must not change.
const SpoolFailing = "the spool is failing"
