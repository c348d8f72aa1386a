package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

const growthSuite = "growth"

func init() {
	suites[growthSuite] = suite{
		usage: "scripts/bench growth: what each change and read costs one node, at a tenth of the limits and at the limits\n",
		rows:  growthRows,
		prepare: func(b *bench, _ context.Context) error {
			b.sides[0].name = "floe"
			return nil
		},
		rounds: 1,
	}
}

// Metrics of the growth benchmark. The factors compare with a tenth of the size, or with the row's second operation.
const (
	growthCPU          metric = "CPU, ms"
	growthMemory       metric = "allocated, MB"
	growthCPUFactor    metric = "CPU factor"
	growthMemoryFactor metric = "memory factor"
)

var (
	growthMetrics   = []metric{growthCPU, growthCPUFactor, growthMemory, growthMemoryFactor}
	growthItemTable = &table{title: "One item in ten times the state", metrics: growthMetrics}
	growthWorkTable = &table{title: "Ten times the work", metrics: growthMetrics}
	growthPairTable = &table{title: "Two operations at the limit", metrics: growthMetrics}
)

// growthShape is a state, and the operations that are measured on it. Building the state costs more than most
// operations, so its rows share their nodes: the first row of a round measures all that are selected.
type growthShape struct {
	name  string
	limit int
	// build creates the state on an empty node.
	build  growthStep
	ops    []growthOp
	rounds []map[string]sample
	err    error
}

// growthStep acts on a node, which remembers the first error.
type growthStep func(*growthNode)

func (s growthStep) run(g *growthNode) {
	if s != nil {
		s(g)
	}
}

// growthOp is one row. Running before, do and after leaves the state as it was, and only do is measured.
type growthOp struct {
	name              string
	table             *table
	before, do, after growthStep
	// against is the second operation of a row in growthPairTable.
	against *growthOp
}

// repeats reports whether the operation needs no other steps between two runs.
func (op growthOp) repeats() bool { return op.before == nil && op.after == nil }

func growthRows(o *options) (rows []row) {
	shapes := growthShapes()
	for _, s := range shapes {
		s.ops = slices.DeleteFunc(s.ops, func(op growthOp) bool { return !o.rows.MatchString(s.name + ": " + op.name) })
		if o.short {
			s.limit = min(s.limit, 500)
		}
	}
	for _, t := range []*table{growthItemTable, growthWorkTable, growthPairTable} {
		targets := map[*table][]target{
			growthItemTable: {{metric: growthCPUFactor, limit: 2}, {metric: growthMemoryFactor, limit: 2}},
			growthWorkTable: {{metric: growthCPUFactor, limit: 15}, {metric: growthMemoryFactor, limit: 15}},
			growthPairTable: {{metric: growthCPUFactor, limit: 2}},
		}[t]
		for _, s := range shapes {
			for _, op := range s.ops {
				if op.table == t {
					rows = append(rows, row{name: s.name + ": " + op.name, table: t, targets: targets, short: s.name == "hub",
						floeOnly: true, runner: &growthRow{shape: s, op: op.name}})
				}
			}
		}
	}
	return append(rows, growthFlowRow, retainedRow(40), retainedRow(100))
}

type growthRow struct {
	shape *growthShape
	op    string
	round int
}

func (r *growthRow) run(ctx context.Context, b *bench, _ system) (sample, error) {
	s := r.shape
	if r.round++; len(s.rounds) < r.round {
		s.rounds = append(s.rounds, map[string]sample{})
		s.err = s.measure(ctx, b, s.rounds[r.round-1])
	}
	if got, ok := s.rounds[r.round-1][r.op]; ok {
		return got, nil
	}
	return nil, s.err
}

func (s *growthShape) measure(ctx context.Context, b *bench, samples map[string]sample) (err error) {
	small, large := startGrowthNode(ctx, b, s.limit/10), startGrowthNode(ctx, b, s.limit)
	defer func() { err = errors.Join(err, small.close(), large.close()) }()
	if s.ops[0].name != buildRow {
		s.build(large)
		if s.ops[0].against == nil {
			s.build(small)
		}
	}
	for _, op := range s.ops {
		// Several runs of equal total work give both nodes warm buffers, and a like share of garbage collections.
		smallRuns, largeRuns := 1, 1
		if op.table == growthWorkTable && op.repeats() {
			smallRuns, largeRuns = 40, 4
		}
		base := func() growthCost { return small.batch(op, smallRuns) }
		if op.against != nil {
			base = func() growthCost { return large.batch(*op.against, largeRuns) }
		}
		got := compareCosts(base, func() growthCost { return large.batch(op, largeRuns) })
		if err := errors.Join(small.err, large.err); err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
		samples[op.name] = got
	}
	return nil
}
