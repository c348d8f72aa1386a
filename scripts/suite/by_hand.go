package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
)

// byHand reports whether the user injects the faults, so that the suite sees only their symptoms.
func (o options) byHand() bool { return o.external() && o.user.hook.Command == "" }

// symptoms derives faults from the status responses of the nodes. It is safe for concurrent use.
type symptoms struct {
	printf func(format string, args ...any)

	mu sync.Mutex
	// faults holds a fault for each period in which a node was unhealthy. End is history.Never until it recovers.
	faults []check.Fault
	// healthy holds the start of each node's latest poll without a symptom, and uptime its latest uptime.
	healthy map[string]int64
	uptime  map[string]float64
}

// maxContactAge is how many seconds a healthy node may go without hearing from its leader.
const maxContactAge = 2

// observe records the result of a poll.
func (y *symptoms) observe(node string, poll check.Span, s api.Status, err error) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.healthy == nil {
		y.healthy, y.uptime = map[string]int64{}, map[string]float64{}
	}
	symptom := ""
	switch {
	case err != nil:
		symptom = "does not respond"
	case s.UptimeSeconds < y.uptime[node]:
		symptom = "has restarted"
	case s.Leader == "" || s.ContactAge > maxContactAge:
		symptom = "has no leader"
	case !slices.Contains([]string{"leader", "follower", "non-voter"}, s.Role):
		symptom = "has the role " + api.Printable(s.Role)
	}
	if err == nil {
		y.uptime[node] = s.UptimeSeconds
	}
	open := slices.IndexFunc(y.faults, func(f check.Fault) bool { return f.End == history.Never && f.Nodes[0] == node })
	switch {
	case symptom != "" && open < 0:
		y.faults = append(y.faults, check.Fault{Kind: check.Observed, Effect: check.ObservedEffect,
			Nodes: []string{node}, Start: y.healthy[node], End: history.Never})
		y.printf("%s %s", node, symptom)
	case symptom == "" && open >= 0:
		y.faults[open].End = poll.End
		y.printf("%s is healthy again", node)
	}
	if symptom == "" {
		y.healthy[node] = poll.Start
	}
}

// state returns the nodes that are unhealthy now, and the time of the latest change in any node's health.
func (y *symptoms) state() (unhealthy []string, changed int64) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, f := range y.faults {
		if changed = max(changed, f.Start); f.End == history.Never {
			unhealthy = append(unhealthy, f.Nodes[0])
		} else {
			changed = max(changed, f.End)
		}
	}
	return unhealthy, changed
}

// list returns the faults. Those that are still in effect end at now.
func (y *symptoms) list(now int64) []check.Fault {
	y.mu.Lock()
	defer y.mu.Unlock()
	faults := slices.Clone(y.faults)
	for i := range faults {
		faults[i].End = min(faults[i].End, now)
	}
	return faults
}

const (
	// repairPatience is how long the run waits for the user to bring a node back.
	repairPatience = 30 * time.Second
	// recoveryMargin is how long after a node looks healthy its clients may still be reconnecting.
	recoveryMargin = 2 * time.Second
)

// awaitCalm is the liveness phase of a run with faults by hand. It lasts until the nodes have been healthy for a while.
// A minority that the user leaves down is not checked.
func (r *run) awaitCalm(ctx context.Context, began int64) error {
	r.phase("liveness")
	r.printProgress("undo your faults now; the run ends once all nodes have been healthy for %s",
		recoveryMargin+minQuietTime)
	giveUp := r.options.until(time.Now(), repairPatience)
	for ; ctx.Err() == nil; time.Sleep(check.PollInterval) {
		unhealthy, changed := r.watch.symptoms.state()
		changed = max(changed, began)
		calm := r.log.Now()-changed > int64(recoveryMargin+minQuietTime) && time.Now().After(r.options.deadline())
		if !calm || len(unhealthy) > 0 && time.Now().Before(giveUp) {
			continue
		}
		info := &r.runInfo
		info.Faults = r.watch.symptoms.list(r.log.Now())
		info.Calm.Start, info.QuietFrom = changed, changed+int64(recoveryMargin)
		down := func(name string) bool { return slices.Contains(unhealthy, name) }
		if 2*len(slices.DeleteFunc(slices.Clone(info.Voters), down)) <= len(info.Voters) {
			return fmt.Errorf("the final state cannot be read, because %s did not recover",
				strings.Join(unhealthy, ", "))
		}
		info.Names = slices.DeleteFunc(slices.Clone(info.Names), down)
		for _, name := range unhealthy {
			info.Unchecked = append(info.Unchecked, check.Omission{What: "the final state of " + name,
				Reason: "it was still down at the end"})
		}
		break
	}
	return nil
}

// serving returns the nodes that must serve at the end of the run.
func (r *run) serving() []workload.Node {
	if r.runInfo.Names == nil {
		return r.nodes
	}
	return r.named(r.runInfo.Names...)
}
