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
  --baseline pairs only the rows without delay. A target that refers to other rows needs one of them in the run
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
	besideRate  metric = "saturated link, MB/s"
)

var (
	ratedLine     = delayLine{roundTrip: 80 * time.Millisecond, rate: 8_000_000}
	unlimitedLine = delayLine{roundTrip: ratedLine.roundTrip}

	linkSizes    = []int{256, 4096}
	linkVariants = []linkVariant{plainLink, tlsLink, oneAddressLink, durableLink}

	lineMetrics      = []metric{payloadRate, delivered, loss}
	noDelayTable     = &table{title: "Links without delay", metrics: lineMetrics}
	ratedTable       = &table{title: "Links at 80 ms and 8 MB/s", metrics: lineMetrics}
	linkDrainTable   = &table{title: "Draining a link after an outage", metrics: lineMetrics}
	unlimitedTable   = &table{title: "Links at 80 ms without a rate", metrics: lineMetrics}
	linkLatencyTable = &table{title: "Link latency at 200 events a second", metrics: []metric{p50Millis, p99Millis, loss}}
	quietLinkTable   = &table{title: "A quiet link beside a saturated one", metrics: []metric{p50Millis, p99Millis, besideRate}}
	distantTable     = &table{title: "Other traffic at 80 ms and 8 MB/s", metrics: lineMetrics}
)

// rowGroup makes the rows of one table. Their names start with its prefix.
type rowGroup struct {
	prefix string
	table  *table
	line   delayLine
	paced  bool
}

var (
	noDelayGroup   = rowGroup{prefix: "no delay", table: noDelayTable}
	ratedGroup     = rowGroup{prefix: "line", table: ratedTable, line: ratedLine}
	drainGroup     = rowGroup{prefix: "drain", table: linkDrainTable, line: ratedLine}
	unlimitedGroup = rowGroup{prefix: "no rate", table: unlimitedTable, line: unlimitedLine}
	latencyGroup   = rowGroup{prefix: "latency", table: linkLatencyTable, line: ratedLine, paced: true}
	quietGroup     = rowGroup{prefix: "quiet", table: quietLinkTable, line: ratedLine}
	distantGroup   = rowGroup{prefix: "distant", table: distantTable, line: ratedLine}
)

func (g rowGroup) name(subject string, size int) string {
	return fmt.Sprintf("%s: %s, %s", g.prefix, subject, sizeText(size))
}

func (g rowGroup) row(subject string, size int, measure lineMeasurement, targets ...target) row {
	return row{
		name: g.name(subject, size), table: g.table, targets: targets, unpaired: g != noDelayGroup,
		short:  size == 4096 && (g == ratedGroup || g == distantGroup || subject == string(plainLink)),
		runner: lineLoad{line: g.line, size: size, paced: g.paced, measure: measure},
	}
}

func (g rowGroup) bareRow() row { return g.row("bare TCP", 4096, measureBareTCP) }

// fillTargets returns the targets of a link that must fill the group's line.
func (g rowGroup) fillTargets(v linkVariant, size int) []target {
	of := []string{g.bareRow().name, noDelayGroup.name(string(v), size)}
	return []target{{metric: payloadRate, atLeast: true, limit: 0.8, of: of}, noLoss}
}

// linksRows returns the rows, each after the rows that its targets refer to.
func linksRows(o *options) []row {
	var noDelay, drain []row
	rated, unlimited := []row{ratedGroup.bareRow()}, []row{unlimitedGroup.bareRow()}
	noDelayTargets := []target{noLoss}
	if o.baseline != "" {
		noDelayTargets = append(noDelayTargets, target{metric: payloadRate, ratio: true, atLeast: true, limit: 0.95})
	}
	for _, size := range linkSizes {
		for _, v := range linkVariants {
			name := string(v)
			noDelay = append(noDelay, noDelayGroup.row(name, size, v.measureStream, noDelayTargets...))
			rated = append(rated, ratedGroup.row(name, size, v.measureStream, ratedGroup.fillTargets(v, size)...))
			drain = append(drain, drainGroup.row(name, size, v.measureDrain, ratedGroup.fillTargets(v, size)...))
			unlimited = append(unlimited, unlimitedGroup.row(name, size, v.measureStream, unlimitedGroup.fillTargets(v, size)...))
		}
		storm := ratedGroup.row("IceStorm's best without loss", size, measureLosslessStorm)
		asStorm := target{metric: payloadRate, atLeast: true, limit: 1, of: []string{storm.name}}
		rated = append(rated, ratedGroup.row(natsPeer, size, measureGateway), storm,
			ratedGroup.row("floe to IceStorm", size, measureFloeToStorm, asStorm, noLoss))
		unlimited = append(unlimited, unlimitedGroup.row(natsPeer, size, measureGateway))
	}
	return slices.Concat(noDelay, rated, drain, unlimited, linkLatencyRows(), distantRows())
}

func linkLatencyRows() []row {
	var latency, quiet []row
	roundTrip := milliseconds(ratedLine.roundTrip)
	for _, size := range linkSizes {
		storm := latencyGroup.row("IceStorm", size, measureStormStream)
		latency = append(latency, storm, latencyGroup.row(natsPeer, size, measureGateway),
			latencyGroup.row(string(plainLink), size, plainLink.measureStream, noLoss,
				target{metric: p50Millis, limit: roundTrip/2 + 10}, target{metric: p50Millis, limit: 1, of: []string{storm.name}}))
		quiet = append(quiet,
			quietGroup.row(string(plainLink), size, measureQuietLink, target{metric: p99Millis, limit: 3 * roundTrip}))
	}
	return slices.Concat([]row{latencyGroup.bareRow()}, latency, quiet)
}

func distantRows() []row {
	const size = 4096
	return []row{
		distantGroup.row("twoway subscriber", size, distantSubscriber{mode: "twoway"}.measure, noLoss),
		distantGroup.row("ordered subscriber", size, distantSubscriber{mode: "ordered"}.measure, noLoss),
		distantGroup.row("durable oneway subscriber", size, distantSubscriber{mode: "oneway", durable: true}.measure, noLoss),
		distantGroup.row("hand-over", size, measureHandOver, noLoss),
		distantGroup.row("RMR relay", size, measureDistantRelay, noLoss),
	}
}
