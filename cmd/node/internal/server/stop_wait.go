package server

import (
	"context"
	"time"

	"floe/cluster"
	"floe/cmd/node/internal/server/stopgate"
)

// awaitStop returns a function that blocks until requested is closed and --stop-wait lets the node stop.
func (n *Node) awaitStop(requested <-chan struct{}) func(context.Context) error {
	timing, _ := cluster.ParseTiming(n.options.Timing) // openCluster has checked it
	gate := stopgate.New(stopgate.Config{
		Node: n.cluster, Timing: timing, Log: n.log,
		Limit: func() time.Duration { return time.Duration(n.options.stopWait.Load()) },
	})
	return func(ctx context.Context) error {
		gate.Await(ctx, requested)
		return nil
	}
}
