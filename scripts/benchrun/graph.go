package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

const graphSuite = "graph"

func init() {
	suites[graphSuite] = suite{
		usage: `scripts/bench graph: Ice events through 100 links with costs in one server, compared with IceStorm
  --seconds multiplies the number of events.
`,
		rows:    graphRows,
		prepare: (*bench).prepareIce,
	}
}

var graphTable = &table{title: "A graph of links with costs", metrics: throughputMetrics, noteClientLimit: true}

func graphRows(o *options) []row {
	g := costGraph{width: 10, size: 256, events: int(4000 * o.seconds)}
	return []row{{
		name: fmt.Sprintf("%s with costs, oneway, %s", counted(g.width*g.width, "link"), sizeText(g.size)), table: graphTable,
		runner: g, short: true,
		targets: []target{{metric: delivered, ratio: true, atLeast: true, limit: 1}, noMoreCPU, noLoss},
	}}
}

// costGraph links each of width source topics to each of width target topics. A source has one publisher, whose events
// take the costs from 1 to width in turn. A target has one oneway subscriber.
type costGraph struct {
	width  int
	size   int // bytes of an event's body
	events int // for each publisher
}

func sourceTopic(i int) string { return fmt.Sprint("source", i) }
func targetTopic(i int) string { return fmt.Sprint("target", i) }

// linkCost gives each topic one link of each cost from 1 to width, so all subscribers are due the same number of events.
func (g costGraph) linkCost(source, target int) int { return (source+target)%g.width + 1 }

// eventCost returns the cost of a publisher's event with index i.
func (g costGraph) eventCost(i int) int { return i%g.width + 1 }

// due returns the number of events that must reach a target. A link carries the events that cost no more than it does.
func (g costGraph) due(target int) (events int) {
	for source := range g.width {
		for i := range g.events {
			if g.eventCost(i) <= g.linkCost(source, target) {
				events++
			}
		}
	}
	return events
}

func (g costGraph) run(ctx context.Context, b *bench, kind system) (s sample, err error) {
	f, err := b.launch(ctx, kind, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if err := g.create(ctx, f.servers[0]); err != nil {
		return nil, err
	}

	var subscribers subscriberGroup
	defer func() { err = errors.Join(err, subscribers.close()) }()
	for target := range g.width {
		one, err := subscribe(ctx, f.servers[0], targetTopic(target), "oneway", 1)
		if err != nil {
			return nil, err
		}
		subscribers = append(subscribers, one...)
	}
	return g.measure(ctx, f, subscribers)
}

// create creates the topics and the links.
func (g costGraph) create(ctx context.Context, s *server) error {
	command := []string{"create"}
	for i := range g.width {
		command = append(command, sourceTopic(i), targetTopic(i))
	}
	if _, err := admin(ctx, s, "done", waitTimeout, command...); err != nil {
		return err
	}

	for source := range g.width {
		for target := range g.width {
			cost := fmt.Sprint(g.linkCost(source, target))
			if _, err := admin(ctx, s, "done", waitTimeout, "link", sourceTopic(source), targetTopic(target), cost); err != nil {
				return err
			}
		}
	}
	return nil
}

// measure lets all publishers begin together, and waits for their events.
func (g costGraph) measure(ctx context.Context, f *fleet, subscribers subscriberGroup) (sample, error) {
	var publishers []*child
	for source := range g.width {
		c, err := g.startPublisher(f.servers[0], source)
		if err != nil {
			return nil, err
		}
		defer c.stop()
		if _, err := c.waitLine(ctx, "ready"); err != nil {
			return nil, err
		}
		publishers = append(publishers, c)
	}

	before, err := f.cpu()
	if err != nil {
		return nil, err
	}
	for _, c := range publishers {
		if _, err := fmt.Fprintln(c.stdin, "go"); err != nil {
			return nil, c.errorWithOutput(err.Error())
		}
	}

	toEach := publishResult{events: float64(g.due(0))}
	for _, c := range publishers {
		out, err := awaitPublisher(ctx, c, drainLimit)
		if err != nil {
			return nil, err
		}
		toEach.seconds = max(toEach.seconds, out.seconds)
	}

	s, err := load{mode: "oneway"}.finish(ctx, f, subscribers, toEach, before)
	if err == nil && s[loss] < 0 {
		return nil, errors.New("more events arrived than the costs allow")
	}
	return s, err
}

// startPublisher starts the publisher of a source, which waits for a line of input.
func (g costGraph) startPublisher(s *server, source int) (*child, error) {
	var costs []string
	for i := range g.width {
		costs = append(costs, fmt.Sprint(g.eventCost(i)))
	}
	return startChild(icepeer, "publish", "--manager", s.manager, "--topic", sourceTopic(source), "--mode", "oneway",
		"--size", fmt.Sprint(g.size), "--count", fmt.Sprint(g.events), "--cost", strings.Join(costs, ","),
		"--publisher", fmt.Sprint(source+1), "--timeout", "60000", "--gate", "--until-eof")
}
