package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"text/tabwriter"
)

type verdict int

const (
	untried verdict = iota
	caught
	timedOut
	survived
	// unreached means that no test runs the code with an input for which the mutant differs.
	unreached
)

// report lists the mutants that no test caught, in the order of the source, and then the counts of each package.
func report(out io.Writer, mutants []*mutant) error {
	titles := map[verdict]string{survived: "Survived", unreached: "Not reached by any test", timedOut: "Timed out"}
	for _, v := range []verdict{survived, unreached, timedOut} {
		title := "\n" + titles[v] + ":\n"
		for _, m := range mutants {
			if m.verdict == v {
				fmt.Fprintf(out, "%s  %s:%d: %s\n", title, m.file, m.line, m.change)
				title = ""
			}
		}
	}
	total, byDir := map[verdict]int{}, map[string]map[verdict]int{}
	for _, m := range mutants {
		dir := filepath.Dir(m.file)
		if byDir[dir] == nil {
			byDir[dir] = map[verdict]int{}
		}
		byDir[dir][m.verdict]++
		total[m.verdict]++
	}
	if len(mutants) > 0 && total[untried] == len(mutants) {
		return errors.New("the run ended before the first mutant was tried")
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nPACKAGE\tCAUGHT\tTIMED OUT\tSURVIVED\tNOT REACHED\tNOT TRIED")
	row := func(name string, n map[verdict]int) {
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\n", name, n[caught], n[timedOut], n[survived], n[unreached], n[untried])
	}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		row(dir, byDir[dir])
	}
	row("total", total)
	return table.Flush()
}
