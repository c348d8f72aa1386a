package main

import (
	"context"
	"flag"
	"maps"
	"slices"
)

// suite is one benchmark: the word after scripts/bench.
type suite struct {
	// usage is its part of the help text, in whole lines.
	usage string
	// flags declares its own flags; it may be nil.
	flags func(*flag.FlagSet, *options)
	// rows lists all its rows in the order of the tables, and starts nothing.
	rows func(*options) []row
	// prepare builds the programs and sets bench.sides. Without a peer, the second side has no name.
	prepare func(*bench, context.Context) error
}

// suites holds the benchmarks by name. Each adds itself in an init function.
var suites = map[string]suite{}

func suiteNames() []string { return slices.Sorted(maps.Keys(suites)) }
