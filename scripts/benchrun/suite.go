package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
)

// suite is one benchmark, selected by the first argument of scripts/bench.
type suite struct {
	// usage is the suite's part of the help text. It ends with a newline.
	usage string
	// flags, if not nil, declares the suite's additional flags.
	flags func(*flag.FlagSet, *options)
	// rows returns all rows in table order. It must not start any process.
	rows func(*options) []row
	// prepare builds the binaries and sets bench.sides. If the suite has no peer, the second side's name stays empty.
	prepare func(*bench, context.Context) error
	// run, if not nil, runs the selected rows and prints its own report in place of the standard one.
	run func(b *bench, ctx context.Context, rows []row, stdout io.Writer) error
}

// suites holds the benchmarks by name. Each registers itself in an init function.
var suites = map[string]suite{}

func suiteNames() []string { return slices.Sorted(maps.Keys(suites)) }

// row is one workload, and one line of a table in the report.
type row struct {
	name     string
	table    *table
	targets  []target
	short    bool // included in --short
	floeOnly bool // the peer has no comparable workload
	once     bool // run one round only, because the result is already a median or hardly varies
	runner
}

// runner runs one round of a row on fresh servers of the given system.
type runner interface {
	run(ctx context.Context, b *bench, kind system) (sample, error)
}

// errSkipRound is returned by a runner that leaves out a round on one side. It is not a failure.
var errSkipRound = errors.New("round skipped")

// table is a group of rows with the same metrics.
type table struct {
	title           string
	metrics         []metric
	noteClientLimit bool // the report notes the rows in which the clients were the bottleneck
}

// target is a goal for one metric: a limit on floe's value or, if ratio is set, on its ratio to the peer's value.
type target struct {
	metric  metric
	ratio   bool
	atLeast bool // limit is a minimum instead of a maximum
	limit   float64
}

func (t target) String() string {
	sign, times := "≤", ""
	if t.atLeast {
		sign = "≥"
	}
	if t.ratio {
		times = "x"
	}
	return fmt.Sprintf("%s %s %v%s", t.metric, sign, t.limit, times)
}

// reached reports whether the result meets the target. A missing value does not.
func (t target) reached(r result) bool {
	v := r.floe(t.metric)
	if t.ratio {
		v = r.ratio(t.metric)
	}
	if math.IsNaN(v) {
		return false
	}
	if t.atLeast {
		return v >= t.limit
	}
	return v <= t.limit
}

func (t target) verdict(r result) string {
	if t.reached(r) {
		return t.String() + ": reached"
	}
	return t.String() + ": NOT reached"
}
