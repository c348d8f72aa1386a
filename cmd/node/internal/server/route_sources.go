package server

import (
	"context"
	"sync"

	"floe/cmd/node/internal/server/filesync"
	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/http"
	"floe/transport/nbi"
)

// readRtmgr adapts nbi.Read, which parses rtmgr's state, to http.Config.OldManager.
func readRtmgr(now *derive.Facts, texts []string) (http.OldManager, error) {
	found, err := nbi.Read(now, texts)
	return http.OldManager{Changes: found.Changes, Facts: found.Facts, Notes: found.Notes}, err
}

// RoutesLimit is the maximum size of a route file, in bytes.
const RoutesLimit = 128 << 20

// routeFiles holds the watchers of the local files that define routes.
type routeFiles struct {
	platform *filesync.Platform
	routes   *filesync.Routes
	seed     *filesync.Seed
	first    *filesync.FirstRoutes
}

// firstRoutesFlag returns the flag that names the file with the cluster's first routes, or "".
func (c RMRConfig) firstRoutesFlag() string {
	switch {
	case c.RoutesFile != "":
		return filesync.RoutesFlag
	case c.NBIConfig != "":
		return filesync.PlatformFlag
	case c.SeedRoutes != "":
		return filesync.SeedFlag
	}
	return ""
}

// runSources watches the route files and polls the RIC's managers for its inventory.
func (n *Node) runSources(ctx context.Context) error {
	ctx = fsm.WithAutomatic(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.files.first.Run(ctx) })
	wg.Go(func() { n.files.routes.Run(ctx) })
	wg.Go(func() { n.files.seed.Run(ctx) })
	// Apply the configuration first. Routes derived without it would lack the platform's routes.
	n.files.platform.Apply(ctx)
	return n.sources.Run(ctx)
}
