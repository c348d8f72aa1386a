package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"
)

// report prints each row in a Markdown table as soon as it finishes, with its targets. It is for tuning; page.go
// writes the tables for readers.
type report struct {
	out     io.Writer
	current *table
	results []result
}

func newReport(b *bench, stdout io.Writer) *report {
	fmt.Fprintf(stdout, "\n## %s\n\n%s; load %s.\n", b.suite, b.saved.Machine, firstWord(readText("/proc/loadavg")))
	if b.sides[1].name == "" {
		fmt.Fprintf(stdout, "Each cell: the median (and range) of %d rounds.\n", b.rounds)
	} else {
		fmt.Fprintf(stdout, "Each cell: %s : %s = ratio (and its range), medians of %d paired rounds.\n",
			b.sides[0].name, cmp.Or(b.peer, b.sides[1].name), b.rounds)
	}
	return &report{out: stdout}
}

// add prints a row, preceded by a heading if it is the first row of its table.
func (r *report) add(got result) {
	got.targets = resolveTargets(got.targets, r.results)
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
	if len(r.values(1, m)) == 0 {
		return r.valueText(0, m)
	}
	text := format(r.floe(m)) + " : " + format(r.peer(m))
	if q := r.ratioText(m); q != "" {
		text += " = " + q
	}
	return text
}

// clientLimited reports whether the clients were the bottleneck, judging by how idle the servers were. If so, CPU time
// per event says more about the server than the rate does.
func (r result) clientLimited(side int) bool { return median(r.values(side, cores)) < 0.6 }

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
