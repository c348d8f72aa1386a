package server

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// holdRequests implements the Ice server's Config.Hold.
func (n *nodeStanding) holdRequests(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, IceQuorumWait)
	defer cancel()
	for {
		changed := n.Changed()
		if stage := n.stage.Load(); stage != stageStarting {
			return stage != stageAborted
		}
		if n.isLatecomer() || !wake.On(ctx, changed) {
			return false
		}
	}
}

// keepEvents implements the Ice server's Config.AwaitStart. No client waits for these events, so there is no time limit.
func (n *nodeStanding) keepEvents(ctx context.Context, events int) bool {
	n.kept.Add(int64(events))
	defer n.kept.Add(-int64(events))
	stage := n.awaitStart(ctx)
	return stage == stageStarted || stage == stageStopping
}

// lossReport is how long dropped events stay among the node's problems.
const lossReport = 10 * time.Minute

// heldDrops counts the lost oneway events of the connections that holdRequests turned away.
type heldDrops struct {
	events atomic.Uint64
	last   atomic.Pointer[time.Time]
}

func (d *heldDrops) add(events int) {
	d.events.Add(uint64(events))
	d.last.Store(new(time.Now()))
}

func (d *heldDrops) problems() []string {
	last := d.last.Load()
	if last == nil || time.Since(*last) >= lossReport {
		return nil
	}
	return []string{fmt.Sprintf("dropped %s that waited for this node's start; its log names the publishers",
		api.Plural(int(d.events.Load()), "oneway event"))}
}

// problems says what a replica outside its cluster does with clients. Package cluster reports the reason and the remedy.
func (n *nodeStanding) problems() []string {
	var all []string
	if kept := n.kept.Load(); kept > 0 {
		all = append(all, fmt.Sprintf("this node keeps %s in memory for delivery once it serves; a stop before that drops them, "+
			"so use floe join instead of a restart",
			api.Plural(int(kept), "oneway event")))
	}
	now := n.Now()
	switch {
	case !n.replica || now.Phase != standing.Outside:
		return all
	case now.Forming:
		return append(all, "clients and their events wait at this replica until its cluster has formed")
	}
	return append(all, "this replica refuses clients until it has joined, so that they use the other replicas")
}
