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

const (
	payloadRate metric = "payload, MB/s"
	p50Millis   metric = "median latency, ms"
	p99Millis   metric = "p99 latency, ms"
	besideRate  metric = "saturated links, MB/s"
)

const (
	siteRoundTrip          = 80 * time.Millisecond
	deepQueue              = 600 * time.Millisecond
	smallEvent, largeEvent = 256, 4096
)

var (
	cleanLine  = delayLine{roundTrip: siteRoundTrip, rate: 8e6}
	slowLine   = delayLine{roundTrip: siteRoundTrip, rate: 16e3, queue: deepQueue, cubic: true}
	linkCounts = []int{1, 16}

	lineMetrics      = []metric{payloadRate, delivered, loss}
	cleanTable       = &table{title: "Links on a clean line", metrics: lineMetrics}
	poorTable        = &table{title: "Links on poor lines", metrics: []metric{payloadRate, loss}}
	fullSpeedTable   = &table{title: "Links at full speed", metrics: lineMetrics}
	linkLatencyTable = &table{title: "Link latency at 200 events a second", metrics: []metric{p50Millis, p99Millis, loss}}
	quietLinkTable   = &table{title: "A quiet link beside saturated ones", metrics: []metric{p50Millis, p99Millis, besideRate}}
	distantTable     = &table{title: "Other traffic at 80 ms and 8 MB/s", metrics: lineMetrics}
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

func (g rowGroup) bareRow() row { return g.row("bare TCP", largeEvent, measureBareTCP) }

// shareOf is the target of carrying at least that share of another row's payload.
func shareOf(share float64, other row) target {
	return target{metric: payloadRate, atLeast: true, limit: share, of: []string{other.name}}
}

// besideTCP returns the rows of one TCP connection, and of links that should carry a share of its payload.
func (g rowGroup) besideTCP(share float64, counts ...int) []row {
	rows := []row{g.bareRow()}
	for _, n := range counts {
		rows = append(rows, g.withLinks(n).row("floe", largeEvent, measureLinksWithNATS, shareOf(share, rows[0]), noLoss))
	}
	return rows
}

// linksRows returns the rows, each after the rows that its targets refer to.
func linksRows(*options) []row {
	return slices.Concat(cleanLineRows(), poorLineRows(), fullSpeedRows(), linkLatencyRows(), distantRows())
}

func cleanLineRows() []row {
	g := rowGroup{"line", cleanTable, lineLoad{line: cleanLine}}
	rows := g.besideTCP(0.9, 1, 16, 300)
	fills := shareOf(0.9, rows[0])
	for _, v := range []linkVariant{tlsLink, oneAddressLink, durableLink} {
		rows = append(rows, g.row(string(v), largeEvent, v.measureStream, fills, noLoss))
	}
	storm := g.row("IceStorm's best without loss", smallEvent, measureLosslessStorm)
	return append(rows,
		g.row("floe", smallEvent, measureLinksWithNATS, fills, noLoss),
		g.row(natsPeer, smallEvent, measureGateway),
		storm,
		g.row("floe to IceStorm", smallEvent, measureFloeToStorm, shareOf(1, storm), noLoss))
}

func poorLineRows() []row {
	group := func(prefix string, line delayLine, bulkTo ...site) rowGroup {
		return rowGroup{prefix, poorTable, lineLoad{line: line, bulkTo: bulkTo}}
	}
	lossy := group("1 % loss", delayLine{roundTrip: siteRoundTrip, rate: 4e6, loss: 0.01})
	jittery := group("jitter", delayLine{roundTrip: siteRoundTrip, rate: 4e6, jitter: 25 * time.Millisecond})
	shared := group("upload", delayLine{roundTrip: siteRoundTrip, rate: 2e6, queue: deepQueue, cubic: true}, west)
	wayBack := group("way back", delayLine{roundTrip: siteRoundTrip, rate: 4e6, backRate: 5e5, cubic: true}, east)
	far := group("1.5 s", delayLine{roundTrip: 1500 * time.Millisecond, rate: 5e5})
	far.longer = 3
	return slices.Concat(lossy.besideTCP(0.9, linkCounts...), jittery.besideTCP(0.9, linkCounts...),
		shared.besideTCP(0.9, linkCounts...), wayBack.besideTCP(0.7, linkCounts...),
		[]row{far.withLinks(16).row("floe", largeEvent, measureLinksWithNATS, noLoss)})
}

func fullSpeedRows() []row {
	noDelay := rowGroup{"no delay", fullSpeedTable, lineLoad{}}
	noRate := rowGroup{"no rate", fullSpeedTable, lineLoad{line: delayLine{roundTrip: siteRoundTrip}}}
	manyTopics := noDelay.withLinks(16)
	return slices.Concat(
		noDelay.besideGateway(1.3, smallEvent), noDelay.besideGateway(1.1, largeEvent),
		manyTopics.besideGateway(1.1, smallEvent), manyTopics.besideGateway(1, largeEvent),
		noRate.besideGateway(1.2, smallEvent), noRate.besideGateway(1, largeEvent))
}

// besideGateway returns the rows of nats-server's gateway, and of links that should carry a share of its payload.
func (g rowGroup) besideGateway(share float64, size int) []row {
	gateway := g.row(natsPeer, size, measureGateway)
	links := g.row("floe", size, measureLinksWithNATS, shareOf(share, gateway), noLoss)
	links.unpaired = g.line.roundTrip > 0
	return []row{gateway, links}
}

func linkLatencyRows() []row {
	paced := rowGroup{"latency", linkLatencyTable, lineLoad{line: cleanLine, paced: true}}
	quiet := rowGroup{"quiet", quietLinkTable, lineLoad{line: cleanLine}}
	slow := rowGroup{"quiet at 128 kbit/s", quietLinkTable, lineLoad{line: slowLine, links: 16, longer: 2}}
	roundTrip := milliseconds(siteRoundTrip)
	prompt := target{metric: p50Millis, limit: 3 * roundTrip}
	return []row{
		paced.row("IceStorm", smallEvent, measureStormStream),
		paced.row("floe", smallEvent, plainLink.measureStream, noLoss, target{metric: p50Millis, limit: roundTrip/2 + 10}),
		quiet.row("floe", largeEvent, measureQuietLink, prompt),
		quiet.withLinks(16).row("floe", largeEvent, measureQuietLink, prompt),
		slow.row("floe", largeEvent, measureQuietLink, target{metric: p50Millis, limit: 6000}),
	}
}

func distantRows() []row {
	g := rowGroup{"distant", distantTable, lineLoad{line: cleanLine}}
	return []row{
		g.row("durable oneway subscriber", largeEvent, measureDistantSubscriber, noLoss),
		g.row("hand-over", largeEvent, measureHandOver, noLoss),
		g.row("RMR relay", largeEvent, measureDistantRelay, noLoss),
	}
}
