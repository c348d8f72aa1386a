package main

import (
	"context"
	"path/filepath"
)

const jsonSuite = "json"

func init() {
	suites[jsonSuite] = suite{
		usage: `scripts/bench json: typed events as JSON, compared with floe, a C++ bridge and nats-server; --seconds multiplies the number of events
  --baseline applies to the raw rows.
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

	if err := b.runTool(ctx, filepath.Join("scripts", "install-deps"), "ice"); err != nil {
		return err
	}
	return b.runTool(ctx, "make", "-s", "-C", filepath.Join("scripts", "peers"), "out/weatherpeer")
}

var jsonRates = &table{title: "Typed events", metrics: []metric{delivered, cpuEvent, loss, peak, cores}}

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
		{"1 NATS subscriber", 500_000, jsonLoad{subscribers: 1}},
		{"8 NATS subscribers", 150_000, jsonLoad{subscribers: 8}},
		{"1 NATS subscriber, 4 KiB", 20_000, jsonLoad{subscribers: 1, samples: 256}},
		{"8 NATS subscribers, 4 KiB", 5_000, jsonLoad{subscribers: 8, samples: 256}},
		{"1 HTTP stream", 200_000, jsonLoad{subscribers: 1, overHTTP: true}},
		{"NATS publisher", 500_000, jsonLoad{subscribers: 1, fromNATS: true}},
	} {
		load := w.jsonLoad
		load.events = int(w.events * scale)
		short := load.subscribers == 1 && load.samples == 0
		raw := row{name: w.name + ", raw", table: jsonRates, short: short, floeOnly: true, targets: []target{noLoss}, runner: load}

		load.asJSON = true
		bridged := !load.overHTTP && !load.fromNATS
		json := row{name: w.name + ", JSON", table: jsonRates, short: short, unpaired: !bridged || o.baseline != "",
			targets: []target{noLoss}, runner: load}
		if bridged && load.samples == 0 {
			json.targets = append(json.targets, target{metric: cpuEvent, limit: jsonOverRaw, of: []string{raw.name}})
		}
		if !json.unpaired && short {
			json.targets = append(json.targets, target{metric: cpuEvent, ratio: true, limit: jsonOverBridge})
		}
		all = append(all, raw, json)
	}
	return all
}
