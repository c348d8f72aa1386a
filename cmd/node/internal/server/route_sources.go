package server

import (
	"context"
	"slices"
	"sync"

	"floe/cmd/node/internal/server/filesync"
	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/http"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
)

// readRtmgr adapts nbi.Read, which parses rtmgr's state, to http.Config.OldManager.
func readRtmgr(now *derive.Facts, texts []string) (http.OldManager, error) {
	found, err := nbi.Read(now, texts)
	return http.OldManager{Changes: found.Changes, Facts: found.Facts, Notes: found.Notes}, err
}

// routeFiles holds the watchers of the local files that define routes.
type routeFiles struct {
	platform *filesync.Platform
	routes   *filesync.Routes
}

// runSources watches the route files and polls the RIC's managers for its inventory.
func (n *Node) runSources(ctx context.Context) error {
	ctx = fsm.WithAutomatic(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.files.routes.Run(ctx) })
	// Apply the configuration first. Routes derived without it would lack the platform's routes.
	n.files.platform.Apply(ctx)
	wg.Go(func() { n.files.platform.Record(ctx) })
	return n.sources.Run(ctx)
}

// routeProblems describes routes that are not in force or have not reached their applications.
func (n *Node) routeProblems() []string {
	v := n.cluster.View()
	return slices.Concat(n.files.platform.Problems(), n.files.routes.Problems(), n.prober.ReceiverProblems(),
		nbi.Problems(v.Routes.Facts), n.sources.Problems(), n.nbi.Problems(), manager.Problems(v), n.manager.Problems())
}

// routeWarnings describes how route distribution may differ from what the operator expects.
func (n *Node) routeWarnings() []string { return n.manager.Warnings() }
