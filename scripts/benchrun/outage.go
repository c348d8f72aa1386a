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
	"os"
	"time"

	"floe/scripts/suite/lab"
)

func init() {
	suites["outage"] = suite{
		usage: `scripts/bench outage [--cap D]: how long three nodes reject changes after a fault, compared with IceStorm
  --cap         the outage after which a run gives up (15s); IceStorm is not rerun after that
  Needs root (network namespaces), icebox and icestormadmin.
`,
		flags:   func(flags *flag.FlagSet, o *options) { flags.DurationVar(&o.outageCap, "cap", defaultOutageCap, "") },
		rows:    outageRows,
		prepare: (*bench).prepareOutage,
	}
}

// Metrics of the outage benchmark. A cold start has no event traffic, so its samples count no events.
const (
	outageSeconds metric = "without changes, s" // at most --cap
	outageCapped  metric = "gave up"            // present if the run reached --cap
	outageLost    metric = "events lost"
	outageRefused metric = "events refused"
	outageGap     metric = "longest pause in events, ms"
)

var outageTable = &table{title: "Outage after a fault", metrics: []metric{outageSeconds, outageGap, outageLost,
	outageRefused}}

// defaultOutageCap is the outage after which a run gives up.
const defaultOutageCap = 15 * time.Second

// trafficAfterOutage is how long the publisher continues after the outage.
const trafficAfterOutage = 2 * time.Second

// fault is the runner of one outage row.
type fault struct {
	name     string
	short    bool
	inject   func(*outageCluster, *lab.Node) error
	seasoned bool // the cluster has a history; see outageCluster.season
	leader   bool // the victim is the leader instead of a follower
	cold     bool // inject kills all nodes and restarts all except the victim
}

func outageRows(*options) []row {
	var rows []row
	for _, f := range []*fault{
		{name: "leader killed", leader: true, short: true, inject: (*outageCluster).kill},
		{name: "leader killed, after each node has led and a follower has restarted", leader: true, seasoned: true, inject: (*outageCluster).kill},
		{name: "leader stopped (SIGSTOP)", leader: true, inject: (*outageCluster).pause},
		{name: "leader cut off", leader: true, inject: (*outageCluster).isolate},
		{name: "follower killed", short: true, inject: (*outageCluster).kill},
		{name: "follower stopped (SIGSTOP)", inject: (*outageCluster).pause},
		{name: "follower cut off", inject: (*outageCluster).isolate},
		{name: "cold start of two nodes out of three", leader: true, cold: true, inject: (*outageCluster).restartOthers},
	} {
		rows = append(rows, row{
			name: f.name, table: outageTable, short: f.short, runner: f, targets: []target{{metric: outageSeconds, limit: 2}},
			floeOnly: f.seasoned,
		})
	}
	return rows
}

func (b *bench) prepareOutage(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("root is needed for network namespaces")
	}
	err := b.runTool(ctx, "scripts/install-deps", "ice")
	b.sides, b.peer = [2]system{{name: "floe"}, iceStorm()}, "IceStorm "+stormVersion()
	return err
}

func (f *fault) run(ctx context.Context, b *bench, kind system) (sample, error) {
	service := floeService
	if kind.name == b.sides[1].name {
		service = iceStormService()
	}
	outage, events, err := f.measure(ctx, b, service)
	if err != nil {
		return nil, err
	}
	s := sample{outageSeconds: outage.Seconds()}
	if outage >= b.outageCap {
		s[outageSeconds], s[outageCapped] = b.outageCap.Seconds(), 1
	}
	if events != nil {
		s[outageLost], s[outageRefused], s[outageGap] = float64(events.lost), float64(events.refused),
			milliseconds(events.gap)
	}
	return s, nil
}

// measure injects the fault into a new cluster. It returns the outage and, except for a cold start, the event counts.
func (f *fault) measure(ctx context.Context, b *bench, s outageService) (_ time.Duration, _ *eventCounts, err error) {
	c, err := startOutageCluster(ctx, b.floePath, s)
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	if f.seasoned {
		if err := c.season(ctx); err != nil {
			return 0, nil, err
		}
	}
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
