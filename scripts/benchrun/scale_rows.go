package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"
)

func init() {
	suites["scale"] = suite{
		usage: `scripts/bench scale [--nodes N,...] [--idle D]: three voters plus non-voters, many RMR applications, large state; one round
  --nodes       cluster sizes (3,13,53,103; with RMR applications 3,13,53)
  --idle        how long each cluster idles (10m from 100 nodes on, else 10s)
`,
		flags: func(flags *flag.FlagSet, o *options) {
			o.rounds = 1
			flags.Func("nodes", "", o.scale.setNodes)
			flags.Func("idle", "", o.scale.setIdle)
		},
		rows: scaleRows,
		prepare: func(b *bench, ctx context.Context) (err error) {
			b.sides[0].name = "floe"
			b.floePath, err = b.floeBinary(ctx)
			return err
		},
	}
}

// scaleOptions are the flags of the scale benchmark. Zero values mean the defaults.
type scaleOptions struct {
	nodes []int
	idle  time.Duration
}

func (o *scaleOptions) setNodes(list string) error {
	o.nodes = nil
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < scaleVoters || n > scaleMaxNodes {
			return fmt.Errorf("want numbers from %d to %d", scaleVoters, scaleMaxNodes)
		}
		o.nodes = append(o.nodes, n)
	}
	return nil
}

func (o *scaleOptions) setIdle(text string) (err error) {
	if o.idle, err = time.ParseDuration(text); err != nil || o.idle <= 0 {
		return errors.New("want a positive duration, such as 30s")
	}
	return nil
}

// Metrics of the scale benchmark.
const (
	scaleFormed      metric = "formed s" // from the first start until all nodes are ready and know each other
	scaleIdled       metric = "idle s"
	scaleCores       metric = "idle cores"        // all nodes together
	scaleElections   metric = "elections"         // Raft terms started after the cluster formed and before the failover
	scaleCommit      metric = "commit ms"         // median, at the leader
	scaleEverywhere  metric = "everywhere p99 ms" // from a change's request until the last node's watch reports it
	scaleFailover    metric = "failover ms"       // from killing the leader until a change succeeds
	scaleStatus      metric = "status ms"         // the slowest of three runs of floe status
	scaleStatusLines metric = "status lines"
	scaleNodeMB      metric = "node MB"          // largest non-voter, or largest follower if there are no non-voters
	scaleNodeFiles   metric = "node descriptors" // chosen like scaleNodeMB
	scaleLeaderFiles metric = "leader descriptors"
	scaleRegistered  metric = "registered s"        // from the applications' start until all have acknowledged a table
	scaleConfirmed   metric = "worst ms to confirm" // until the cluster lists all applications as up to date
	scaleRestart     metric = "restart s"           // after SIGKILL, until the node is ready and has all state
	scaleJoin        metric = "join s"              // the same for a new non-voter
	scaleBytes       metric = "bytes each"          // growth of RssAnon
	scalePeakBytes   metric = "peak bytes each"     // growth of VmHWM
)

var (
	scaleSizeTable = &table{title: "Cluster size", metrics: []metric{
		scaleFormed, scaleIdled, scaleCores, scaleElections, scaleCommit, scaleEverywhere, scaleFailover,
		scaleStatus, scaleStatusLines,
		scaleNodeMB, leaderRSS, scaleNodeFiles, scaleLeaderFiles,
	}}
	scaleAppTable    = &table{title: "RMR programs", metrics: []metric{scaleRegistered, lastAck, scaleConfirmed, scaleCores, leaderRSS}}
	scaleStateTable  = &table{title: "Large state", metrics: []metric{scaleRestart, scaleJoin, scaleNodeMB, peak}}
	scaleMemoryTable = &table{title: "Memory per item", metrics: []metric{scaleBytes, scalePeakBytes}}
)

// scaleRows returns all scale rows. With --short there is still every kind of row, at a hundredth of the size.
func scaleRows(o *options) []row {
	sizes, serving, share, rest := []int{3, 13, 53, 103}, []int{3, 13, 53}, 1, restPeriod
	if o.short {
		sizes, serving, share, rest = []int{5}, []int{5}, 100, 100*time.Millisecond
	}
	if o.scale.nodes != nil {
		sizes, serving = o.scale.nodes, o.scale.nodes
	}
	var rows []row
	add := func(name string, t *table, r runner, targets ...target) {
		rows = append(rows, row{name: name, table: t, runner: r, targets: targets, short: true})
	}
	for _, n := range sizes {
		size := scaleSize{nodes: n, changes: max(100/share, 5), rest: rest, idle: o.scaleIdle(n)}
		add(nodesText(n), scaleSizeTable, size, size.targets()...)
	}
	for _, n := range serving {
		p := scaleApps{nodes: n, apps: 10_000 / share, rest: rest}
		add(groupDigits(int64(p.apps))+" programs, "+nodesText(n), scaleAppTable, p, target{metric: scaleConfirmed, limit: 5000})
	}
	state := scaleState{topics: 100_000 / share, meids: mapSize / share, rest: rest}
	add(groupDigits(int64(state.topics))+" topics and "+groupDigits(int64(state.meids))+" MEIDs", scaleStateTable, state,
		target{metric: scaleRestart, limit: 5}, target{metric: scaleJoin, limit: 10})
	for _, m := range []scaleMemory{
		{"topics", 100_000 / share, (*server).addTopics, rest},
		{"subscribers", 50_000 / share, (*server).addSubscribers, rest},
		{"routes", 500_000 / share, (*server).addRoutes, rest},
		{"MEIDs", mapSize / share, (*server).addMEIDs, rest},
	} {
		add("memory of "+groupDigits(int64(m.count))+" "+m.items, scaleMemoryTable, m)
	}
	return rows
}

func (o *options) scaleIdle(nodes int) time.Duration {
	switch {
	case o.scale.idle > 0:
		return o.scale.idle
	case o.short:
		return 500 * time.Millisecond
	case nodes >= 100:
		return 10 * time.Minute
	}
	return 10 * time.Second
}
