package main

import (
	"bytes"
	"context"
	"errors"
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
		{"rounds", row{}, 0, "A B A B A B"},
		{"once", row{once: true}, 0, "A B"},
		{"alone", row{floeOnly: true}, 0, "A A A"},
		{"broken on B", row{}, 4, "A B A B"},
	}
	for _, tt := range tests {
		var order []string
		b := &bench{options: options{rounds: 3}, sides: [2]system{{name: "A"}, {name: "B"}}}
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

func TestRunAllContinuesAfterFailedRow(t *testing.T) {
	var order []string
	var stdout, log bytes.Buffer
	b := &bench{options: options{rounds: 1}, temp: t.TempDir(), log: &log}
	b.sides = [2]system{{name: "A"}, {name: "B"}}
	b.report = newReport(b, &stdout)
	err := b.runAll(t.Context(), []row{
		{name: "first", table: createTable, runner: recorder{&order, 1}},
		{name: "second", table: createTable, runner: recorder{&order, 0}},
	})
	if err == nil || !strings.Contains(err.Error(), "first: on A: injected failure") {
		t.Errorf("err = %v, want the first row's failure", err)
	}
	for _, want := range []string{"| first | - | BROKEN |", "| second | 2.00 : 3.00 = **0.67** |"} {
		if !strings.Contains(stdout.String(), want) {
			t.Errorf("no %q in:\n%s", want, stdout.String())
		}
	}
}

func TestRunAllOmitsInterruptedRow(t *testing.T) {
	var order []string
	var stdout, log bytes.Buffer
	b := &bench{options: options{rounds: 1}, temp: t.TempDir(), log: &log}
	b.report = newReport(b, &stdout)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := b.runAll(ctx, []row{{name: "first", table: createTable, runner: recorder{&order, 0}}})
	if !errors.Is(err, context.Canceled) || strings.Contains(stdout.String(), "first") {
		t.Errorf("err = %v, want context.Canceled and no row in the report:\n%s", err, stdout.String())
	}
}
