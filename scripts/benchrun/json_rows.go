package main

import (
	"context"
	"path/filepath"
)

const jsonSuite = "json"

func init() {
	suites[jsonSuite] = suite{
		usage: `scripts/bench json: typed events as JSON, compared with floe, a C++ bridge and nats-server; --seconds multiplies the number of events
  --baseline needs a release that converts JSON.
`,
		rows:    jsonRows,
		prepare: (*bench).prepareJSON,
	}
}

// weatherPeer is the C++ publisher and bridge of weatherSlice.
var (
	weatherPeer  = filepath.Join("scripts", "peers", "out", "weatherpeer")
	weatherSlice = filepath.Join("scripts", "peers", "weather", "Weather.ice")
)

const bridgePeer = "bridge"

func (b *bench) prepareJSON(ctx context.Context) error {
	if err := b.prepareNATS(ctx); err != nil {
		return err
	}
	b.sides[1].name, b.peer = bridgePeer, "floe, a C++ bridge and "+b.peer

	if err := b.buildIcePeer(ctx); err != nil {
		return err
	}
	return b.runTool(ctx, "make", "-s", "-C", filepath.Join("scripts", "peers"), "out/weatherpeer")
}

const commandCPU metric = "CPU time, as a share of the node's"

var (
	jsonRates    = &table{title: "Typed events", metrics: []metric{delivered, cpuEvent, loss, peak, cores}}
	jsonPrinting = &table{title: "`floe sub --args --json` to a file", metrics: []metric{delivered, cpuEvent, commandCPU, loss}}
)

// The targets for the CPU time of JSON, as multiples of that of raw subscribers, and of that with a bridge.
const (
	jsonOverRaw    = 3.5
	jsonOverBridge = 0.5
)

func jsonRows(o *options) (all []row) {
	scale := o.seconds
	if o.short {
		scale /= 10
	}
	for _, w := range []struct {
		name   string
		events float64
		jsonLoad
	}{
		{"1 NATS subscriber", 500_000, jsonLoad{subscribers: 1, operation: "report"}},
		{"8 NATS subscribers", 150_000, jsonLoad{subscribers: 8, operation: "report"}},
		{"1 NATS subscriber, 4 KiB", 20_000, jsonLoad{subscribers: 1, operation: "history"}},
		{"8 NATS subscribers, 4 KiB", 5_000, jsonLoad{subscribers: 8, operation: "history"}},
		{"1 HTTP stream", 200_000, jsonLoad{subscribers: 1, operation: "report", overHTTP: true}},
		{"NATS publisher", 500_000, jsonLoad{subscribers: 1, operation: "report", fromNATS: true}},
	} {
		load := w.jsonLoad
		load.events = int(w.events * scale)
		short := load.subscribers == 1 && load.operation == "report"
		raw := row{name: w.name + ", raw", table: jsonRates, short: short, floeOnly: true, targets: []target{noLoss}, runner: load}

		load.asJSON = true
		bridged := !load.overHTTP && !load.fromNATS
		json := row{name: w.name + ", JSON", table: jsonRates, short: short, floeOnly: !bridged, targets: []target{noLoss}, runner: load}
		if bridged && load.operation == "report" {
			json.targets = append(json.targets, target{metric: cpuEvent, limit: jsonOverRaw, of: []string{raw.name}})
		}
		if bridged && o.baseline == "" && load.operation == "report" {
			overBridge := target{metric: delivered, ratio: true, atLeast: true, limit: 1}
			if load.subscribers == 1 {
				overBridge = target{metric: cpuEvent, ratio: true, limit: jsonOverBridge}
			}
			json.targets = append(json.targets, overBridge)
		}
		all = append(all, raw, json)
	}
	return append(all, jsonShapeRows(scale)...)
}

// jsonShapeRows returns the rows that have neither a raw counterpart nor a bridge.
func jsonShapeRows(scale float64) []row {
	newRow := func(name string, events float64, load jsonLoad, targets ...target) row {
		load.events = int(events * scale)
		load.asJSON = true
		r := row{name: name, table: jsonRates, floeOnly: true, targets: append(targets, noLoss), runner: load}
		if load.toCommand {
			r.table = jsonPrinting
		}
		return r
	}

	oneSubscriber := newRow("1 NATS subscriber, nested structs", 10_000, jsonLoad{subscribers: 1, operation: "track"})
	twiceOne := target{metric: cpuEvent, limit: 2.0 / 8, of: []string{oneSubscriber.name}} // the metric is for each delivery
	likeNATS := target{metric: cpuEvent, limit: 1.5, of: []string{"NATS publisher, JSON"}}
	belowNode := target{metric: commandCPU, limit: 1}

	return []row{
		newRow("NATS publisher, JSON, Ice subscriber", 200_000, jsonLoad{fromNATS: true, toIce: true}, likeNATS),
		oneSubscriber,
		newRow("8 NATS subscribers, nested structs", 5_000, jsonLoad{subscribers: 8, operation: "track"}, twiceOne),
		newRow("1 NATS subscriber, image", 2_000, jsonLoad{subscribers: 1, operation: "image"}),
		newRow("floe sub, nested structs", 8_000, jsonLoad{toCommand: true, operation: "track"}, belowNode),
		newRow("floe sub, scan", 8_000, jsonLoad{toCommand: true, operation: "scan"}, belowNode),
		newRow("floe sub, image", 1_000, jsonLoad{toCommand: true, operation: "image"}, belowNode),
	}
}
