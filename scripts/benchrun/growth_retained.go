package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

const retainedHeap metric = "live heap, MB"

var growthRetainedTable = &table{title: "Retained memory", metrics: []metric{retainedHeap}}

// growthRetained gives a mesh new costs that many times. After each time, another topic gets its only event.
type growthRetained int

const meshTopics = 100

func retainedRow(times growthRetained) row {
	return row{name: fmt.Sprintf("mesh: new costs %d times, beside quiet topics", times), table: growthRetainedTable, floeOnly: true,
		targets: []target{{metric: retainedHeap, limit: 40}}, runner: times}
}

func (times growthRetained) run(ctx context.Context, b *bench, _ system) (_ sample, err error) {
	g := startGrowthNode(ctx, b, meshTopics)
	defer func() { err = errors.Join(err, g.err, g.close()) }()

	g.apply(numberedLines("create t.%d", meshTopics), false)
	for round := range int(times) {
		g.apply(meshScript(round+1), false)
		publishing(fmt.Sprint("t.", round%meshTopics))(g)
	}
	if err := sleep(ctx, 6*time.Second); err != nil { // a node releases old graphs every 5 s
		return nil, err
	}
	return sample{retainedHeap: g.liveHeap()}, nil
}

func meshScript(cost int) string {
	var script strings.Builder
	for from := range meshTopics {
		for to := range meshTopics {
			if from != to {
				fmt.Fprintf(&script, "link t.%d t.%d %d\n", from, to, cost)
			}
		}
	}
	return script.String()
}
