package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"
)

func init() {
	suites["scale"] = suite{
		usage: `scripts/bench scale [--nodes N,...] [--idle D]: three voters plus non-voters, many RMR applications, large state
  --nodes       cluster sizes (3,103; with RMR applications 3)
  --idle        how long each cluster idles while its CPU time and elections are counted (10s)
`,
		flags: func(flags *flag.FlagSet, o *options) {
			flags.Func("nodes", "", o.scale.setNodes)
			flags.DurationVar(&o.scale.idle, "idle", 0, "")
		},
		rows: scaleRows,
		prepare: func(b *bench, _ context.Context) error {
			b.sides[0].name = "floe"
			return nil
		},
		rounds: slowRounds,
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

// Metrics of the scale benchmark.
const (
	scaleFormed      metric = "time to form, s" // from the first start until all nodes are ready and know each other
	scaleCores       metric = "idle CPU of all nodes, cores"
	scaleElections   metric = "needless elections"           // Raft terms between forming and the failover
	scaleCommit      metric = "commit, median ms"            // at the leader
	scaleEverywhere  metric = "applied on all nodes, p99 ms" // until the last node's watch reports a change
	scaleFailover    metric = "leader killed to next change, ms"
	scaleStatus      metric = "floe status, ms" // the slowest of three runs
	scaleStatusLines metric = "status lines"
	scaleNodeMB      metric = "node's memory, MB" // the largest non-voter, or else follower
	scaleNodeFiles   metric = "node's open files" // chosen like scaleNodeMB
	scaleLeaderFiles metric = "leader's open files"
	scaleRegistered  metric = "all registered, s"        // from their start until all have acknowledged a table
	scaleConfirmed   metric = "slowest confirmation, ms" // until the cluster lists all applications as up to date
	scaleRestart     metric = "restart, s"               // after SIGKILL, until the node is ready and has all state
	scaleJoin        metric = "join, s"                  // the same for a new non-voter
	scaleBytes       metric = "bytes per item"           // growth of RssAnon
	scalePeakBytes   metric = "peak bytes per item"      // growth of VmHWM
)

var (
	scaleSizeTable = &table{title: "Cluster size", metrics: []metric{
		scaleFormed, scaleCommit, scaleEverywhere, scaleFailover,
		scaleNodeMB, leaderRSS, scaleNodeFiles, scaleLeaderFiles,
		scaleCores, scaleElections, scaleStatus, scaleStatusLines,
	}}
	scaleAppTable = &table{title: "Many RMR applications", metrics: []metric{scaleRegistered, lastAck,
		scaleConfirmed, scaleCores, leaderRSS}}
	scaleStateTable  = &table{title: "Large state", metrics: []metric{scaleRestart, scaleJoin, scaleNodeMB, peak}}
	scaleMemoryTable = &table{title: "Memory per item", metrics: []metric{scaleBytes, scalePeakBytes}}
)

// scaleRows returns all scale rows. With --short there is still every kind of row, at a hundredth of the size.
func scaleRows(o *options) []row {
	sizes, serving, share, rest := []int{3, 103}, []int{3}, 1, restPeriod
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
		size := scaleSize{nodes: n, changes: max(100/share, 5), rest: rest, idle: cmp.Or(o.scale.idle, 2*rest)}
		add(counted(n, "node"), scaleSizeTable, size, size.targets()...)
	}
	for _, n := range serving {
		p := scaleApps{nodes: n, apps: 10_000 / share, rest: rest}
		add(groupDigits(int64(p.apps))+" applications, "+counted(n, "node"), scaleAppTable, p,
			target{metric: scaleConfirmed, limit: 5000})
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
		add(groupDigits(int64(m.count))+" "+m.items, scaleMemoryTable, m)
	}
	return rows
}
