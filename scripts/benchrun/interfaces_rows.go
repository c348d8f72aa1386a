package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

const interfacesSuite = "interfaces"

func init() {
	suites[interfacesSuite] = suite{
		usage: `scripts/bench interfaces: HTTP, the Go client and the command line, each compared with the fastest way to do the same on floe
  --seconds multiplies the number of events. The Go client is that of the source, also with --baseline.
`,
		rows:    interfaceRows,
		prepare: (*bench).prepareInterfaces,
	}
}

// reference is the side that does a row's job in the way that the table's title names.
const reference = "reference"

// natsCLI is the NATS project's command. It is not a tool of scripts/tools, whose versions its dependencies would change.
const natsCLIPackage = "github.com/nats-io/natscli/nats@v0.5.0"

var natsCLI = filepath.Join("out", "natscli", "nats")

func (b *bench) prepareInterfaces(ctx context.Context) error {
	b.sides = [2]system{{name: "floe"}, {name: reference}}
	b.peer = "another interface of floe"

	dir, err := filepath.Abs(filepath.Dir(natsCLI))
	if err != nil {
		return err
	}
	install := exec.CommandContext(ctx, "go", "install", natsCLIPackage)
	install.Env = append(os.Environ(), "GOBIN="+dir)
	if out, err := install.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", install, err, out)
	}
	return nil
}

var (
	publishingTable = &table{title: "Publishing over HTTP, beside a NATS publisher", metrics: []metric{delivered, cpuEvent, loss}}
	readingTable    = &table{title: "HTTP readers, beside NATS subscribers", metrics: []metric{delivered, cpuEvent, loss}}
	printingTable   = &table{title: "`floe sub` to a file, beside `nats sub --raw`", metrics: []metric{delivered, loss}}
)

func interfaceRows(o *options) []row {
	scale := o.seconds
	if o.short {
		scale /= 10
	}
	scaled := func(events float64) int { return int(events * scale) }
	cpuRatio := func(m metric, limit float64) target { return target{metric: m, ratio: true, limit: limit} }
	rateRatio := func(limit float64) target { return target{metric: delivered, ratio: true, atLeast: true, limit: limit} }

	var all []row
	for _, way := range publishingWays {
		all = append(all, row{name: way.name + ", 256 B", table: publishingTable, short: true, targets: []target{noLoss},
			runner: httpPublishing{way: way, size: 256, events: scaled(200_000)}})
	}

	all = append(all,
		row{name: "100 readers of a topic, 256 B", table: readingTable, short: true, targets: []target{cpuRatio(cpuEvent, 10), noLoss},
			runner: manyReaders{query: "topic", size: 256, events: scaled(20_000)}},
		row{name: "100 readers of a pattern, 256 B", table: readingTable, targets: []target{noLoss},
			runner: manyReaders{query: "match", size: 256, events: scaled(20_000)}})

	for _, p := range []printing{
		{size: 256, events: scaled(200_000)}, {size: 4096, events: scaled(30_000)}, {size: 256, events: scaled(200_000), json: true},
	} {
		name := "floe sub, "
		if p.json {
			name = "floe sub --json, "
		}
		all = append(all, row{name: name + sizeText(p.size), table: printingTable, short: p.size == 256 && !p.json,
			targets: []target{rateRatio(1), noLoss}, runner: p})
	}
	return all
}
