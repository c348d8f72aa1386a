package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const linksSuite = "links"

func init() {
	suites[linksSuite] = suite{
		usage: `scripts/bench links: two sites 80 ms apart, beside a TCP connection, IceStorm and nats-server; needs root
  Rows warm up and measure for five times --seconds each. --baseline pairs only floe's rows without delay.
  A target that refers to other rows needs one of them in the run
`,
		rows:    linksRows,
		prepare: (*bench).prepareLinks,
		rounds:  slowRounds,
	}
}

func (b *bench) prepareLinks(ctx context.Context) error {
	errIce := b.prepareIce(ctx)
	storm := b.peer
	errNATS := b.prepareNATS(ctx)
	b.references = storm + " and " + b.peer
	b.peer = ""
	b.sides = [2]system{{name: "floe"}}
	return errors.Join(errIce, errNATS)
}

const payloadRate metric = "payload, MB/s"

const (
	siteRoundTrip          = 80 * time.Millisecond
	smallEvent, largeEvent = 256, 4096
)

var (
	cleanLine = delayLine{roundTrip: siteRoundTrip, rate: 8e6}

	lineMetrics    = []metric{payloadRate, delivered, loss}
	cleanTable     = &table{title: "Links on a clean line", metrics: lineMetrics}
	fullSpeedTable = &table{title: "Links at full speed", metrics: lineMetrics}
)

// rowGroup makes the rows of one line. Their names start with its prefix.
type rowGroup struct {
	prefix string
	table  *table
	lineLoad
}

func (g rowGroup) withLinks(n int) rowGroup {
	g.links = n
	return g
}

func (g rowGroup) row(subject string, size int, measure lineMeasurement, targets ...target) row {
	if g.links > 1 {
		subject += fmt.Sprintf(", %d topics", g.links)
	}
	g.size = size
	g.measure = measure
	return row{
		name: fmt.Sprintf("%s: %s, %s", g.prefix, subject, sizeText(size)), table: g.table, targets: targets, unpaired: true,
		short: g.table == cleanTable && size == largeEvent, runner: g.lineLoad,
	}
}

// shareOf is the target of carrying at least that share of another row's payload.
func shareOf(share float64, other row) target {
	return target{metric: payloadRate, atLeast: true, limit: share, of: []string{other.name}}
}

// linksRows returns the rows, each after the rows that its targets refer to.
func linksRows(*options) []row {
	return slices.Concat(cleanLineRows(), fullSpeedRows())
}

func cleanLineRows() []row {
	g := rowGroup{"line", cleanTable, lineLoad{line: cleanLine}}
	bare := g.row("bare TCP", largeEvent, measureBareTCP)
	fills := shareOf(0.9, bare)
	rows := []row{bare, g.row("floe", largeEvent, measureLinksWithNATS, fills, noLoss)}
	for _, v := range []linkVariant{tlsLink, oneAddressLink, durableLink} {
		rows = append(rows, g.row(string(v), largeEvent, v.measureStream, fills, noLoss))
	}
	storm := g.row("IceStorm's best without loss", smallEvent, measureLosslessStorm)
	return append(rows,
		g.row("floe", smallEvent, measureLinksWithNATS, fills, noLoss),
		g.row(natsPeer, smallEvent, measureGateway),
		storm,
		g.row("floe to IceStorm", smallEvent, floeToStorm(), noLoss),
		g.row("floe to IceStorm, declared limit", smallEvent,
			floeToStorm("--link-message-size-max", fmt.Sprint(stormMessageLimit)), shareOf(1, storm), noLoss))
}

func fullSpeedRows() []row {
	noDelay := rowGroup{"no delay", fullSpeedTable, lineLoad{}}
	noRate := rowGroup{"no rate", fullSpeedTable, lineLoad{line: delayLine{roundTrip: siteRoundTrip}}}
	manyTopics := noDelay.withLinks(16)
	return slices.Concat(
		noDelay.besideGateway(1.3, smallEvent), noDelay.besideGateway(1.1, largeEvent),
		manyTopics.besideGateway(1.1, smallEvent), noRate.besideGateway(1.2, smallEvent))
}

// besideGateway returns the rows of nats-server's gateway, and of links that should carry a share of its payload.
func (g rowGroup) besideGateway(share float64, size int) []row {
	gateway := g.row(natsPeer, size, measureGateway)
	links := g.row("floe", size, measureLinksWithNATS, shareOf(share, gateway), noLoss)
	links.unpaired = g.line.roundTrip > 0
	return []row{gateway, links}
}
