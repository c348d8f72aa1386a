package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder is a runner that records the side of each run. It fails run number fail, counting from 1.
type recorder struct {
	order *[]string
	fail  int
}

func (r recorder) run(_ context.Context, _ *bench, kind system) (sample, error) {
	*r.order = append(*r.order, kind.name)
	if len(*r.order) == r.fail {
		return nil, errors.New("injected failure")
	}
	return sample{creates: float64(len(*r.order))}, nil
}

func TestRunRowAlternatesSides(t *testing.T) {
	tests := []struct {
		name string
		row  row
		fail int
		want string
	}{
		{"rounds", row{}, 0, "A B A B A B A B"},
		{"slow", row{slow: true}, 0, "A B A B A B"},
		{"alone", row{floeOnly: true}, 0, "A A A A"},
		{"broken on B", row{}, 4, "A B A B"},
	}
	for _, tt := range tests {
		var order []string
		b := &bench{options: options{rounds: 4}, sides: [2]system{{name: "A"}, {name: "B"}}}
		tt.row.runner = recorder{&order, tt.fail}
		got := b.runRow(t.Context(), tt.row)
		if s := strings.Join(order, " "); s != tt.want {
			t.Errorf("%s: order of sides = %s, want %s", tt.name, s, tt.want)
		}
		if (got.err != nil) != (tt.fail > 0) {
			t.Errorf("%s: err = %v, want an error: %t", tt.name, got.err, tt.fail > 0)
		}
		if got.err == nil && got.floe(creates) <= 0 {
			t.Errorf("%s: median = %v, want > 0", tt.name, got.floe(creates))
		}
	}
}

// fakeSuite replaces all suites with one that has the given rows. It returns a function that runs a command line.
func fakeSuite(t *testing.T, rows ...row) func(ctx context.Context, binary string, args ...string) (int, string) {
	realSuites, realOrder := suites, publicationOrder
	t.Cleanup(func() { suites, publicationOrder = realSuites, realOrder })
	publicationOrder = []string{"fake"}
	suites = map[string]suite{"fake": {
		rows: func(*options) []row { return append([]row(nil), rows...) },
		prepare: func(b *bench, _ context.Context) error {
			b.sides = [2]system{{name: "A"}, {name: "B"}}
			return nil
		},
	}}
	path := filepath.Join(t.TempDir(), "floe")
	return func(ctx context.Context, binary string, args ...string) (int, string) {
		if err := os.WriteFile(path, []byte(binary), 0o777); err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		code := run(ctx, append(args, "--rounds", "1", "--floe", path), io.Discard, &stderr)
		return code, stderr.String()
	}
}

// interrupter is a runner that cancels the run.
type interrupter context.CancelFunc

func (i interrupter) run(context.Context, *bench, system) (sample, error) {
	i()
	return sample{creates: 1}, nil
}

func TestAllKeepsFinishedRowsAndRunsOnlyTheRestAgain(t *testing.T) {
	var broken, good []string
	ctx, cancel := context.WithCancel(t.Context())
	rows := []row{
		{name: "broken", table: createTable, runner: recorder{&broken, 1}},
		{name: "good", table: createTable, runner: recorder{&good, 0}},
		{name: "interrupted", table: createTable, runner: interrupter(cancel)},
	}
	bench, dir := fakeSuite(t, rows...), filepath.Join(t.TempDir(), "new")
	check := func(want ...string) {
		t.Helper()
		saved, _, err := loadResults(dir)
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range rows {
			if got := saved["fake"].find(r).valueText(0, creates); got != want[i] {
				t.Errorf("%s: saved %s, want %s", r.name, got, want[i])
			}
		}
	}
	if code, stderr := bench(ctx, "1", "all", "--out", dir); code != 130 || !strings.Contains(stderr,
		"on A: injected failure") {
		t.Errorf("exit %d, want 130 and the failure in: %s", code, stderr)
	}
	check("-", "1", "-")
	if code, stderr := bench(t.Context(), "1", "all", "--out", dir); code != 0 {
		t.Errorf("exit %d, want 0: %s", code, stderr)
	}
	check("2", "1", "1")
	bench(t.Context(), "1", "fake", "--rows", "good", "--out", dir)
	check("2", "3", "1")
}

func TestOutRefusesAnotherBinaryOrOtherFlags(t *testing.T) {
	var order []string
	bench, dir := fakeSuite(t, row{name: "r", table: createTable, runner: recorder{&order, 0}}), t.TempDir()
	if code, stderr := bench(t.Context(), "1", "fake", "--out", dir); code != 0 {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	for binary, flags := range map[string][]string{"2": nil, "1": {"--seconds", "2"}} {
		code, stderr := bench(t.Context(), binary, append([]string{"fake", "--out", dir}, flags...)...)
		if code != 1 || !strings.Contains(stderr, errMixed.Error()) || len(order) != 2 {
			t.Errorf("binary %s, flags %v: exit %d after %d runs, want 1 after 2: %s", binary, flags, code, len(order), stderr)
		}
	}
}

func TestBaselineRunsRowsThatHaveNoPeer(t *testing.T) {
	for unpaired, want := range map[bool]string{false: "A B", true: "A"} {
		var order []string
		b := &bench{options: options{rounds: 1, baseline: "old"}, sides: [2]system{{name: "A"}, {name: "B"}}}
		b.runRow(t.Context(), row{floeOnly: true, unpaired: unpaired, runner: recorder{order: &order}})
		if got := strings.Join(order, " "); got != want {
			t.Errorf("unpaired %t: order of sides = %s, want %s", unpaired, got, want)
		}
	}
}
