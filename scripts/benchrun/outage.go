package main

// The outage benchmark measures how long a three-node cluster rejects changes after a fault. It drives floe and a
// replicated IceStorm the same way, through icestormadmin.
//
// Each run starts with empty data. A publisher on a healthy node sends events to subscribers on both healthy nodes.
// After the fault is injected, icestormadmin tries to create topics on each healthy node, one attempt at a time. The
// outage lasts from the fault until the first attempt succeeds.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/lab"
)

func init() {
	suites["outage"] = suite{
		usage: `scripts/bench outage [--cap D]: how long three nodes reject changes after a fault, compared with IceStorm
  --cap         the outage after which a run gives up (120s; 15s with --short); IceStorm is not rerun after that
  Needs root (network namespaces), icebox and icestormadmin. Takes at most rounds * rows * (cap + 60 s) for each side.
  --out writes only bench-outage.md.
`,
		flags: func(flags *flag.FlagSet, o *options) {
			o.outageCap = 120 * time.Second
			flags.Func("cap", "", func(text string) (err error) {
				o.outageCap, err = time.ParseDuration(text)
				if err != nil || o.outageCap < time.Second || o.outageCap > time.Hour {
					return errors.New("want a duration from 1s to 1h")
				}
				return nil
			})
		},
		rows:    outageRows,
		prepare: (*bench).prepareOutage,
		run:     (*bench).runOutage,
	}
}

// Metrics of the outage benchmark. A cold start has no event traffic, so its samples hold only outageSeconds.
const (
	outageSeconds metric = "without changes" // at most --cap
	outageLost    metric = "events lost"
	outageRefused metric = "not accepted"
	outageGap     metric = "longest gap ms"
)

const (
	// outageTarget is the limit that floe's median outage should stay below, in seconds.
	outageTarget = 2
	// trafficAfterOutage is how long the publisher continues after the outage.
	trafficAfterOutage = 2 * time.Second
)

// fault is the runner of one outage row.
type fault struct {
	name   string
	short  bool
	inject func(*outageCluster, *lab.Node) error
	leader bool // the victim is the leader instead of a follower
	cold   bool // inject kills all nodes and restarts all except the victim

	round      int  // the current round, counting from 1
	peerCapped bool // IceStorm has reached --cap, so its remaining rounds are skipped
}

func outageRows(*options) []row {
	var rows []row
	for _, f := range []*fault{
		{name: "leader killed", leader: true, short: true, inject: (*outageCluster).kill},
		{name: "leader stopped (SIGSTOP)", leader: true, inject: (*outageCluster).pause},
		{name: "leader cut off", leader: true, inject: (*outageCluster).isolate},
		{name: "follower killed", short: true, inject: (*outageCluster).kill},
		{name: "follower stopped (SIGSTOP)", inject: (*outageCluster).pause},
		{name: "follower cut off", inject: (*outageCluster).isolate},
		{name: "cold start with two of three", leader: true, cold: true, inject: (*outageCluster).restartOthers},
	} {
		rows = append(rows, row{name: f.name, short: f.short, runner: f})
	}
	return rows
}

func (b *bench) prepareOutage(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("root is needed for network namespaces")
	}
	if b.short {
		b.outageCap = min(b.outageCap, 15*time.Second)
	}
	b.sides = [2]system{{name: "floe"}, {name: "IceStorm"}}
	binary, err := b.floeBinary(ctx)
	if err == nil {
		b.floePath, err = filepath.Abs(binary)
	}
	return err
}

// runOutage runs the rows, and then prints and saves the table. It stops at the first error.
func (b *bench) runOutage(ctx context.Context, rows []row, stdout io.Writer) error {
	b.log = stdout // the result of each round is part of this benchmark's output
	var results []result
	for _, r := range rows {
		got := b.runRow(ctx, r)
		if got.err != nil {
			return fmt.Errorf("%s: %w", r.name, got.err)
		}
		results = append(results, got)
	}
	text := b.outageTable(results)
	fmt.Fprint(stdout, "\n"+text)
	if b.out == "" {
		return nil
	}
	path := filepath.Join(b.out, "bench-outage.md")
	return errors.Join(os.MkdirAll(b.out, 0o755), os.WriteFile(path, []byte(text), 0o644))
}

func (f *fault) run(ctx context.Context, b *bench, kind system) (sample, error) {
	service, isPeer := floeService, kind.name == b.sides[1].name
	switch {
	case !isPeer:
		f.round++
	case f.peerCapped:
		return nil, errSkipRound
	default:
		service = iceStormService
	}
	outage, events, err := f.measure(ctx, b, service)
	if err != nil {
		return nil, err
	}
	if isPeer && outage >= b.outageCap {
		f.peerCapped = true
	}
	s := sample{outageSeconds: outage.Seconds()}
	line := "no changes for " + b.formatOutage(outage.Seconds())
	if events != nil {
		s[outageLost], s[outageRefused] = float64(events.lost), float64(events.refused)
		s[outageGap] = float64(events.gap.Milliseconds())
		line += ", " + events.String()
	}
	fmt.Fprintf(b.log, "%s, %s, round %d: %s\n", f.name, kind.name, f.round, line)
	return s, nil
}

// measure injects the fault into a new cluster. It returns the outage and, except for a cold start, the event counts.
func (f *fault) measure(ctx context.Context, b *bench, s outageService) (_ time.Duration, _ *eventCounts, err error) {
	c, err := startOutageCluster(ctx, b.floePath, s)
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	victim, err := c.leader(ctx)
	if err != nil {
		return 0, nil, err
	}
	if !f.leader {
		victim = c.others(victim)[0]
	}
	var flow *eventFlow
	if !f.cold {
		if flow, err = c.startEvents(ctx, c.others(victim)); err != nil {
			return 0, nil, err
		}
		defer flow.close()
	}
	begin := time.Now()
	if err := f.inject(c, victim); err != nil {
		return 0, nil, err
	}
	outage := c.timeRecovery(ctx, c.others(victim), begin, b.outageCap)
	if flow == nil || sleep(ctx, trafficAfterOutage) != nil {
		return outage, nil, ctx.Err()
	}
	return outage, flow.finish(ctx), ctx.Err()
}

func (o *options) formatOutage(seconds float64) string {
	if limit := o.outageCap.Seconds(); seconds >= limit {
		return fmt.Sprintf("> %.0f s", limit)
	}
	return fmt.Sprintf("%.2f s", seconds)
}

// outageTable formats the results as a Markdown table, with floe : IceStorm in each cell.
func (o *options) outageTable(results []result) string {
	var text strings.Builder
	text.WriteString("floe : IceStorm, three nodes each; ratio below 1: floe is better\n\n" +
		"| fault | without changes, median | ratio | events lost | not accepted | longest gap ms | runs | target < 2 s |\n" +
		"| --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, r := range results {
		var outage, lost, refused, gap [2]float64
		for side, samples := range r.samples {
			// The upper median, because the mean of a capped and an uncapped outage would look like a measurement.
			outage[side] = slices.Sorted(slices.Values(column(samples, outageSeconds)))[len(samples)/2]
			for _, s := range samples {
				lost[side] += s[outageLost]
				refused[side] += s[outageRefused]
				gap[side] = max(gap[side], s[outageGap])
			}
		}
		ratio := fmt.Sprintf("%.2g", outage[0]/outage[1])
		if outage[1] >= o.outageCap.Seconds() {
			ratio = "< " + ratio
		}
		events := "- | - | -"
		if _, ok := r.samples[0][0][outageLost]; ok {
			events = fmt.Sprintf("%.0f : %.0f | %.0f : %.0f | %.0f : %.0f",
				lost[0], lost[1], refused[0], refused[1], gap[0], gap[1])
		}
		verdict := "reached"
		if outage[0] >= outageTarget {
			verdict = "NOT reached"
		}
		fmt.Fprintf(&text, "| %s | %s : %s | %s | %s | %d : %d | %s |\n", r.name, o.formatOutage(outage[0]),
			o.formatOutage(outage[1]), ratio, events, len(r.samples[0]), len(r.samples[1]), verdict)
	}
	return text.String()
}
