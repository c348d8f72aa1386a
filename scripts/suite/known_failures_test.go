package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/report"
	"floe/scripts/suite/scenario"
)

func TestKnownFailuresNameShippedScenariosAndTheirChecks(t *testing.T) {
	t.Chdir("../..")
	known, err := readKnownFailures()
	if err != nil {
		t.Fatal(err)
	}
	for name, failures := range known {
		o, err := parseOptions([]string{"--scenario", name})
		if err != nil {
			t.Fatal(err)
		}
		for _, what := range failures {
			isCheck := slices.ContainsFunc(check.Guarantees, func(g check.Guarantee) bool { return string(g.ID) == what })
			expected := slices.ContainsFunc(o.scenario.Expectations, func(e scenario.Expectation) bool { return e.Text == what })
			if !isCheck && !expected {
				t.Errorf("%s has no check or expectation %q", name, what)
			}
		}
	}
}

func TestRunMustFailExactlyAsListed(t *testing.T) {
	p := &report.Page{
		Verdicts:     []check.Verdict{{Check: "a", Result: check.Broken}, {Check: "b", Result: check.Kept}},
		Expectations: []report.Expectation{{Expectation: check.Expectation{Text: "e"}, Result: check.Broken}}}
	for listed, want := range map[string]string{
		"a e": "<nil>", "a": `"e" failed`, "e": `"a" failed`, "a b e": `"b" no longer fails`,
	} {
		if got := fmt.Sprint(compareFailures(p, strings.Fields(listed))); !strings.HasPrefix(got, want) {
			t.Errorf("with %q listed: got %s, want %s", listed, got, want)
		}
	}
	p.Flaws = []check.Omission{{What: "line 1"}}
	if compareFailures(p, []string{"a", "e"}) == nil {
		t.Error("the listed failures hide a step that could not run")
	}
}
