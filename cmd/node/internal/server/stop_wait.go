package server

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cmd/node/internal/server/stopgate"
)

// awaitStop returns a function that blocks until requested is closed and --stop-wait lets the node stop.
func awaitStop(requested <-chan struct{}, o *options, node *cluster.Node, log hclog.Logger,
) func(context.Context) error {
	timing, _ := cluster.ParseTiming(o.Timing) // openCluster has checked it
	gate := stopgate.New(stopgate.Config{
		Node: node, Timing: timing, Log: log,
		Limit: func() time.Duration { return time.Duration(o.stopWait.Load()) },
	})
	return func(ctx context.Context) error {
		gate.Await(ctx, requested)
		return nil
	}
}
