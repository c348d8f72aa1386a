package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/suite/schedule"
)

func optionsOfScenario(t *testing.T, text string) (options, error) {
	t.Helper()
	o, err := parseOptions([]string{"--scenario", writeScenario(t, text)})
	if err != nil {
		return o, err
	}
	return o, o.checkPossible()
}

func TestProcedureThatCannotWorkIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"graph\n1s restore":                      "needs the workload procedures",
		"procedures,graph\n1s restore":           "cannot be used with another",
		"procedures\n1s restore west":            "linked-procedures",
		"procedures\n1s restore n1":              "want one of same, new",
		"procedures\n1s zombie n1":               "cannot run under",
		"procedures\n1s kill n1\n2s recover n2":  "recover must run alone",
		"procedures\n1s away\n2s recover n2":     "<nil>",
		"linked-procedures\n1s restore west new": "<nil>",

		"procedures\n1s shrink\n2s kill n3":                             "line 3: kill n3 cannot run",
		"procedures\n1s shrink\n2s kill all":                            "<nil>",
		"procedures\n1s shrink\n2s recover leader":                      "<nil>",
		"procedures\n1s shrink\n2s recover n1 stale":                    "needs 3 nodes, but shrink has left 2",
		"procedures\n1s shrink\n2s putback n1":                          "needs 3 nodes",
		"procedures\n1s shrink\n2s putback n1 cluster":                  "<nil>",
		"procedures\n1s shrink\n2s shrink\n3s shrink":                   "line 4: shrink signal needs 2 nodes",
		"procedures\n1s shrink\n2s shrink\n3s substitute n1 stop-first": "needs 2 nodes",
		"procedures\n1s shrink\n2s shrink\n3s substitute n1":            "<nil>",
		"linked-procedures\n1s shrink west\n2s recover n3 stale":        "<nil>",
		"linked-procedures\n1s shrink west\n2s hangup w3":               "stopped that node",
		"procedures\n1s away\n2s away":                                  "still in effect",
		"procedures\n1s throw\n2s throw":                                "still in effect",
		"procedures\n1s away for 1s\n2s away":                           "<nil>",
		"linked-procedures\n1s away\n2s away west":                      "<nil>",
	} {
		_, err := parseOptions([]string{"--plan", "--scenario", writeScenario(t, "workload "+text)})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestRandomProceduresCanBeRepeatedAsAScenario(t *testing.T) {
	same := func(a, b schedule.Step) bool { return a.Text == b.Text && a.At == b.At && a.Length == b.Length }
	for _, name := range []string{procedures, linkedProcedures} {
		random, err := parseOptions([]string{"--workload", name, "--seed", "1", "--time", "30m"})
		if err != nil {
			t.Fatal(err)
		}
		written, err := optionsOfScenario(t, random.scenarioText())
		if err != nil {
			t.Fatal(err)
		}
		if !written.injects(schedule.Restore) || !slices.EqualFunc(random.plan().Steps, written.plan().Steps, same) {
			t.Errorf("%s: drew %v, read %v", name, random.plan().Steps, written.plan().Steps)
		}
	}
}
