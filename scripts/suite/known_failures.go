package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"floe/scripts/suite/check"
	"floe/scripts/suite/report"
)

const knownFailuresFile = "scripts/known-failures.txt"

// readKnownFailures returns what is known to fail, by scenario.
func readKnownFailures() (map[string][]string, error) {
	text, err := os.ReadFile(knownFailuresFile)
	if err != nil {
		return nil, err
	}
	known := map[string][]string{}
	for i, line := range strings.Split(string(text), "\n") {
		if line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "drill ") {
			continue
		}
		fields := strings.SplitN(line, " | ", 3)
		name, found := strings.CutPrefix(fields[0], "scenario ")
		if !found || len(fields) < 3 {
			return nil, fmt.Errorf(`%s:%d: want "scenario NAME | what fails | why"`, knownFailuresFile, i+1)
		}
		known[name] = append(known[name], fields[1])
	}
	return known, nil
}

// expectKnownFailures replaces the outcome of the run in dir. It returns nil if exactly the listed failures occurred.
func expectKnownFailures(dir string, outcome error) error {
	if outcome != nil && !errors.Is(outcome, errBroken) && !errors.Is(outcome, errTooBusy) {
		return outcome
	}
	known, err := readKnownFailures()
	if err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(dir, "report.json"))
	if err != nil {
		return err
	}
	var p report.Page
	if err := json.Unmarshal(data, &p); err != nil {
		return err
	}
	listed := known[strings.TrimSuffix(p.Scenario, ".txt")]
	if err := compareFailures(&p, listed); err != nil {
		return err
	}
	if listed != nil {
		fmt.Printf("failed exactly as %s lists: %s\n", knownFailuresFile, strings.Join(listed, ", "))
	}
	return nil
}

func compareFailures(p *report.Page, listed []string) error {
	var failed []string
	for _, v := range p.Problems() {
		failed = append(failed, string(v.Check))
	}
	for _, e := range p.Expectations {
		if e.Result == check.Broken || e.Result == check.TooBusy {
			failed = append(failed, e.Text)
		}
	}
	var errs []error
	if len(p.Flaws) > 0 && !slices.Contains(failed, string(check.ProceduresWork)) { // a failed procedure ends its run
		errs = append(errs, errInconclusive)
	}
	for _, what := range failed {
		if !slices.Contains(listed, what) {
			errs = append(errs, fmt.Errorf("%q failed, and is not in %s", what, knownFailuresFile))
		}
	}
	for _, what := range listed {
		if !slices.Contains(failed, what) {
			errs = append(errs, fmt.Errorf("%q no longer fails: delete its line from %s", what, knownFailuresFile))
		}
	}
	return errors.Join(errs...)
}
