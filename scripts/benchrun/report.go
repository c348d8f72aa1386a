package main

import (
	"fmt"
	"io"
	"math"
	"strings"
)

// report prints each row in a Markdown table as soon as it finishes, and keeps the results for --out.
type report struct {
	out     io.Writer
	text    strings.Builder
	suite   string
	names   [2]string // names of the sides; the second is empty if the suite has no peer
	machine machine
	rounds  int
	current *table
	results []result
}

func newReport(b *bench, stdout io.Writer) *report {
	r := &report{suite: b.suite, names: [2]string{b.sides[0].name, b.sides[1].name}, machine: thisMachine(b.temp), rounds: b.rounds}
	r.machine.Peer = b.peer
	if r.suite == iceSuite {
		r.machine.Ice = iceVersion()
	}
	r.out = io.MultiWriter(stdout, &r.text)
	fmt.Fprintf(r.out, "%s\n", r.machine)
	if r.names[1] == "" {
		fmt.Fprintf(r.out, "Each cell: the median of %d rounds.\n", b.rounds)
		return r
	}
	fmt.Fprintf(r.out, "Each cell: %s : %s = ratio, medians of %d paired rounds.\n", r.names[0], r.names[1], b.rounds)
	return r
}

// add prints a row, preceded by a heading if it is the first row of its table.
func (r *report) add(got result) {
	r.results = append(r.results, got)
	if got.table != r.current {
		r.current = got.table
		r.heading(got.table)
	}
	cells := []string{got.name}
	for _, m := range got.table.metrics {
		cells = append(cells, cell(got, m))
	}
	fmt.Fprintf(r.out, "| %s |\n", strings.Join(append(cells, remark(got)), " | "))
}

func (r *report) heading(t *table) {
	fmt.Fprintf(r.out, "\n### %s\n\n| row |", t.title)
	for _, m := range t.metrics {
		fmt.Fprintf(r.out, " %s |", m)
	}
	fmt.Fprintf(r.out, " targets |\n|%s\n", strings.Repeat(" --- |", len(t.metrics)+2))
}

// cell formats both sides' medians and their ratio, omitting what is missing.
func cell(r result, m metric) string {
	a, b := r.floe(m), r.peer(m)
	switch {
	case math.IsNaN(a) && math.IsNaN(b):
		return "-"
	case len(r.samples[1]) == 0:
		return format(a)
	}
	text := format(a) + " : " + format(b)
	if q := r.ratio(m); m != loss && m != cores && !math.IsNaN(q) {
		text += " = **" + ratioText(q) + "**"
	}
	return text
}

// ratioText formats a ratio with two decimals. No target has more.
func ratioText(q float64) string { return fmt.Sprintf("%.2f", q) }

// remark returns a row's last cell: whether the row failed, its target verdicts, and whether the clients limited it.
func remark(r result) string {
	var notes []string
	if r.err != nil {
		notes = append(notes, "BROKEN")
	}
	for _, t := range r.targets {
		notes = append(notes, t.verdict(r))
	}
	switch a, b := r.clientLimited(0), r.clientLimited(1); {
	case !r.table.noteClientLimit:
	case a && len(r.samples[1]) == 0:
		notes = append(notes, "limited by the clients")
	case a && b:
		notes = append(notes, "limited by the clients on both sides")
	case a:
		notes = append(notes, "limited by the clients on the first side")
	case b:
		notes = append(notes, "limited by the clients on the second side")
	}
	return strings.Join(notes, "; ")
}

// finish prints how many targets were reached, and lists the others.
func (r *report) finish() {
	all, missed := 0, []string{}
	for _, got := range r.results {
		for _, t := range got.targets {
			all++
			if !t.reached(got) {
				missed = append(missed, fmt.Sprintf("- %s: %s", got.name, t))
			}
		}
	}
	fmt.Fprintf(r.out, "\nTargets reached: %d of %d.\n", all-len(missed), all)
	if len(missed) > 0 {
		fmt.Fprintf(r.out, "Not reached:\n\n%s\n", strings.Join(missed, "\n"))
	}
}
