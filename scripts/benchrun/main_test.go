package main

import (
	"bytes"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestInvalidArgumentsPrintUsageAndExit2(t *testing.T) {
	for _, args := range [][]string{
		{}, {"all"}, {"rmr", "--control"}, {"ice", "--peer", "x"}, {"rmr", "more"},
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
		{"ice", "^1->8 b", "1->8 batch 16 B\n1->8 batch 256 B\n1->8 batch 4096 B\n"},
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
	if rows, err := o.selected(); err != nil || len(rows) < 5 || len(rows) > 12 {
		t.Errorf("got %d rows, want a few; %v", len(rows), err)
	}
}
