package main

import (
	"context"
	"flag"
	"fmt"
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
	// rounds, if not 0, replaces defaultRounds.
	rounds int
}

const defaultRounds, slowRounds = 5, 3

// publicationOrder is the order in which "scripts/bench all" runs the suites.
var publicationOrder = []string{
	iceSuite, orderedSuite, graphSuite, natsSuite, queuesSuite,
	jsonSuite, interfacesSuite, groupsSuite, latestSuite, "changes", "outage", rmrSuite, "scale", linksSuite,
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
	unpaired bool // has no second side, even with --baseline
	slow     bool // runs at most slowRounds rounds
	runner
}

// runner runs one round of a row on fresh servers of the given system.
type runner interface {
	run(ctx context.Context, b *bench, kind system) (sample, error)
}

// table is a group of rows with the same metrics.
type table struct {
	title           string
	metrics         []metric
	noteClientLimit bool // the report notes the rows in which the clients were the bottleneck
}

// published returns the metrics that the page shows.
func (t *table) published() []metric {
	return slices.DeleteFunc(slices.Clone(t.metrics), metric.isDiagnostic)
}

// target is a goal for one metric: a limit on floe's value or, if ratio is set, on its ratio to the peer's value.
type target struct {
	metric  metric
	ratio   bool
	atLeast bool // limit is a minimum instead of a maximum
	limit   float64
	// of, if set, names earlier rows. limit is then a factor of the lowest of their values.
	of []string
}

// resolveTargets computes the limits that depend on earlier rows. It omits a target if none of its rows has run.
func resolveTargets(targets []target, earlier []result) (resolved []target) {
	for _, t := range targets {
		var values []float64
		for _, r := range earlier {
			if v := r.floe(t.metric); slices.Contains(t.of, r.name) && !math.IsNaN(v) {
				values = append(values, v)
			}
		}
		if len(values) > 0 {
			t.limit = math.Round(100*t.limit*slices.Min(values)) / 100
			t.of = nil
		}
		if t.of == nil {
			resolved = append(resolved, t)
		}
	}
	return resolved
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
