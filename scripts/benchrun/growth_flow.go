package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"floe/topics"
)

const (
	flowEvents     metric = "events delivered"
	flowSlowest    metric = "slowest event, ms"
	flowChangeTime metric = "one change, ms"
)

var growthFlowTable = &table{title: "Events during a large change", metrics: []metric{flowChangeTime, flowEvents, flowSlowest, loss}}

var growthFlowRow = row{name: "links: events over a hub while all its costs change", table: growthFlowTable, floeOnly: true,
	targets: []target{{metric: loss, limit: 0}, {metric: flowSlowest, limit: 100}}, runner: growthFlow{}}

// growthFlow publishes on a hub, one event at a time, to a subscriber behind its last link.
type growthFlow struct{}

func (growthFlow) run(ctx context.Context, b *bench, _ system) (_ sample, err error) {
	const changes = 5
	g := startGrowthNode(ctx, b, topics.MaxFanout)
	defer func() { err = errors.Join(err, g.err, g.close()) }()
	g.apply(numberedLines("create hub t.%[1]d\nlink hub t.%[1]d", g.size), false)
	g.subscribe("s", 1, func(int) string { return fmt.Sprint("t.", g.size-1) })
	g.passEvent()

	changer, begin := *g, time.Now()
	done := make(chan error, 1)
	go func() {
		for cost := range changes {
			changer.apply(numberedLines(fmt.Sprintf("link hub t.%%d %d", cost+1), changer.size), false)
		}
		done <- changer.err
	}()
	s, sent := sample{}, 0.0
	for ; g.err == nil && len(done) == 0; sent++ {
		published := time.Now()
		if g.passEvent() {
			s[flowEvents]++
		}
		s[flowSlowest] = max(s[flowSlowest], milliseconds(time.Since(published)))
	}
	s[flowChangeTime], s[loss] = milliseconds(time.Since(begin))/changes, 100*(1-s[flowEvents]/sent)
	return s, <-done
}

// passEvent publishes on the hub, and reports whether a subscriber got an event.
func (g *growthNode) passEvent() bool {
	if publishing("hub")(g); g.err != nil {
		return false
	}
	_ = g.sink.SetReadDeadline(time.Now().Add(5 * time.Second)) // if it fails, so does the read
	_, _, err := g.sink.ReadFrom(make([]byte, 1<<10))
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		g.err = err
	}
	return err == nil
}
