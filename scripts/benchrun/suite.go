package main

import (
	"context"
	"flag"
	"maps"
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
}

// suites holds the benchmarks by name. Each registers itself in an init function.
var suites = map[string]suite{}

func suiteNames() []string { return slices.Sorted(maps.Keys(suites)) }
