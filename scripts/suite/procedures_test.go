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
	} {
		if _, err := optionsOfScenario(t, "workload "+text); !strings.Contains(fmt.Sprint(err), want) {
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
