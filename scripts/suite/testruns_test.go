package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"floe/scripts/suite/schedule"
)

// The failure runs of scripts/test strike by every kind of fault, take a majority away
// and damage a file. They use every workload and a non-voter, and their seeds are fixed.
func TestRunsOfTheTests(t *testing.T) {
	seen := map[schedule.Kind]bool{}
	nodes := map[int]bool{}
	var used workloads
	lost, nonVoters := false, 0
	for _, o := range testRuns(t) {
		if o.seedless {
			t.Errorf("%s: the seed is not fixed", o.command())
		}
		used, nonVoters = append(used, o.Workload...), nonVoters+o.NonVoters
		seen[schedule.Bootstrap] = seen[schedule.Bootstrap] || o.strikes(schedule.Bootstrap)
		steps := o.schedule()
		for _, s := range steps {
			strong := slices.Contains([]schedule.Kind{schedule.Kill, schedule.Pause, schedule.Power}, s.Kind)
			lost = lost || strong && 2*len(s.Victims) > o.Nodes
		}
		if s, ok := o.lasting(); ok {
			steps = append(steps, s)
		}
		for _, s := range steps {
			seen[s.Kind] = true
		}
		nodes[o.Nodes] = true
	}
	for _, k := range schedule.Kinds {
		if !seen[k] {
			t.Errorf("no run strikes by %s", k)
		}
	}
	if !lost {
		t.Error("in no run a majority is lost")
	}
	if !nodes[3] || !nodes[5] {
		t.Errorf("there are runs with %v nodes, want 3 and 5", nodes)
	}
	if nonVoters == 0 {
		t.Error("no run has a non-voter")
	}
	for _, w := range allWorkloads {
		if !used.has(w) {
			t.Errorf("no run has the workload %s", w)
		}
	}
}

// testRun is a failure run of scripts/test.
type testRun struct {
	options
	seedless bool
}

func testRuns(t *testing.T) []testRun {
	t.Helper()
	text, err := os.ReadFile("../test")
	if err != nil {
		t.Fatal(err)
	}
	var runs []testRun
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		_, args, found := strings.Cut(line, "scripts/jepsen run ")
		if !found {
			continue
		}
		words := strings.Fields(args)
		o, err := parseOptions(words)
		if err != nil {
			t.Fatalf("scripts/test: %s%v", line, err)
		}
		runs = append(runs, testRun{o, !slices.Contains(words, "--seed")})
	}
	return runs
}
