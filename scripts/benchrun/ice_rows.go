package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
)

const iceSuite = "ice"

func init() {
	suites[iceSuite] = suite{
		usage: `scripts/bench ice [--floe-flags 'FLAGS'] [--control]: events, compared with a stock IceStorm
  --floe-flags  flags of 'floe start' for the rows with events; none by default
  --control     IceStorm on both sides: shows the noise in the ratios
`,
		flags: func(flags *flag.FlagSet, o *options) {
			flags.BoolVar(&o.control, "control", false, "")
			flags.StringVar(&o.floeFlags, "floe-flags", "", "")
		},
		rows:    func(o *options) []row { return iceRows(o.seconds) },
		prepare: (*bench).prepareIce,
	}
}

var (
	throughputTable = &table{title: "Publishers flat out", metrics: []metric{delivered, cpuEvent, loss, peak, cores}, noteClientLimit: true}
	latencyTable    = &table{title: "Publishers at a fixed rate", metrics: []metric{p50, p99, cpuEvent, loss}}
	createTable     = &table{title: "Creating topics", metrics: []metric{creates}}
	footprintTable  = &table{title: "Memory and start", metrics: []metric{memory, idleCPU, replyTime, readyTime}}
)

// iceRows returns all Ice rows in table order. seconds is how long the publishers run.
func iceRows(seconds float64) []row {
	var all []row
	for _, s := range topologies {
		for _, mode := range []string{"oneway", "batch", "ordered"} {
			for _, size := range []int{16, 256, 4096} {
				all = append(all, throughputRow(s, mode, size, seconds))
			}
		}
	}
	all = append(all, throughputRow(topologies[0], "oneway", 64<<10, seconds))
	for _, s := range topologies {
		all = append(all, pacedRow(s, 1000, seconds))
	}
	for _, s := range topologies {
		if s.link != noLink {
			all = append(all, pacedRow(s, 10000, seconds))
		}
	}
	return slices.Concat(all, backlogRows(), createRows(), footprintRows())
}

// topology is an arrangement of publishers, subscribers and a link.
type topology struct {
	name                    string
	publishers, subscribers int
	link                    linkKind
}

var topologies = []topology{
	{"1->1", 1, 1, noLink},
	{"1->8", 1, 8, noLink},
	{"4->4", 4, 4, noLink},
	{string(linkInside), 1, 1, linkInside},
	{string(linkSecond), 1, 1, linkSecond},
}

func throughputRow(s topology, mode string, size int, seconds float64) row {
	l := load{publishers: s.publishers, subscribers: s.subscribers, link: s.link, mode: mode, size: size, seconds: seconds}
	switch mode {
	case "ordered":
		l.seconds /= 2 // IceStorm takes several times as long to deliver ordered events
	case "batch":
		l.seconds *= 2 // the last batch may come a second later
	}
	targets := []target{{metric: delivered, ratio: true, atLeast: true, limit: 1}, noMoreCPU, noLoss}
	return row{
		name: fmt.Sprintf("%s %s %d B", s.name, mode, size), table: throughputTable, targets: targets, runner: l,
		short: size == 256 && (s.name == "1->1" || mode == "oneway" && s.link != linkInside),
	}
}

var (
	noLoss    = target{metric: loss, limit: 0}
	noMoreCPU = target{metric: cpuEvent, ratio: true, limit: 1}
)

// pacedRow returns a row that publishes at a fixed rate. It measures latency and, for links, the CPU time per event at
// a rate at which IceStorm loses no events.
func pacedRow(s topology, rate, seconds float64) row {
	l := load{
		publishers: s.publishers, subscribers: s.subscribers, link: s.link, mode: "oneway", size: 256, rate: rate,
		seconds: seconds * 5000 / max(rate, 2500), // enough events for a p99
	}
	targets := []target{noMoreCPU, noLoss}
	if s.link == linkSecond {
		targets = append(targets, target{metric: p99, ratio: true, limit: 1})
	}
	return row{
		name: fmt.Sprintf("%s oneway 256 B %v/s", s.name, rate), table: latencyTable, targets: targets, runner: l,
		short: s.name == "1->1",
	}
}

func createRows() []row {
	return []row{
		{name: "create alone", table: createTable, runner: creation{count: 500, inflight: 1}},
		{
			name: "create 64 in flight", table: createTable, runner: creation{count: 2000, inflight: 64}, short: true,
			targets: []target{{metric: creates, ratio: true, atLeast: true, limit: 2}},
		},
	}
}

func footprintRows() []row {
	atMost := func(m metric, limit float64) []target { return []target{{metric: m, limit: limit}} }
	return []row{
		{name: "idle", table: footprintTable, runner: idle{}, targets: atMost(memory, 30), short: true, once: true},
		{name: "10 000 topics", table: footprintTable, runner: idle{10000}, targets: atMost(memory, 60), once: true},
		{
			name: "start with 10 000 topics on disk", table: footprintTable, runner: startup{topics: 10000, times: 3}, once: true,
			targets: slices.Concat(atMost(memory, 60), atMost(readyTime, 1000)), floeOnly: true,
		},
		{
			name: "start of an empty node", table: footprintTable, runner: startup{times: 5}, once: true,
			targets: slices.Concat(atMost(replyTime, 100), atMost(readyTime, 100)), floeOnly: true, short: true,
		},
	}
}

// prepareIce installs Ice, and builds the C++ client and floe.
func (b *bench) prepareIce(ctx context.Context) error {
	err := errors.Join(b.runTool(ctx, "scripts/install-deps", "ice"), b.runTool(ctx, "scripts/peers/build"))
	b.sides = [2]system{iceStorm("IceStorm"), iceStorm("IceStorm")}
	b.eventSides = b.sides
	if b.control || err != nil {
		return err
	}
	program, err := b.floeBinary(ctx)
	b.sides[0] = floe(program)
	b.eventSides = b.sides
	b.eventSides[0] = floe(program, strings.Fields(b.floeFlags)...)
	return err
}
