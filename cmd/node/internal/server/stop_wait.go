package server

import (
	"context"
	"time"

	"floe/cluster"
	"floe/cmd/node/internal/server/stopgate"
)

// awaitStop returns a function that blocks until requested is closed, and the node has left with --leave-on-stop or
// --stop-wait lets it stop.
func (n *Node) awaitStop(requested <-chan struct{}) func(context.Context) error {
	o := n.options
	timing, _ := cluster.ParseTiming(o.Timing) // openCluster has checked it
	config := stopgate.Config{
		Node: n.cluster, Timing: timing, Log: n.log,
		Limit: func() time.Duration { return time.Duration(o.stopWait.Load()) },
	}
	if o.LeaveOnStop {
		config.Leave = &stopgate.Leave{Check: n.handover.CheckLeave, Timeout: o.StopTimeout}
	}
	gate := stopgate.New(config)
	return func(ctx context.Context) error {
		gate.Await(ctx, requested)
		return nil
	}
}
