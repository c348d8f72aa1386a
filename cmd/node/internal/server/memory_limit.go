package server

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/dustin/go-humanize"
	"github.com/hashicorp/go-hclog"
)

const (
	// softLimitRatio is the share of the cgroup's limit that the Go runtime aims to stay within. The rest is for what
	// the runtime does not count: the program's pages, the mapped Raft log and the buffers of sockets.
	softLimitRatio = 0.8
	// softLimitRefresh is how often the cgroup's limit is read again. It can be raised in place, and a soft limit that
	// stayed low would cost much CPU time.
	softLimitRefresh = 10 * time.Second
	// plannedNodeMemory is what docs/operate/production.md plans for a node without state or backlogs.
	plannedNodeMemory = 55e6
)

// processSoftLimit lets only the first node of a process set the soft limit, which all its nodes share.
var processSoftLimit sync.Once

// limitMemory sets the soft limit of the process. It must run before the state is loaded, which makes much garbage.
func (n *Node) limitMemory() {
	processSoftLimit.Do(func() { followCgroupLimit(context.Background(), memlimit.FromCgroup, n.log) })
}

// followCgroupLimit keeps the runtime's soft limit below the cgroup's limit until ctx ends, so that garbage is collected
// before the kernel kills the process. The pacer alone lets the heap double.
//
// The library does nothing if GOMEMLIMIT is set, and takes another ratio, or "off", from AUTOMEMLIMIT.
func followCgroupLimit(ctx context.Context, cgroupLimit memlimit.Provider, log hclog.Logger) {
	_, err := memlimit.Set(
		memlimit.WithProvider(cgroupLimit),
		memlimit.WithRatio(softLimitRatio),
		memlimit.WithRefreshInterval(ctx, softLimitRefresh),
	)
	if err == nil {
		return
	}

	level := hclog.Debug // many systems have no cgroups
	if _, set := os.LookupEnv("AUTOMEMLIMIT"); set {
		level = hclog.Warn
	}
	log.Log(level, "cannot set a soft memory limit", "error", err)
}

// warnOfLargeBudget logs a warning if full backlogs would not fit within the cgroup's limit. They take up to 1.5 times
// their budget; see pacer.
func warnOfLargeBudget(budget int64, cgroupLimit memlimit.Provider, log hclog.Logger) {
	limit, err := cgroupLimit()
	if err != nil { // there is no limit
		return
	}

	needed := plannedNodeMemory + uint64(budget) + uint64(budget)/2
	if needed <= limit {
		return
	}
	log.Warn("a large backlog can get this node killed; lower --queue-memory, or raise the cgroup's memory limit",
		"queue-memory", humanize.IBytes(uint64(budget)), "needed", humanize.IBytes(needed), "limit", humanize.IBytes(limit))
}
