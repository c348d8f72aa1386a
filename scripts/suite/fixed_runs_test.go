package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

// Together, the failure runs with fixed seeds and the shipped scenarios must inject every kind of fault, cause a
// loss of quorum, and use every workload and a non-voter.
func TestFixedRunsCoverEveryFault(t *testing.T) {
	seen := map[schedule.Kind]bool{}
	nodes := map[int]bool{}
	var used workloads
	lost, nonVoters := false, 0
	t.Chdir("../..")
	inTest := fixedRuns(t, "scripts/test")
	for _, verb := range []string{"kill", "partition", "power", "leave"} {
		if !slices.ContainsFunc(inTest[0].schedule(), func(s schedule.Step) bool { return s.Verb == verb }) {
			t.Errorf("the first run of scripts/test has no %s", verb)
		}
	}
	if !inTest[0].Workload.has(durable) {
		t.Error("the power cut of scripts/test hits no durable topic")
	}
	for _, o := range slices.Concat(inTest, fixedRuns(t, "scripts/soak"), shippedRuns(t)) {
		used, nonVoters = append(used, o.Workload...), nonVoters+o.NonVoters
		seen[schedule.Bootstrap] = seen[schedule.Bootstrap] || o.injects(schedule.Bootstrap)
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
	for _, k := range append(nemesis.Kinds(), nemesis.ProcedureKinds()...) {
		if !seen[k] {
			t.Errorf("no run injects %s", k)
		}
	}
	if !lost {
		t.Error("no run loses its quorum")
	}
	if !nodes[3] || !nodes[5] {
		t.Errorf("there are runs with %v nodes, want 3 and 5", nodes)
	}
	if nonVoters == 0 {
		t.Error("no run has a non-voter")
	}
	for _, w := range slices.Concat(specialWorkloads, allWorkloads) {
		if !used.has(w) {
			t.Errorf("no run has the workload %s", w)
		}
	}
}

// fixedRuns returns the failure runs of a script that have a fixed seed.
func fixedRuns(t *testing.T, script string) []options {
	t.Helper()
	text, err := os.ReadFile(script)
	if err != nil {
		t.Fatal(err)
	}
	var runs []options
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		_, args, found := strings.Cut(line, "scripts/jepsen run ")
		if !found || !strings.Contains(args, "--seed") {
			continue
		}
		o, err := parseOptions(strings.Fields(args))
		if err != nil {
			t.Fatalf("%s: %s%v", script, line, err)
		}
		runs = append(runs, o)
	}
	return runs
}

// shippedRuns returns the runs of scripts/soak scenarios.
func shippedRuns(t *testing.T) (runs []options) {
	t.Helper()
	paths, err := filepath.Glob(shippedScenarios + "/*")
	if err != nil || len(paths) < 8 {
		t.Fatalf("scenarios = %v, %v", paths, err)
	}
	for _, path := range paths {
		o, err := parseOptions([]string{"--scenario", strings.TrimSuffix(filepath.Base(path), ".txt")})
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, o)
	}
	return runs
}
