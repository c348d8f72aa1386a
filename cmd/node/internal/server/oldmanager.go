package server

import (
	"context"
	"slices"
	"sync"

	"floe/cmd/node/internal/server/filesync"
	"floe/routing/derive"
	"floe/transport/http"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
)

// readOldManager is nbi.Read as the HTTP face wants it.
func readOldManager(now *derive.Facts, texts []string) (http.OldManager, error) {
	found, err := nbi.Read(now, texts)
	return http.OldManager{Changes: found.Changes, Facts: found.Facts, Notes: found.Notes}, err
}

// routeFiles are the files whose edits change the routes.
type routeFiles struct {
	platform *filesync.Platform
	routes   *filesync.Routes
}

// runSources follows the route files and polls the managers of the RIC.
func (n *Node) runSources(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.files.routes.Run(ctx) })
	// Routes derived before the configuration would be a table without the platform's.
	n.files.platform.Apply(ctx)
	wg.Go(func() { n.files.platform.Record(ctx) })
	return n.sources.Run(ctx)
}

// routeProblems describes routes that are not in force or not delivered.
func (n *Node) routeProblems() []string {
	v := n.cluster.View()
	return slices.Concat(n.files.platform.Problems(), n.files.routes.Problems(), nbi.Problems(v.Routes.Facts), manager.Problems(v))
}
