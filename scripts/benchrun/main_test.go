package main

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == delayLineCommand {
		main()
	}
	goleak.VerifyTestMain(m)
}

func TestInvalidArgumentsPrintUsageAndExit2(t *testing.T) {
	for _, args := range [][]string{
		{}, {"all"}, {"all", "--out", "x", "--baseline", "x"}, {"render"},
		{"rmr", "--control"}, {"ice", "--peer", "x"}, {"rmr", "more"},
		{"ice", "--fast"}, {"ice", "more"}, {"ice", "--rounds", "0"}, {"ice", "--rounds", "x"},
		{"ice", "--seconds", "0"}, {"ice", "--seconds", "1e9"}, {"ice", "--rows", "("}, {"--short", "ice"},
		{"outage", "--rounds", "0"}, {"outage", "--cap", "1ms"}, {"outage", "--rows", "("}, {"outage", "more"},
	} {
		var stdout, stderr bytes.Buffer
		if got := run(t.Context(), args, &stdout, &stderr); got != 2 {
			t.Errorf("%q: exit %d, want 2", args, got)
		}
		if !strings.Contains(stderr.String(), "Usage:") || stdout.Len() > 0 {
			t.Errorf("%q: stdout %q, stderr %q; want usage on stderr", args, stdout.String(), stderr.String())
		}
	}
}

func TestHelpGoesToStdout(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"-h"}, {"ice", "--help"}, {"outage", "--help"}} {
		var stdout, stderr bytes.Buffer
		if got := run(t.Context(), args, &stdout, &stderr); got != 0 || stdout.String() != usage() || stderr.Len() > 0 {
			t.Errorf("%q: exit %d, stdout %q, stderr %q", args, got, stdout.String(), stderr.String())
		}
	}
}

func TestListPrintsMatchingRowNames(t *testing.T) {
	for _, tt := range []struct{ suite, rows, want string }{
		{"all", "64 KiB|103", "1 publisher, 1 subscriber, oneway, 64 KiB\n103 nodes\n"},
		{"outage", "cut off", "leader cut off\nfollower cut off\n"},
	} {
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), []string{tt.suite, "--list", "--rows", tt.rows}, &stdout, &stderr)
		if code != 0 || stdout.String() != tt.want {
			t.Errorf("%s: exit %d, stdout = %q, want 0, %q; stderr: %s", tt.suite, code, &stdout, tt.want, &stderr)
		}
	}
}

func TestRowsFlagWithoutMatchFails(t *testing.T) {
	var stdout, stderr bytes.Buffer
	for _, args := range [][]string{{"ice", "--rows", "nothing"}, {"rmr", "--list", "--rows", "nothing"}, {"outage", "--list", "--rows", "nothing"}} {
		if got := run(t.Context(), args, &stdout, &stderr); got != 1 {
			t.Errorf("%q: exit %d, want 1", args, got)
		}
	}
	if !strings.Contains(stderr.String(), "--list") {
		t.Errorf("stderr %q; want a hint", stderr.String())
	}
}

func TestShortRunsFewRowsOnce(t *testing.T) {
	o, err := parse([]string{"ice", "--short", "--rounds", "5", "--seconds", "3"})
	if err != nil {
		t.Fatal(err)
	}
	if o.rounds != 1 || o.seconds != 0.5 {
		t.Errorf("got %d rounds of %v s, want 1 of 0.5 s", o.rounds, o.seconds)
	}
	if rows := o.selected(); len(rows) < 5 || len(rows) > 12 {
		t.Errorf("got %d rows, want a few", len(rows))
	}
}

// Results are saved and found by the row's name.
func TestEverySuiteIsPublishedWithUniqueRowsAndValidTargets(t *testing.T) {
	if got := slices.Sorted(slices.Values(append([]string{growthSuite}, publicationOrder...))); !slices.Equal(got, suiteNames()) {
		t.Errorf("published suites = %v, want %v", got, suiteNames())
	}
	for _, name := range suiteNames() {
		seen := map[string]bool{}
		for _, r := range defaultRows(t, name) {
			if seen[r.name] {
				t.Errorf("%s: %s: duplicate row name", name, r.name)
			}
			seen[r.name] = true
			for _, target := range r.targets {
				if !slices.Contains(r.table.metrics, target.metric) || r.floeOnly && target.ratio {
					t.Errorf("%s: %s: target %v is not in its table, or needs a second side", name, r.name, target)
				}
			}
		}
	}
}

func defaultRows(t *testing.T, suite string) []row {
	t.Helper()
	o, err := parse([]string{suite})
	if err != nil {
		t.Fatal(err)
	}
	return o.selected()
}
