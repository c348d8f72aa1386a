package main

import (
	"cmp"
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
	throughputMetrics = []metric{delivered, cpuEvent, loss, peak, cores}
	onewayTable       = &table{title: "Oneway subscribers", metrics: throughputMetrics, noteClientLimit: true}
	batchTable        = &table{title: "Batch subscribers", metrics: throughputMetrics, noteClientLimit: true}
	latencyTable      = &table{title: "Latency at a fixed rate", metrics: []metric{p50, p99, cpuEvent, loss}}
	createTable       = &table{title: "Creating topics", metrics: []metric{creates}}
	idleTable         = &table{title: "An idle server", metrics: []metric{memory, idleCPU}}
	startTable        = &table{title: "Start time", metrics: []metric{replyTime, readyTime}}

	// eventTables are those to whose rows --floe-flags applies.
	eventTables = []*table{onewayTable, batchTable, latencyTable, backlogTable, stalledTable}
)

// iceRows returns all Ice rows in table order. seconds is how long the publishers run.
func iceRows(seconds float64) []row {
	var all []row
	for _, mode := range []string{"oneway", "batch"} {
		for _, s := range topologies {
			sizes := []int{256}
			if mode == "oneway" && s == oneToOne {
				sizes = append(sizes, 4096, 64<<10)
			}
			for _, size := range sizes {
				all = append(all, throughputRow(s, mode, size, seconds))
			}
		}
	}
	for _, s := range topologies {
		all = append(all, pacedRow(s, 1000, seconds))
		if s.link != noLink {
			all = append(all, pacedRow(s, 10000, seconds))
		}
	}
	return slices.Concat(all, backlogRows(), stalledRows(), createRows(), footprintRows())
}

// topology is an arrangement of publishers, subscribers and a link.
type topology struct {
	publishers, subscribers int
	link                    linkKind
}

var (
	oneToOne   = topology{1, 1, noLink}
	topologies = []topology{oneToOne, {1, 8, noLink}, {4, 4, noLink}, {1, 1, linkInside}, {1, 1, linkSecond}}
)

func (s topology) String() string {
	return cmp.Or(string(s.link), clientsText(s.publishers, s.subscribers))
}

func throughputRow(s topology, mode string, size int, seconds float64) row {
	l := load{publishers: s.publishers, subscribers: s.subscribers, link: s.link, mode: mode, size: size, seconds: seconds}
	t := onewayTable
	switch mode {
	case "ordered":
		// Publishers outrun ordered subscribers up to tenfold. The limits leave a backlog of about two seconds.
		t, l.seconds = orderedTable, seconds/2
		l.count = int(seconds * min(25_000, 120_000/float64(s.subscribers)) / float64(s.publishers))
	case "batch":
		t, l.seconds = batchTable, seconds*2 // the last batch may come a second later
	}
	targets := []target{{metric: delivered, ratio: true, atLeast: true, limit: 1}, noMoreCPU, noLoss}
	return row{
		name: fmt.Sprintf("%s, %s, %s", s, mode, sizeText(size)), table: t, runner: l, targets: targets,
		short: size == 256 && (s == oneToOne || mode == "oneway" && s.link != linkInside),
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
		name: fmt.Sprintf("%s, %s events/s", s, format(rate)), table: latencyTable, targets: targets, runner: l,
		short: s == oneToOne,
	}
}

func createRows() []row {
	return []row{
		{name: "create one topic at a time", table: createTable, runner: creation{count: 500, inflight: 1}},
		{
			name: "create 64 topics at a time", table: createTable, runner: creation{count: 2000, inflight: 64}, short: true,
			targets: []target{{metric: creates, ratio: true, atLeast: true, limit: 2}},
		},
	}
}

func footprintRows() []row {
	atMost := func(m metric, limit float64) []target { return []target{{metric: m, limit: limit}} }
	return []row{
		{name: "idle without topics", table: idleTable, runner: idle{}, targets: atMost(memory, 30), short: true, slow: true},
		{name: "idle with 10,000 topics", table: idleTable, runner: idle{10000}, targets: atMost(memory, 60), slow: true},
		{
			name: "start of an empty node", table: startTable, runner: startup{}, floeOnly: true, short: true,
			targets: slices.Concat(atMost(replyTime, 100), atMost(readyTime, 100)),
		},
		{
			name: "start with 10,000 topics on disk", table: startTable, runner: startup{topics: 10000}, floeOnly: true,
			targets: atMost(readyTime, 1000),
		},
	}
}

// buildIcePeer installs Ice and builds the C++ client.
func (b *bench) buildIcePeer(ctx context.Context) error {
	return errors.Join(b.runTool(ctx, "scripts/install-deps", "ice"), b.runTool(ctx, "scripts/peers/build"))
}

// prepareIce makes IceStorm the peer.
func (b *bench) prepareIce(ctx context.Context) error {
	err := b.buildIcePeer(ctx)
	b.sides = [2]system{iceStorm(), iceStorm()}
	b.eventSides = b.sides
	b.peer = "IceStorm " + stormVersion()
	if !b.control {
		b.sides[0], b.eventSides[0] = floe(b.floePath), floe(b.floePath, strings.Fields(b.floeFlags)...)
	}
	return err
}
